#!/usr/bin/env bash
# Runs tests of real processes with pytest, which gets all arguments. Name a file or folder, and write
# options with `=`:
#
#   tests/net/run.sh tests/net/system/cli --build=build/dev -k lock
set -euo pipefail
# shellcheck source=tests/lib/packages.sh
source "$(dirname "$0")/../lib/packages.sh"
install_missing python3-pytest=pytest-3,pytest
# Debian's pytest comes first, because only Debian's Python finds the modules that apt installs.
PYTHONDONTWRITEBYTECODE=1 exec "$(command -v pytest-3 || echo pytest)" "$@"
