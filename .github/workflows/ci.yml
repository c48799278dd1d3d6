# The checks of every pull request. Each part of `.ci/run` is a job, so that a typo fails in minutes.
name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  linux:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [lints, crates, topics]
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.part == 'topics' && 120 || 60 }}
    # The tests install Debian 12's packages, and make namespaces and containers as root.
    container:
      image: rust:1.95-bookworm
      # Podman can't store images on the container's overlayfs. In a private cgroup namespace, Podman and systemd break each other.
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: ./.github/actions/prepare
        with:
          cache: ${{ matrix.part }}
      - run: . .github/root-cgroup.sh && .ci/run ${{ matrix.part }}
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    env:
      PROPTEST_RNG_SEED: 1
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - run: rustup update stable
      - uses: Swatinem/rust-cache@v2
      - run: ulimit -n 4096 && cargo test --locked --no-fail-fast
