#!/usr/bin/env bash
# Runs the runbooks of docs/operate/runbooks.md on real processes: brings each failure about, looks for what
# the guide says is seen, and types the guide's commands.
#
#   runbooks_test.sh [--verbose] [RUNBOOK...]     such as full_disk; --verbose shows commands and answers
#
# BUILD_DIR: a build of this project with TLS, and the targets confmand, confman_cli and confman_cli_host.
# OLD_CONFMAND: the release to upgrade from; by default the newest one that `tests/promises/releases.sh` has
# built in the folder `releases` beside BUILD_DIR.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${BUILD_DIR:-build/release}
# shellcheck source=tests/net/programs.sh
source tests/net/programs.sh
require_program "$build/examples/cluster/confmand" confmand
require_program "$build/tools/confman/confman" confman_cli
if [ -n "${OLD_CONFMAND:-}" ] && [ ! -x "$OLD_CONFMAND" ]; then
  echo "error: OLD_CONFMAND names $OLD_CONFMAND, which is no program; build it with releases.sh" >&2
  exit 1
fi
if [ "$*" != upgrade ]; then require_program "$build/tests/confman_cli_host" confman_cli_host; fi
exec timeout --kill-after=5 600 python3 -B tests/net/runbooks/main.py --build "$build" \
  --old "${OLD_CONFMAND:-$build/../releases/newest/confmand}" "$@"
