# shellcheck shell=bash
# Runs named stages, each in a subshell with its own log, and counts what passed and what failed.
# A stage is a function stage_NAME.

build=build
jobs=${JOBS:-$(nproc)}
emulator=()  # platforms.sh sets these two for the suites of another platform
suffix=

passed=0
failed=0
failed_stages=()

configure() {  # preset [cmake options]
  local preset=$1
  shift
  cmake --preset "$preset" "$@"
}

build_targets() {  # preset target...
  local preset=$1
  shift
  cmake --build "build/$preset" --parallel "$jobs" --target "$@" -- -k 0  # show every error, not the first
}

# Stages that run side by side share this build, so they take turns. demo.sh knows the lock, too.
build_release() {  # target...
  mkdir -p build/release
  (
    flock 9
    configure release
    build_targets release "$@"
  ) 9>build/release/demo.lock
}

# run_stage NAME [COMPANION...]: runs stage_NAME and reports it. The companions run beside it, one after the
# other, and are reported after it.
run_stage() {
  local name=$1 companion beside=
  shift
  printf -- '-- %-14s ' "$name"
  if [ $# -gt 0 ]; then
    for companion in "$@"; do perform_companion "$companion"; done &
    beside=$!
  fi
  perform_stage "$name"
  report_stage "$name"
  if [ -n "$beside" ]; then wait "$beside"; fi
  for companion in "$@"; do
    printf -- '-- %-14s ' "$companion"
    report_stage "$companion"
  done
}

# What only computes (run.sh names it in `patient`) gets the time that others leave: tests beside it have
# clocks.
perform_companion() {
  if [[ " ${patient:-} " == *" $1 "* ]]; then
    (
      renice -n 19 -p "$BASHPID" >/dev/null
      perform_stage "$1"
    )
  else
    perform_stage "$1"
  fi
}

# Its output goes to the log; beside that lie its status and how long it took.
perform_stage() {
  local start=$SECONDS status=0
  rm -f "$build/logs/$1.cases"
  # A subshell under `set -e` must not stand in a condition, which would switch errexit off inside it.
  set +e
  current_stage=$1
  (
    set -e
    "stage_$1"
  ) >"$build/logs/$1.log" 2>&1 </dev/null
  status=$?
  set -e
  echo "$status $((SECONDS - start))" >"$build/logs/$1.end"
}

# Counts it, and shows the end of its log when it failed.
report_stage() {
  local name=$1 log=$build/logs/$1.log status seconds cases="" p=0 f=0
  read -r status seconds <"$build/logs/$name.end"
  if [ -f "$build/logs/$name.cases" ]; then
    while read -r more_passed more_failed; do
      p=$((p + more_passed))
      f=$((f + more_failed))
    done <"$build/logs/$name.cases"
    cases=" ($p test cases passed, $f failed)"
  fi
  passed=$((passed + p))
  failed=$((failed + f))
  if [ "$status" -eq 0 ]; then
    passed=$((passed + 1))
    echo "ok, $seconds s$cases"
  else
    failed=$((failed + 1))
    failed_stages+=("$name")
    echo "FAILED, $seconds s$cases; the first errors and the end of $log:"
    sed -nE '/error:|ERROR:|undefined reference|multiple definition/s/^/   > /p' "$log" | sed 10q
    tail -n "${LOG_LINES:-25}" "$log" | sed 's/^/   | /'
  fi
}

# run_counted NAME COMMAND...: for a command whose last line is "N passed, N failed". Called within a stage.
run_counted() {
  local output=$build/logs/${current_stage}_$1.log status=0
  "${@:2}" >"$output" 2>&1 || status=1
  cat "$output"
  sed -nE '$s/^([0-9]+) passed, ([0-9]+) failed$/\1 \2/p' "$output" >>"$build/logs/$current_stage.cases"
  return "$status"
}

# run_suites PRESET "SUITE...": runs every suite, even after one failed; fails if one did. Called within a
# stage. SUITE:4 runs it as four processes with a quarter of its test cases each (at least one), for suites
# that mostly wait; therefore one more runs at once than there are processors.
run_suites() {
  local suite part bad=0
  local -a all=()
  for suite in $2; do
    if [[ "$suite" == *:* ]]; then
      for ((part = 1; part <= ${suite#*:}; part++)); do all+=("${suite%:*}:$part/${suite#*:}"); done
    else
      all+=("$suite")
    fi
  done
  for suite in "${all[@]}"; do
    while [ "$(jobs -rp | wc -l)" -gt "$(nproc)" ]; do wait -n || true; done
    run_suite "$1" "$suite" &
  done
  wait
  for suite in "${all[@]}"; do report_suite "$1" "$suite" || bad=1; done
  return "$bad"
}

suite_log() {  # suite[:part/parts]
  echo "$build/logs/${current_stage}_$(tr ':/' '__' <<<"$1").log"
}

# Leaves its output and its status beside the logs.
run_suite() {  # preset suite[:part/parts]
  local output program=$build/$1/tests/${2%:*}$suffix status=0
  output=$(suite_log "$2")
  local -a range=()
  if [[ "$2" == *:* ]]; then mapfile -t range < <(range_of "$program" "${2#*:}"); fi
  timeout --kill-after=10 1500 "${emulator[@]}" "$program" "${range[@]}" >"$output" 2>&1 || status=$?
  echo "$status" >"$output.status"
}

# doctest's options for one part of a suite. The order is mixed, but always the same: long test cases stand
# side by side in the files.
range_of() {  # program part/parts
  local cases part=${2%/*} parts=${2#*/}
  cases=$("${emulator[@]}" "$1" --count | sed -nE 's/.*filters: ([0-9]+).*/\1/p')
  printf '%s\n' --order-by=rand --rand-seed=1 "--first=$((cases * (part - 1) / parts + 1))" \
    "--last=$((cases * part / parts))"
}

report_suite() {  # preset suite[:part/parts]
  local output status
  output=$(suite_log "$2")
  status=$(cat "$output.status")
  echo "== $1/$2"
  cat "$output"
  if [ "$status" -eq 0 ] && grep -aq '^\[doctest\] test cases:.* 0 passed.* 0 failed' "$output"; then
    echo "error: $2 has no test cases"
    status=1
  fi
  count_cases "$output" "$status" "$2"
  if [ "$status" -ne 0 ]; then echo "== $1/$2 failed with status $status"; fi
  return "$status"
}

# The summary of doctest: `[doctest] test cases: 12 | 11 passed | 1 failed | 0 skipped`. A suite that died
# has none.
count_cases() {
  local line numbers
  line=$(grep -a '^\[doctest\] test cases:' "$1" | tail -n 1 | sed 's/\x1b\[[0-9;]*m//g' || true)
  read -ra numbers <<<"$(tr -cs '0-9' ' ' <<<"$line")"
  # doctest counts those outside the range as passed.
  if [[ "${3:-}" == *:* && "${#numbers[@]}" -ge 3 ]]; then
    local part=${3#*:} parts=${3#*/}
    part=${part%/*}
    numbers[1]=$((numbers[0] * part / parts - numbers[0] * (part - 1) / parts - numbers[2]))
  fi
  if [ "${#numbers[@]}" -ge 3 ] && [ "${numbers[0]}" -gt 0 ]; then
    echo "${numbers[1]} ${numbers[2]}" >>"$build/logs/$current_stage.cases"
  elif [ "$2" -ne 0 ]; then
    echo "0 1" >>"$build/logs/$current_stage.cases"
  else
    echo "1 0" >>"$build/logs/$current_stage.cases"
  fi
}

finish() {
  if [ "${#failed_stages[@]}" -gt 0 ]; then echo "failed stages: ${failed_stages[*]}"; fi
  echo "total time: $((SECONDS / 60)) min $((SECONDS % 60)) s"
  echo "$passed passed, $failed failed"
  [ "$failed" -eq 0 ]
}
