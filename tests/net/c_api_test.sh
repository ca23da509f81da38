#!/usr/bin/env bash
# The C API from outside: its header, its exported symbols, its examples as real processes, and the ways in
# which a process can end. BUILD_DIR: the build to use, build/release by default.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/net/programs.sh
build=$(realpath "${BUILD_DIR:-build/release}")

require_program "$build/examples/c/follow_c" follow_c
require_program "$build/examples/c/boost_server" boost_server
require_program "$build/tests/confman_boost_first" confman_boost_first
require_program "$build/tools/confman/confman" confman_cli
exec python3 -B tests/net/c/outside.py "$build" "$@"
