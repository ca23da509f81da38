# shellcheck shell=bash disable=SC2154  # tests/lib/stages.sh sets `build` and `jobs`
# The source rules and all plain tests, which tests/run.sh --ci adds. They use the preset `test`.

# The longest come first. The timed suites use sockets, threads or the clock.
computing_suites="confman_sim:2 confman_unit:2 confman_storage confman_scale_sim confman_fleet_sim
  confman_check_tests confman_partition_tests confman_files_tests confman_reader_tests confman_fuzz
  confman_formats confman_paper confman_cli_tests"
timed_suites="confman_net:4 confman_client_tests confman_tls_tests confman_service_tests confman_partition_net
  confman_reader_net confman_node_tests confman_c_tests confman_metrics_tests confman_portable"
# Timed tests mostly wait, so more of them run at once than there are processors.
timed_width=$(($(nproc) + 2))

stage_tidy() {
  python3 tests/tidy.py --self-test
  python3 tests/tidy.py
  python3 tests/links.py --self-test
  python3 tests/links.py
  python3 tests/mutants/self_test.py
  python3 tests/mutants/instrument.py --check
}

stage_shell() {
  find . \( -name .git -o -name 'build*' -o -path ./tests/promises \) -prune -o \
    \( -name '*.sh' -o -path ./.ci/run \) -print0 |
    xargs -0 shellcheck -x
  tests/lib/schedule_test.sh
}

# These come first, so that the tests of processes can run while the suites compile.
stage_build_programs() {
  configure test
  build_targets test confmand{,_test_shop} confman_{load,cli,cli_host,kill,check,state_bench,metrics_tests} \
    confman_rollout_process parcels_{1,2} follow_c boost_server confman_boost_first
}

stage_build_suites() { build_targets test all; }

stage_tiers() {
  python3 tests/tiers.py --self-test
  python3 tests/tiers.py "$build/test"
}

run_script() {  # script
  local -a arguments=()
  if [ "$1" = tests/net/run.sh ]; then arguments=(--smoke); fi
  run_logged "$(suite_log "${1##*/}")" timeout --kill-after=20 900 "$1" "${arguments[@]}"
}

# Real processes: the command line, the demos, HTTP, the runbooks, kills and other faults. The script that
# installs Chromium is a stage of --all.
run_processes() {  # preset
  local script status=0
  local -a scripts=()
  for script in tests/net/*_test.sh tests/net/run.sh; do
    if [[ $script != */page_test.sh ]]; then scripts+=("$script"); fi
  done
  BUILD_DIR=$PWD/$build/$1 NO_BUILD=1 in_parallel "$((timed_width - 1))" run_script "${scripts[@]}"
  for script in "${scripts[@]}"; do report_suite "$1" "${script##*/}" || status=1; done
  return "$status"
}

stage_processes() { run_processes test; }

# The example programs are the tests with the label `program`.
run_timed_suites() {  # preset
  local status=0 examples
  ctest --test-dir "$build/$1" -L '^program$' --no-tests=error --output-on-failure \
    >"$build/logs/${current_stage}_examples.log" 2>&1 &
  examples=$!
  (run_suites "$1" "$timed_suites" "$timed_width") || status=1
  wait "$examples" || status=1
  cat "$build/logs/${current_stage}_examples.log"
  return "$status"
}

stage_network() { run_timed_suites test; }

stage_suites() { run_suites test "$computing_suites"; }

# With fewer than 1,000 seeds the simulation does not check that each kind of fault has occurred.
stage_sim() {
  CONFMAN_SIM=$build/test/tests/confman_sim ./tests/sim.sh --seeds "${CONFMAN_SEEDS:-1000}"
}

stage_exhaustive() {
  CONFMAN_EXHAUSTIVE=$build/test/tests/confman_exhaustive ./tests/exhaustive.sh
}

stage_scripts() {
  local script status=0
  for script in tests/scripts/self_test.sh tests/scripts/run.sh; do
    CONFMAN_SCRIPTS=$build/test/tests/confman_scripts run_counted "${script##*/}" "$script" || status=1
  done
  return "$status"
}

stage_quick() {
  configure test -DCONFMAN_DAEMON=OFF
  build_targets test confman_unit
  run_suites test confman_unit:2
}
