#!/usr/bin/env bash
# Tests safe changes with a fleet of real processes, which a supervisor restarts when they die.
#
#   tests/net/rollouts_test.sh [--processes N] [--thorough] [CASE...]
#
# By default three fleets of 12 processes run side by side. --thorough combines each harmful value with each
# kill, and makes 20 good rollouts. A CASE is a part of a name, such as `abort` or `history`.
# BUILD_DIR: a build of this project with the targets confman_cli and confman_rollout_process.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${BUILD_DIR:-build/release}
# shellcheck source=tests/net/programs.sh
source tests/net/programs.sh
require_program "$build/tools/confman/confman" confman_cli
require_program "$build/tests/confman_rollout_process" confman_rollout_process
ulimit -c 0  # Some processes abort on purpose.
exec timeout --kill-after=5 1800 python3 -B tests/net/rollouts/driver.py --build "$build" "$@"
