#!/usr/bin/env bash
# Uses the programs that a package has installed, with the features that they need.
#
#   tests/consumer/packaged/programs.sh FOLDER [cli] [daemon] [tls]
#
# FOLDER is a scratch folder. The programs must be in PATH.
set -euo pipefail
top=$(cd "$(dirname "$0")/../../.." && pwd)
rm -rf "$1"
mkdir -p "$1"
cd "$1"
features=" ${*:2} "
if [[ $features == *" tls "* ]]; then
  confman-make-certificates certs shop 1 admin
  test -s certs/member-1.crt
fi
if [[ $features == *" cli "* ]]; then
  confman --version | tee version
  if [[ $features == *" tls "* ]]; then grep -F 'with TLS' version; fi
  confman txn --dry-run <<<'put /a 1' | grep -Fx "put '/a' = '1'"
fi
if [[ $features == *" daemon "* ]]; then
  TEST_CONFMAND=$(command -v confmand) "$top/tests/net/run.sh" "$top/tests/net/system/confmand/test_sample.py"
fi
