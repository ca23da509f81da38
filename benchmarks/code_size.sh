#!/usr/bin/env bash
# Prints what confman adds to a stripped program, and what it costs to compile settings_program.cpp
# header-only at -O0, with the function bodies and without them.
#
#   benchmarks/code_size.sh [--no-header-only]
#
# CXX names the compiler. A short goal changes no exit code.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

case "$*" in
  '') header_only=1 ;;
  --no-header-only) header_only= ;;
  *) usage ;;
esac

install_missing binutils=strip time=/usr/bin/time
build confman_node_program confman_settings_program confman_small_member
begin

# goal_at_most NAME EXPRESSION LIMIT prints the line of goal.hpp for a single figure.
goal_at_most() {
  awk -v name="$1" -v limit="$3" "BEGIN { value = $2 }"'END {
    verdict = value <= limit ? "ok" : "short"
    printf "goal %s %.3f <=%s %s  [%.3f..%.3f]\n", name, value, limit, verdict, value, value
  }' </dev/null
}

stripped_bytes() {
  strip -o "$data/stripped" "$1" && stat -c %s "$data/stripped"
}

echo 'int main() {}' | "${CXX:-c++}" -O2 -x c++ - -o "$data/empty"
empty=$(stripped_bytes "$data/empty")
for program in settings_program small_member; do
  echo "confman adds $(($(stripped_bytes "$programs/confman_$program") - empty)) bytes to $program.cpp"
done
goal_at_most footprint_node_program_stripped_MB "$(stripped_bytes "$programs/confman_node_program") / 1e6" 5

# Sets `user`, `system` and `kibibytes`.
compile_header_only() {  # [flag]
  /usr/bin/time -o "$data/cost" -f '%U %S %M' "${CXX:-c++}" -std=c++20 -O0 -Iinclude -Icompat \
    -DASIO_STANDALONE -DASIO_HAS_STD_ALIGNED_ALLOC=1 -DFMT_HEADER_ONLY "$@" \
    -c benchmarks/settings_program.cpp -o "$data/object"
  read -r user system kibibytes <"$data/cost"
  echo "header-only ${1:-with inline bodies}: $user s user, $system s system, $((kibibytes / 1024)) MiB"
}

if [ -n "$header_only" ]; then
  compile_header_only
  with_bodies="($user + $system)"
  compile_header_only -DCONFMAN_COMPILED
  goal_at_most footprint_further_header_only_file/inline_bodies "($user + $system) / $with_bodies" 0.1
fi
