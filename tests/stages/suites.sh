# shellcheck shell=bash disable=SC2154  # builds.sh sets `build` and `jobs`
# The source rules and all plain tests, which tests/run.sh --ci adds. They use the preset `test`.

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
  tests/stages/self_test.sh
}

# These come first, so that the tests of processes can run while the suites compile.
stage_build_programs() {
  build_targets test confmand{,_test_shop} confman_{load,cli,cli_host,kill,check,state_bench,metrics_tests} \
    confman_rollout_process parcels_{1,2} follow_c boost_server confman_boost_first billing \
    billing_with_probes confman_{node,ending,guarded}_server confman_guarded_writer demo_server
}

stage_build_suites() { build_targets test all; }

stage_tiers() {
  python3 tests/tiers.py --self-test
  python3 tests/tiers.py "$build/test"
}

stage_processes() { run_ctest test -L process; }
stage_network() { run_ctest test -L 'network|program'; }
stage_suites() { run_ctest test -L 'compute|core'; }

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
    CONFMAN_SCRIPTS=$build/test/tests/confman_scripts "$script" || status=1
  done
  return "$status"
}

stage_quick() {
  configure test -DCONFMAN_DAEMON=OFF
  build_targets test confman_unit
  run_ctest test -R '^confman_unit'
}
