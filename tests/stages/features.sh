# shellcheck shell=bash disable=SC2154  # builds.sh and suites.sh set the variables
# The stages of tests/run.sh without options. They test each feature of the README, with the preset `test`.

# confmand needs more packages, which only the higher tiers install.
stage_build_library() {
  configure test -DCONFMAN_DAEMON="${WITH_DAEMON:-ON}"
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
  TEST_PREFIX=$installed run_pytest test 'test_transcripts.py::test_transcript[README.md]'
  TEST_CONFMAN=$installed/bin/confman TEST_BILLING=$installed-transcripts/README/billing \
    run_pytest test test_readme_program.py::test_failover
}

stage_command_line() { run_pytest test cli -m usual --ignore=tests/net/system/cli/test_exports.py; }

run_features() { run_ctest "$1" -L features; }  # preset

stage_build_features() { build_targets test confman_features; }
stage_features() { run_features test; }

stage_seeds() {
  build_targets test confman_seeds
  "$build/test/tests/confman_seeds" --seeds "${CONFMAN_SEEDS:-50}"
}
