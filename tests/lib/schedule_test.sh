#!/usr/bin/env bash
# Tests schedule.sh with stages that only record that they ran.
set -euo pipefail
top=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p build tests
cp -r "$top/tests/lib" tests
cat >run.sh <<'END'
set -euo pipefail
source tests/lib/schedule.sh
ran() { echo "$current_stage" >>build/ran && [ ! -e "build/fail_$current_stage" ]; }
stage_make() { ran; }
stage_use() { ran; }
stage_other() { ran; }
stage_killed() { read -r _ _ _ parent _ <"/proc/$BASHPID/stat" && kill -9 "$parent"; }
stage_stopped() {
  mkfifo build/never
  timeout 60 sh -c "echo \$\$ >build/child; kill $$; read -r _ <build/never"
}
stage_single() { [ -e build/logs/make.end ] && [ -e build/logs/use.end ] && ran; }
stage_slow() {
  echo '[3/7] Building'
  timeout 20 tail -n +1 -f build/output | { grep -qF 'running slow [3/7]' && ran; } || [ -s build/ran ]
}
stage usual slow compute
stage usual make compute
stage usual use timed make
stage usual other compute
stage usual killed timed
stage usual stopped timed
stage usual single alone
run_stages "$@"
finish
END

expect() {  # "STAGES THAT RUN" "LAST LINE" RESUME STAGE...
  local status=0 expected=1
  : >build/ran
  bash run.sh "${@:3}" >build/output 2>&1 || status=$?
  if [[ $2 == *" 0 failed" ]]; then expected=0; fi
  if [ "$(sort build/ran | xargs), $(tail -n 1 build/output), $status" != "$1, $2, $expected" ]; then
    cat build/ran build/output
    echo "error: the run '${*:3}' must run '$1' and end with '$2'; its status was $status"
    exit 1
  fi
}

expect "make single use" "3 passed, 0 failed" false use single
expect "other" "3 passed, 0 failed" true make use other
expect "" "3 passed, 0 failed" true make use other
touch build/fail_use
expect "make other use" "2 passed, 1 failed" false make use other
rm build/fail_use
expect "make use" "3 passed, 0 failed" true make use other
echo changed >source.txt
expect "make other use" "3 passed, 0 failed" true make use other
touch build/fail_make
expect "make other" "1 passed, 2 failed" false make use other
expect "other" "1 passed, 1 failed" false killed other
PROGRESS_SECONDS=0 expect "slow" "1 passed, 0 failed" false slow

# A run that is stopped ends its tests, also those under `timeout`.
bash run.sh false stopped >build/output 2>&1 || true
if ! timeout 20 tail --pid "$(cat build/child)" -s 0.1 -f /dev/null; then
  echo "error: a test continued after the run was stopped"
  exit 1
fi
echo "the stages are ordered, resumed and counted correctly"
