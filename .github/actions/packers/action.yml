name: packers
description: Installs the Rust, Elixir and Hex that pack and publish a release.
runs:
  using: composite
  steps:
    - run: rustup default 1.95
      shell: bash
    - uses: erlef/setup-beam@v1
      with:
        otp-version: "27"
        elixir-version: "1.18"
