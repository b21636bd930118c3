name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      # Each new version of clippy has new warnings, so the version changes only by a commit.
      - run: rustup toolchain install 1.95.0 --profile default && rustup default 1.95.0
      - run: .ci/run

  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      # This is `rust-version` of Cargo.toml.
      - run: rustup toolchain install 1.93.0 --profile minimal
      - run: cargo +1.93.0 check --workspace --all-targets --locked
