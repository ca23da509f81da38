#!/usr/bin/env bash
# Makes the reference from the comments in the headers: build/reference/html/index.html. Ends with status 1 if
# Doxygen warns, as it does of a public class or function without a comment, or if an operation or a class
# leaves out what docs/reference/check.py asks of it. docs/reference/filter.py says what a comment documents.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
install_missing doxygen=doxygen

out=build/reference
rm -rf "$out"
mkdir -p "$out"
python3 docs/reference/self_test.py

headers=$(python3 docs/reference/filter.py --list)
version=$(sed -n 's/^#define CONFMAN_VERSION_STRING "\(.*\)"/\1/p' include/confman/config.hpp)
python=$(python3 -c 'import sys; print(sys.executable)')  # started for each header: without pyenv's wrapper
status=0
# Doxygen goes on after a filter that fails; what that says ends up among the warnings.
{
  cat docs/reference/Doxyfile
  echo "INPUT = docs/reference/main.dox $headers include/confman/confman.h"
  echo "FILTER_PATTERNS = \"*.hpp=$python -S docs/reference/filter.py\""
  echo "FILTER_PATTERNS += \"*.h=$python -S docs/reference/c_filter.py\""
  echo "PROJECT_NUMBER = $version"
} | doxygen - 2>"$out/warnings.txt" || status=1
if [ -s "$out/warnings.txt" ]; then
  cat "$out/warnings.txt"
  status=1
fi
python3 docs/reference/check.py "$out/xml" || status=1
echo "the reference is in $out/html/index.html"
exit "$status"
