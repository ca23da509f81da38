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
    container:
      # This image has Debian's g++, which is older than the tested one.
      image: python:3.15-bookworm
      # The tests create namespaces and loop devices, and keep their data in memory.
      options: --privileged --init --tmpfs /dev/shm:exec,size=6g
    env:
      CCACHE_DIR: /var/cache/ccache
    steps:
      - name: Install git and CMake
        run: |
          apt-get update && apt-get install -y git ca-certificates zstd
          pip install 'cmake==4.4.*'
          git config --global --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The compatibility checks build the releases.
          persist-credentials: false
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: ./.ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build/logs
