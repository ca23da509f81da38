# shellcheck shell=bash
# Runs named stages, each in a subshell with its own log, and counts what passed and what failed.
# A stage is a function stage_NAME.

build=build
jobs=${JOBS:-$(nproc)}
emulator=()  # platforms.sh sets these two for the suites of another platform
suffix=
suite_options=()  # options for doctest
suite_seconds=1500  # the time limit of a suite, which ends one that hangs
# With huge pages and larger caches in glibc's allocator, clang takes about a tenth less time. Tests that use
# real time keep the default allocator, as users' processes do.
export COMPUTE_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432:glibc.malloc.tcache_count=4096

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

run_stage() {  # name
  perform_stage "$1"
  report_stage "$1"
}

# The output goes to NAME.log. NAME.end gets the status, the seconds, and the sources' checksum.
perform_stage() {  # name
  local start=$SECONDS status=0
  rm -f "$build/logs/$1".{cases,end}
  # A subshell under `set -e` must not stand in a condition, which would switch errexit off inside it.
  set +e
  current_stage=$1
  (
    set -e
    "stage_$1"
  ) >"$build/logs/$1.log" 2>&1 </dev/null
  status=$?
  set -e
  echo "$status $((SECONDS - start)) ${sources:-}" >"$build/logs/$1.end"
}

# Counts it, and shows the end of its log when it failed.
report_stage() {  # name [remark]
  local name=$1 log=$build/logs/$1.log status seconds cases="" p=0 f=0
  read -r status seconds _ <"$build/logs/$name.end"
  printf -- '-- %-20s ' "$name"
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
    echo "ok, $seconds s$cases${2:-}"
  else
    failed=$((failed + 1))
    failed_stages+=("$name")
    echo "FAILED, $seconds s$cases; the first errors and the end of $log:"
    local errors='error:|ERROR:|WARNING: Thread|^FAIL|undefined reference|multiple definition'
    sed -nE "/$errors/s/^/   > /p" "$log" | cut -c1-400 | sed -n 1,10p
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

# in_parallel WIDTH FUNCTION ITEM...: calls the function for each item, with at most WIDTH calls at a time.
in_parallel() {
  local item
  for item in "${@:3}"; do
    while [ "$(jobs -rp | wc -l)" -ge "$1" ]; do wait -n || true; done
    "$2" "$item" &
  done
  wait
}

# run_suites PRESET "SUITE..." [WIDTH]: runs every suite, even after one failed; fails if one did. Called
# within a stage. SUITE:4 runs it as four processes with a quarter of its test cases each (at least one).
# WIDTH processes run at a time; the default is one more than there are processors.
run_suites() {
  local preset=$1 suite part bad=0
  local -a all=()
  for suite in $2; do
    if [[ "$suite" == *:* ]]; then
      for ((part = 1; part <= ${suite#*:}; part++)); do all+=("${suite%:*}:$part/${suite#*:}"); done
    else
      all+=("$suite")
    fi
  done
  in_parallel "${3:-$(($(nproc) + 1))}" run_suite "${all[@]}"
  for suite in "${all[@]}"; do report_suite "$1" "$suite" || bad=1; done
  return "$bad"
}

suite_log() {  # suite[:part/parts]
  echo "$build/logs/${current_stage}_$(tr ':/' '__' <<<"$1").log"
}

# Runs a suite of the caller's `preset`.
run_suite() {  # suite[:part/parts]
  local output program=$build/$preset/tests/${1%:*}$suffix
  output=$(suite_log "$1")
  local -a range=()
  if [[ "$1" == *:* ]]; then mapfile -t range < <(range_of "$program" "${1#*:}"); fi
  run_logged "$output" timeout --kill-after=10 "$suite_seconds" "${emulator[@]}" "$program" \
    "${suite_options[@]}" "${range[@]}"
}

# LOG.status gets the command's status, its seconds, and the processor seconds of it and its children.
run_logged() {  # log command...
  local TIMEFORMAT='%0R %0U %0S' status=0 times
  echo "137 0 0 0" >"$1.status"  # this stays if the caller is killed
  times=$({ time "${@:2}" >"$1" 2>&1; } 2>&1) || status=$?
  echo "$status ${times##*$'\n'}" >"$1.status"
}

# doctest's options for one part of a suite. The order is mixed, but always the same: long test cases stand
# side by side in the files.
range_of() {  # program part/parts
  local cases part=${2%/*} parts=${2#*/}
  cases=$("${emulator[@]}" "$1" "${suite_options[@]}" --dt-count |
    sed -nE 's/.*filters: ([0-9]+).*/\1/p')
  printf -- '--dt-%s\n' order-by=rand rand-seed=1 "first=$((cases * (part - 1) / parts + 1))" \
    "last=$((cases * part / parts))"
}

report_suite() {  # preset suite[:part/parts]
  local output status seconds user system
  output=$(suite_log "$2")
  read -r status seconds user system <"$output.status"
  echo "== $1/$2: $seconds s, $((user + system)) s of processor time"
  cat "$output"
  if [ "$status" -eq 0 ] && grep -aq '^\[doctest\] test cases:.* 0 passed.* 0 failed' "$output"; then
    echo "error: $2 has no test cases"
    status=1
  fi
  count_cases "$output" "$status" "$2"
  if [ "$status" -ne 0 ]; then echo "error: $1/$2 failed with status $status"; fi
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
