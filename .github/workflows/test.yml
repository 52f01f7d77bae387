# Runs each step and area of `.ci/run` as a job, and starts the image.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [check, unit, processes, applications, direct-mode, models, assignors, java, console, diagnosis, protocol, cluster, server, install]
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests build the last release from its commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      # The runner's image has Helm and Chromium. The script installs the other tools with apt.
      - run: .ci/run ${{ matrix.part }}

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker build -f docs/examples/deployment/Dockerfile -t headgate .
      - name: Start the image, and stop it cleanly
        run: |
          docker run -d --name headgate -p 127.0.0.1:10094:10094 \
            -v headgate-data:/home/node/headgate-data -e HEADGATE_ADVERTISED_HOST=localhost headgate
          curl --fail --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:10094/health/ready
          docker exec headgate headgate groups list
          docker stop headgate
          test "$(docker wait headgate)" = 0
      - if: failure()
        run: docker logs headgate
