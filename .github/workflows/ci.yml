# The same scripts as on a developer's machine. They install what they need.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  all:
    name: ${{ matrix.command }} on Debian 12
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, ./dev newest gcc]  # the second command has the newest libraries
    container:
      image: debian:12
      # The tests make network namespaces and small file systems, and orphaned servers need an init process.
      options: --privileged --init
    steps:
      - name: Install what the next steps need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the linter asks which files have changed lately
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: packaging/install-toolchain / && ldconfig
      - run: ${{ matrix.command }}

  readme:
    name: The README's commands on ${{ matrix.system }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        system: ["debian:13", "ubuntu:24.04"]
    container:
      image: ${{ matrix.system }}
      options: --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: packaging/install-toolchain / && ldconfig
      - run: ./dev demo --no-wait
      - run: ./dev test
      - run: ./dev install
      - run: cmake -S examples/counter -B build/counter && cmake --build build/counter
