#!/usr/bin/env bash
# Runs tests of real processes with pytest, which gets all arguments. Name a file or folder, and write
# options with `=`:
#
#   tests/net/run.sh tests/net/system/cli --build=build/dev -k lock
set -euo pipefail
exec "$(dirname "$0")/../lib/python.sh" test -m pytest "$@"
