# Checks each push and pull request. The release workflow calls this one too.
name: checks

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # The tests download Debian 12's packages. The system tier needs root, namespaces and loop devices.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1-bookworm
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends e2fsprogs iproute2 maven strace systemd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Check that the gate can run all of its tiers
        run: |
          tests/run --check clients
          tests/run --check system
      - run: .ci/run

  # Some tests still need /proc or GNU coreutils. Until they are ported, this job blocks nothing.
  macos:
    continue-on-error: true
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo test --workspace --locked --no-fail-fast

  dependencies:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          arguments: --workspace --locked

  docs-and-kerberos:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends libclang-dev libkrb5-dev
          rustup toolchain install
      - run: cargo check --locked --features gssapi
      - run: cargo doc --workspace --locked --no-deps
        env:
          RUSTDOCFLAGS: --deny warnings
