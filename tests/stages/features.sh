# shellcheck shell=bash disable=SC2154  # stages.sh and suites.sh set the variables
# The stages of tests/run.sh without options. They test each feature of the README, with the preset `test`.

# confmand needs more packages, so the stage `build_programs` adds it.
stage_build_library() {
  configure test -DCONFMAN_DAEMON=OFF
  build_targets test confman_{node,cli,cli_host}
}

# The README's program and session, with an installed library. The program then runs as three members, and
# their leader is killed.
stage_readme() {
  local part installed=$PWD/$build/readme-prefix
  rm -rf "$installed"
  for part in library node tls files cli; do
    cmake --install "$build/test" --prefix "$installed" --component "$part" >/dev/null
  done
  run_counted session python3 tests/tutorial.py "$installed" "$build/readme-session" README.md
  python3 tests/net/three_processes.py "$installed/bin/confman" "$build/readme-session/README/billing"
}

stage_command_line() {
  run_counted cases timeout --kill-after=5 400 python3 -B tests/net/cli/driver.py "$build/test" \
    put_and_get history_diff_and_rollback watch txn a_value_larger_than_any_transaction \
    types_survive_an_export moving_in_from_etcd_and_consul sync_writes_what_export_does \
    every_writing_command_is_validated wait_says_who_uses_the_value a_good_value_is_promoted \
    a_harmful_value_is_rolled_back lock_has_one_holder status_and_check backup
}

run_features() { run_suites "$1" "$(cat "$build/$1/tests/features.txt")" "$timed_width"; }  # preset

stage_build_features() { build_targets test confman_features; }
stage_features() { run_features test; }

stage_seeds() {
  build_targets test confman_seeds
  "$build/test/tests/confman_seeds" --seeds "${CONFMAN_SEEDS:-50}"
}
