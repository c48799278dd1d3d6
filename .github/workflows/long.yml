# The long tier, every night. Each part of `cargo xtask test --all` is a job.
name: long
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  linux:
    name: ${{ matrix.part }} on OTP ${{ matrix.otp }}
    strategy:
      fail-fast: false
      matrix:
        part: [crates, topics, repeats, compare, days, dist, platforms, sim, soak, quiet, cookies, clouds]
        otp: [28]
        include:
          - { part: topics, otp: 25 }
          - { part: topics, otp: 26 }
          - { part: topics, otp: 27 }
          - { part: topics, otp: 29 }
    env:
      TEST_OTP: ${{ matrix.otp }}
    runs-on: ubuntu-24.04
    # `days` runs four scenarios of up to 50 minutes, three at a time, and then five more.
    timeout-minutes: ${{ matrix.part == 'days' && 180 || 120 }}
    # The tests install Debian 12's packages, and make namespaces and containers as root.
    container:
      image: rust:1.95-bookworm
      # Podman can't store images on the container's overlayfs. In a private cgroup namespace, Podman and systemd break each other.
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v6
        with:
          # Tests build the agent and the package of the last release.
          fetch-depth: 0
      - uses: ./.github/actions/prepare
        with:
          cache: ${{ matrix.part }}
      # As in release.yml, so that the binary has musl.
      - if: matrix.part == 'dist'
        run: rustup target add x86_64-unknown-linux-musl
      - if: matrix.part == 'dist'
        run: apt-get update && apt-get install -y --no-install-recommends musl-tools
      - run: . .github/root-cgroup.sh && cargo xtask test --all ${{ matrix.part }}
  # A new advisory needs no commit, so it is checked here and fails no pull request.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
        with:
          cache: advisories
      - run: micromamba create --quiet -y -c conda-forge -p /opt/deny cargo-deny
      - run: /opt/deny/bin/cargo-deny check advisories
