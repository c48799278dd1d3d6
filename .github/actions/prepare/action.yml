name: prepare
description: Adds micromamba, clippy and rustfmt to Rust's image, and restores the compiled dependencies.
inputs:
  cache:
    description: The name of the job's cache.
    required: true
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
    - run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        rustup component add clippy rustfmt
      shell: bash
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache }}
