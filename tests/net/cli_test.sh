#!/usr/bin/env bash
# Every command and exit code of the command line, against processes that merely embed the map.
# BUILD_DIR: a build of this project with the targets confman_cli and confman_cli_host.
# Arguments: the names of the cases to run; all without any.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${BUILD_DIR:-build/release}
for program in tools/confman/confman tests/confman_cli_host; do
  if [ ! -x "$build/$program" ]; then
    echo "error: $build/$program is missing; build confman_cli and confman_cli_host, or set BUILD_DIR" >&2
    exit 2
  fi
done
source tests/lib/packages.sh
install_missing zsh=zsh fish=fish openssl=openssl
exec timeout --kill-after=5 400 python3 -B tests/net/cli/driver.py "$build" "$@"
