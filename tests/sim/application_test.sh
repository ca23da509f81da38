#!/usr/bin/env bash
# The example application in simulated worlds: the right one passes, the bug is found, and the command that is
# printed finds it again. Usage: application_test.sh PROGRAM [SEEDS]
set -euo pipefail
# shellcheck source=tests/lib/counted.sh
source "$(dirname "$0")/../lib/counted.sh"

program=$(realpath "${1:?usage: application_test.sh PROGRAM [SEEDS]}")
seeds=${2:-500}

run() {  # command...: sets `status` and `output`
  status=0
  output=$("$@") || status=$?
}

run "$program" --seeds "$seeds"
verify "the right one passes: $output" test "$status" -eq 0
verify "it says so" grep -qF "$seeds seeds passed" <<<"$output"

run "$program" --seeds "$seeds" --bug
verify "the bug fails" test "$status" -eq 1
wrong=$(sed -n 's/^seed [0-9]*: \(invariant 100 .*\)$/\1/p' <<<"$output")
verify "by the application's invariant: $output" test -n "$wrong"
replay=$(sed -n 's/^replay: \(.*\)$/\1/p' <<<"$output")
verify "with a command to replay it" grep -q -- '--bug --seeds 1 --first [0-9]' <<<"$replay"
sed -n 's/^seed/bug found by seed/p' <<<"$output"
seed=$(sed -n 's/^seed \([0-9]*\): .*/\1/p' <<<"$output")

read -ra command <<<"$replay"
run "${command[@]}"
verify "the replay fails, too" test "$status" -eq 1
verify "in the same way" grep -qF "$wrong" <<<"$output"

place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$place"
run "$program" --bug --shrink "$seed"
verify "shrinking says that it fails" test "$status" -eq 1
verify "and with how much less: $output" grep -qE '^shrunk from [0-9]+ to [0-9]+ decisions' <<<"$output"
run "$program" --bug --script "failure-$seed.txt"
verify "the script fails, too" test "$status" -eq 1
verify "by the same invariant: $output" grep -q '^seed [0-9]*: invariant 100 ' <<<"$output"
run "$program" --script "failure-$seed.txt"
verify "the right one passes it: $output" test "$status" -eq 0
verify "and says so" grep -q '^passed: ' <<<"$output"
run "$program" --script "$place/none"
verify "a script that isn't there is an error: $output" test "$status" -eq 1

status=0
"$program" --seeds 2>/dev/null || status=$?
verify "--seeds needs a number" test "$status" -eq 2

finish
