#!/usr/bin/env bash
# Runs tests/run.sh on stages that only record that they ran.
set -euo pipefail
cd "$(dirname "$0")/../.."
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -r --parents tests/{run.sh,lib,stages} "$copy"
cd "$copy"
sed -i '/^stage(/d' tests/stages/CMakeLists.txt
printf 'stage(%s)\n' 'usual a compute' 'usual b compute a' 'usual c timed b' 'usual d alone' 'deep e timed' \
  >>tests/stages/CMakeLists.txt
for name in a b c d e; do
  echo "stage_$name() { [ ! -e build/$name.fails ]; echo $name >>build/ran; echo 2 passed, 0 failed; }"
done >>tests/stages/all.sh

expect() {  # "stages status total" [options]
  local status=0 total found
  : >build/ran
  total=$(tests/run.sh "${@:2}" 2>/dev/null | tail -n 1) || status=$?
  found="$(sort build/ran | tr -d '\n') $status $total"
  [ "$found" = "$1" ] || { echo "error: run.sh ${*:2} gave '$found' instead of '$1'" && exit 1; }
}

mkdir build
touch build/b.fails
expect 'ad 1 6 passed, 2 failed'
rm build/b.fails
expect 'abc 0 12 passed, 0 failed' --resume
expect ' 0 12 passed, 0 failed' --resume
touch changed
expect 'abcd 0 12 passed, 0 failed' --resume
expect 'ab 0 6 passed, 0 failed' --only b
expect ' 2 ' --only b --only nothing

cat >>tests/stages/all.sh <<'END'
  stage_a() { kill -9 $$; }
  stage_d() { timeout 60 sh -c 'echo $$ >build/child; echo [3/7] Building; exec tail -f /dev/null'; }
END
expect ' 1 0 passed, 1 failed' --only a

echo "A run shows its progress. When it is stopped, it also ends the tests that run under timeout."
exec 3< <(PROGRESS_SECONDS=0.1 exec tests/run.sh --only d)
timeout 60 grep -qF '[3/7]' <&3
kill $!
timeout 20 tail --pid "$(cat build/child)" -s 0.1 -f /dev/null
