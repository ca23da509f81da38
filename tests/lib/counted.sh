# shellcheck shell=bash
# Runs and counts the checks of a script. `check` writes a log for each in the folder $logs.

passed=0
failed=0

# check NAME COMMAND...: runs the command under `set -e`, and sets `check_status`. Do not call this function
# in a condition, because that disables `set -e`.
check() {
  local log=${logs:?}/${1//[^a-zA-Z0-9_]/-}.log start=$SECONDS
  mkdir -p "$logs"
  set +e
  (
    set -e
    "${@:2}"
  ) >"$log" 2>&1 </dev/null
  check_status=$?
  set -e
  if [ "$check_status" -eq 0 ]; then
    passed=$((passed + 1))
    echo "PASS  $1, $((SECONDS - start)) s"
  else
    failed=$((failed + 1))
    echo "FAIL  $1; the first errors and the end of $log:"
    { grep -aiE -m 10 'error:|undefined reference' "$log" || true; tail -n 20 "$log"; } | cut -c 1-300
  fi
}

# require NAME COMMAND...: runs a check that all later ones depend on.
require() {
  check "$@"
  if [ "$check_status" -ne 0 ]; then finish || exit; fi
}

# verify WHAT CONDITION...: counts a quick check that needs no log, and prints WHAT if it fails.
verify() {
  if "${@:2}"; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    echo "wrong: $1"
  fi
}

finish() {
  echo "$passed passed, $failed failed"
  [ "$failed" -eq 0 ]
}
