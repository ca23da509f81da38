#!/usr/bin/env bash
# make_certificates.sh SCRIPT SET: puts the certificates of the set "tls" into the directory SET. SCRIPT is a
# release's confman-make-certificates. They are valid from 2020 for 100 years, so no check depends on the date.
set -euo pipefail
script=$1 into=$2/test-only-certificates
in_2020() { faketime '2020-01-01 00:00:00' "$@"; }

in_2020 "$script" --days 36500 "$into" 'test only' 1 admin/ann
in_2020 "$script" --days 36500 --relay "$into" 'test only' reader
cd "$into"
# The script's authority always lasts ten years. This extends it, and keeps its name, key and extensions.
in_2020 openssl x509 -in ca.crt -key ca.key -days 36500 -out extended.crt
mv extended.crt ca.crt
rm ca.key
echo 'TEST ONLY. These keys are published with the tests of confman. Never trust this authority.' > README
