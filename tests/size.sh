#!/usr/bin/env bash
# Checks that the README's program links only what it uses, and stays within its size limit.
#
#   tests/size.sh PREFIX   PREFIX has an installation that was made with the README's commands.
set -euo pipefail
prefix=$(realpath "${1:?usage: tests/size.sh PREFIX}")
cd "$(dirname "$0")/.."
source tests/lib/counted.sh
source tests/lib/outside.sh

max_bytes=5650000 # docs/start/install.md states this limit.
logs=$PWD/build/logs/size

build_program() {
  local command
  command=$(sed -n 's/^\$ \(g++ .*billing\.cpp.*\)/\1/p' README.md)
  copy_programs "$work"
  cd "$work"
  PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name confman.pc)") bash -c "$command"
  nm -C billing >symbols
  strip billing
}

# The libraries must have each name, so that a rename cannot make this check pass.
lacks() { # name...
  local name
  find "$prefix" -name 'libconfman*.a' -exec nm -C {} + >"$work/all_symbols"
  for name in "$@"; do
    grep -qF "$name" "$work/all_symbols" || { echo "error: no library has the symbol $name" && return 1; }
    if grep -F -m 5 "$name" "$work/symbols"; then
      echo "error: the program contains $name; link with -Wl,-Map to see which unit needs it"
      return 1
    fi
  done
}

has_one_member() {
  grep 'vtable for confman::detail::member_node<.*>$' "$work/symbols" | tee "$work/members"
  [ "$(wc -l <"$work/members")" -eq 1 ]
}

require "the README's command builds its program" build_program
bytes=$(stat -c %s "$work/billing")
check "it has $bytes bytes when stripped, of at most $max_bytes" test "$bytes" -le "$max_bytes"
check "it has no partition host" lacks detail::host:: detail::host_node:: detail::router:: serve_on_host
check "it has no YAML parser" lacks yaml_parser_ read_yaml
check "it has one copy of the member" has_one_member
finish
