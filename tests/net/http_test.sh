#!/usr/bin/env bash
# Every endpoint and every error of the HTTP face that examples/cluster shows, against three processes.
# Arguments: the names of cases, if not all are wanted.
# BUILD_DIR: a build of this project with the targets confmand, confman_load and confmand_test_shop.
set -euo pipefail
cd "$(dirname "$0")/../.."
programs=${BUILD_DIR:-build/release}/examples/cluster
# shellcheck source=tests/net/programs.sh
source tests/net/programs.sh
require_program "$programs/confmand" confmand
require_program "$programs/confman_load" confman_load
require_program "$programs/confmand_test_shop" confmand_test_shop
exec timeout --kill-after=5 800 python3 -B tests/net/http/driver.py "$programs" "$@"
