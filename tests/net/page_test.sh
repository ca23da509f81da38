#!/usr/bin/env bash
# confmand's page in Chromium, by keyboard alone, against three processes. Arguments name the cases to run.
# BUILD_DIR: a build of this project with the targets confmand, confman_load and confmand_test_shop.
# PAGE_KEYS: how many keys the large directory has (350). PAGE_SCREENSHOTS: a folder for pictures.
set -euo pipefail
cd "$(dirname "$0")/../.."
programs=${BUILD_DIR:-build/release}/examples/cluster
# shellcheck source=tests/net/programs.sh
source tests/net/programs.sh
require_program "$programs/confmand" confmand
require_program "$programs/confman_load" confman_load
require_program "$programs/confmand_test_shop" confmand_test_shop
# shellcheck source=tests/lib/packages.sh
source tests/lib/packages.sh
install_missing chromium=chromium chromium-driver=chromedriver \
  python3-selenium=/usr/lib/python3/dist-packages/selenium
# Debian's Selenium is for Debian's Python, which need not be the first in PATH.
PYTHONPATH=tests/net/http exec timeout --kill-after=5 300 \
  /usr/bin/python3 -B tests/net/page/driver.py "$programs" "$@"
