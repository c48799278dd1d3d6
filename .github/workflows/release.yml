# A tag v1.2.3 becomes a release: each machine makes the files for its own system and processor with `cargo xtask dist`.
# The last machine has the files of the others, so that its checksums and install script cover all. It publishes only after the long tier has passed.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  TRUNKLINE_RELEASE: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
jobs:
  long:
    uses: ./.github/workflows/long.yml
  x86-64:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - run: rustup update stable
      - run: cargo xtask dist
      - uses: actions/upload-artifact@v7
        with:
          name: x86-64
          path: dist/release/trunkline-*
          if-no-files-found: error
  macos:
    runs-on: macos-15
    steps:
      - uses: actions/checkout@v6
      - run: rustup update stable
      - run: cargo xtask dist
      - run: dist/trunkline demo --once
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: dist/release/trunkline-*
          if-no-files-found: error
  arm64:
    needs: [long, x86-64, macos]
    runs-on: ubuntu-24.04-arm
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          path: dist/release
          merge-multiple: true
      - run: rustup update stable
      - run: cargo xtask dist
      - run: gh release create --verify-tag --generate-notes "$GITHUB_REF_NAME" dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}
