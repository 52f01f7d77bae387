# Runs the long tests and the search for new seeds every week.
name: Extended

on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: [unit, processes, applications, direct-mode, models, assignors, java, console, diagnosis, protocol, cluster, server, install]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      # The script installs the Kubernetes tools with micromamba.
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run --extended ${{ matrix.part }}

  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        search: [--models all --minutes 60, --applications 40, --verdicts 40]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq haproxy
      - run: npm ci
      - run: npm run search -- ${{ matrix.search }}
