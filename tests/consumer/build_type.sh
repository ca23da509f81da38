#!/usr/bin/env bash
# A project that embeds confman without choosing an optimisation level gets a warning, and no other does.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/lib/counted.sh
source tests/lib/outside.sh
logs=$PWD/build/logs/build_type

warns() { # count [cmake option...]
  rm -rf "$work/build"
  cmake -S tests/consumer/add_subdirectory -B "$work/build" "${@:2}" 2>&1 | tee "$work/output"
  [ "$(grep -c 'confman is compiled without optimisation' "$work/output")" -eq "$1" ]
}

unset CMAKE_BUILD_TYPE CXXFLAGS
check "no build type" warns 1 -G Ninja
check "a debug build" warns 0 -G Ninja -DCMAKE_BUILD_TYPE=Debug
check "the project's own flags" warns 0 -G Ninja -DCMAKE_CXX_FLAGS=-O2
check "several configurations" warns 0 -G 'Ninja Multi-Config'
finish
