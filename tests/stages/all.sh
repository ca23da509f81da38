# shellcheck shell=bash disable=SC2154  # builds.sh, suites.sh and ci.sh set the variables
# The stages that tests/run.sh --all adds.

# --- the plain tests again, optimised by g++ and without the precompiled header ---

stage_build_release() { build_release all confman_state_bench; }
stage_release_suites() { run_ctest release -L compute; }
stage_release_network() { run_ctest release -L 'network|program'; }
stage_release_processes() { run_ctest release -L process; }

stage_release_promises() {
  # shellcheck disable=SC2034  # the next two functions read it
  prefix=$PWD/$build/release-prefix
  install_build release
  check_promises
}

stage_more_seeds() {
  CONFMAN_SIM=$build/release/tests/confman_sim ./tests/sim.sh --seeds "${CONFMAN_SEEDS:-4000}"
}

# The README's first command, with its own build and its default timeouts.
stage_demo() { BUILD_DIR=$PWD/$build/demo examples/cluster/demo.sh; }

# Rollouts over 200 real processes, with each harmful value and each kill.
stage_large_fleet() { run_pytest release rollouts --processes=200 --thorough -s; }

stage_long_faults() { run_pytest release faults --thorough -s; }

stage_workflow() {
  source tests/lib/conda.sh
  conda_environment actionlint actionlint
  "$conda_root/actionlint/bin/actionlint" .github/workflows/*.yml
}

# The tools of Kubernetes, Compose and systemd accept the deployment samples. None of them runs a container.
stage_samples() {
  local samples=examples/deploy root=$build/samples
  source tests/lib/conda.sh
  install_missing systemd=systemd-analyze
  conda_environment compose docker-compose
  "$conda_root/compose/bin/docker-compose" --file $samples/compose.yaml config --quiet
  python3 -m venv "$root/venv"
  "$root/venv/bin/pip" install --quiet kubernetes-validate
  "$root/venv/bin/kubernetes-validate" --strict $samples/statefulset.yaml
  sed 's|/usr/local/bin/billing|/bin/true|' $samples/billing.service >"$root/billing.service"
  # The tool only warns about unknown directives.
  [ -z "$(systemd-analyze verify "$root/billing.service" 2>&1 | tee /dev/stderr)" ]
}

# --- confmand's page in Chromium ---

stage_browser() {
  install_missing chromium=chromium chromium-driver=chromedriver
  tests/lib/python.sh browser -c 'import selenium'
  run_pytest test page
}

# --- other ways to build ---

# This only compiles the library. The stage `platforms` runs programs under Wine.
stage_windows() {
  source tests/lib/platforms.sh
  install_missing g++-mingw-w64-x86-64-posix=x86_64-w64-mingw32-g++-posix lld=ld.lld
  gather_headers
  configure library -B "$build/windows" --toolchain "$PWD/tests/platforms/toolchains/windows.cmake" \
    -DCONFMAN_CROSS="$cross" -DCMAKE_CXX_FLAGS_RELEASE=-Og -DCONFMAN_LIBRARY_BATCHES=ON \
    -DCONFMAN_WARNINGS_AS_ERRORS=ON
  build_targets windows confman confman_node confman_c
}

stage_headers() { build_release confman_headers confman_whole; }
stage_benchmarks() { build_release benchmarks/all; }
stage_benchmarks_smoke() { BUILD_DIR=$PWD/$build/release benchmarks/smoke.sh; }
stage_subdirectory() { build_consumer add_subdirectory; }

# Standards, libraries and flags other than the build's.
stage_surroundings() {
  install_missing libc++-14-dev=/usr/lib/llvm-14/include/c++/v1/version
  ./tests/surroundings.sh
}

stage_newest() { ./tests/newest.sh; }

# ARM64, Windows, macOS and musl.
stage_platforms() { ./tests/platforms.sh; }

# --- packages ---

stage_deb() { ./tests/deb.sh "$build/release"; }
stage_fetch_content() { ./tests/fetch_content.sh "$build/test"; }
stage_conan() { ./tests/conan.sh; }
stage_vcpkg() { ./tests/vcpkg.sh; }

# --- searches for faults ---

# The report is build/coverage/report/index.html. Its columns for lines show what no test has run.
stage_coverage() {
  local folder=$PWD/$build/coverage status=0
  local -a inputs
  configure coverage
  build_targets coverage all
  rm -rf "$folder/profiles"
  # With %c the counters are always in the file, so a killed process counts too. Concurrent processes then
  # share them, which would slow the simulations down.
  LLVM_PROFILE_FILE=$folder/profiles/live-%c%m.profraw run_ctest coverage -L '^ci$' -LE compute || status=1
  LLVM_PROFILE_FILE=$folder/profiles/%m.profraw run_ctest coverage -L '^ci$' -L compute || status=1
  llvm-profdata merge -sparse -failure-mode=all "$folder"/profiles/*.profraw -o "$folder/merged"
  mapfile -t inputs < <(find "$folder"/{tests,tools} -type f -executable -printf '-object=%p\n')
  inputs+=("-object=$folder/libconfman-c.so")
  inputs+=("-instr-profile=$folder/merged" '-ignore-filename-regex=(^|/)(tests|build|usr)/')
  llvm-cov show "${inputs[@]}" -format=html "-output-dir=$folder/report"
  llvm-cov report "${inputs[@]}"
  return "$status"
}

stage_deep_tidy() { run_clang_tidy --deep; }

# These targets must build with libFuzzer and run. The suite confman_fuzz replays the corpora of all targets.
stage_fuzz() { ./tests/fuzz.sh --smoke --target message --target frames --target clients; }

# The simulation must soon detect these broken rules. tests/mutants.sh tries all of them.
stage_mutants() {
  ./tests/mutants.sh --smoke
  ./tests/mutants.sh --fleet --smoke
  ./tests/mutants.sh --rollouts --smoke
  ./tests/mutants.sh --partitions --smoke
}
