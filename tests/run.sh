#!/usr/bin/env bash
# Tests confman. Builds in build/ and leaves the sources alone.
#
#   tests/run.sh               what each change has to pass; CI runs this
#   tests/run.sh --all         and what a release has to pass: sanitizers, clang-tidy, each header alone,
#                              other compilers, packages, mutants, fuzzers, an upgrade from the last release
#   tests/run.sh --quick       the library and the unit tests
#   tests/run.sh --only STAGE  one stage (may be given more than once); --list names them
#
# Stages that need a build make it themselves, so each can run alone. A stage that fails is counted and the
# next one runs. Logs are in build/logs. CONFMAN_SEEDS sets the number of simulated seeds, JOBS that of
# compiler processes.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
source tests/lib/stages.sh

seeds=1000  # with fewer, the simulation doesn't check that each kind of trouble has happened
prefix=$PWD/$build/prefix

clang_compiler() {
  command -v clang++-14 || command -v clang++
}

# Those that take longest come first.
suites="confman_sim confman_net:4 confman_unit confman_storage confman_paper confman_check_tests confman_fuzz
  confman_files_tests confman_formats confman_client_tests confman_service_tests confman_tls_tests
  confman_metrics_tests confman_cli_tests confman_scale_sim confman_reader_net confman_partition_net
  confman_reader_tests confman_partition_tests confman_portable"

# Tests of example programs, which are no suites: those with the label `program`.
run_programs() {  # preset
  ctest --test-dir "$build/$1" -L '^program$' --no-tests=error --output-on-failure
}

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
}

# What is shipped has no format that only tests have (include/confman/core/format.hpp).
refuse_test_code() {  # library
  if grep -aF "the next confman" "$1"; then
    echo "error: $1 contains a test's format"
    return 1
  fi
}

stage_release() {
  build_release all confman_state_bench
  refuse_test_code "$build/release/libconfman.a"
}

stage_suites() {
  build_release all
  local status=0
  run_suites release "$suites" || status=1
  run_programs release || status=1
  return "$status"
}

stage_quick() {
  build_release confman_unit
  run_suites release confman_unit
}

stage_headers() {
  build_release confman_headers confman_whole
}

stage_benchmarks() {
  build_release benchmarks/all
}

# The libraries as a user meets them: installed, as a subdirectory, as headers alone, through pkg-config.
install_release() {
  build_release confman confman_simulator confman_checker confman_files confman_tls confman_cli
  rm -rf "$prefix"
  cmake --install "$build/release" --prefix "$prefix" >/dev/null
}

configure_consumer() {  # folder [cmake options]
  cmake -S "tests/consumer/$1" -B "$build/consumer/$1" -G Ninja -DCMAKE_BUILD_TYPE=Debug \
    -DCMAKE_PREFIX_PATH="$prefix" "${@:2}"
}

build_consumer() {  # folder
  configure_consumer "$1"
  cmake --build "$build/consumer/$1" --parallel "$jobs"
  "$build/consumer/$1/consumer"
}

# What asks for 0.1 goes on finding every later version.
check_later_versions() {
  local version later=$PWD/$build/later
  for version in 0.1.1 0.9.0 1.0.0; do
    rm -rf "$later"
    cp -r "$prefix" "$later"
    find "$later" -name confmanConfigVersion.cmake \
      -exec sed -i "s/^set(PACKAGE_VERSION .*/set(PACKAGE_VERSION $version)/" {} +
    configure_consumer later_version -DCMAKE_PREFIX_PATH="$later" -DEXPECTED="$version"
  done
}

stage_install() {
  install_release
  build_consumer find_package
  "$build/consumer/find_package/judge"
  "$build/consumer/find_package/world"
  "$build/consumer/find_package/application" --seeds 20
  check_later_versions
  ./tests/consumer/parts.sh "$prefix"
}

stage_header_only() {
  install_release
  build_consumer header_only
  "$build/consumer/header_only/judge"
}

stage_pkg_config() {
  install_release
  local pc
  pc=$(dirname "$(find "$prefix" -name confman.pc)")
  local -a flags
  read -ra flags <<<"$(PKG_CONFIG_PATH=$pc pkg-config --cflags --libs confman)"
  mkdir -p "$build/consumer"
  g++ -std=c++20 tests/consumer/main.cpp -o "$build/consumer/pkg_config" "${flags[@]}"
  "$build/consumer/pkg_config"
}

stage_subdirectory() {
  build_consumer add_subdirectory
}

stage_readme() {
  install_release
  rm -rf "$build/readme"
  python3 tests/readme.py "$build/readme"
  cmake -S tests/consumer/readme -B "$build/consumer/readme" -G Ninja -DCMAKE_PREFIX_PATH="$prefix" \
    -DSNIPPETS="$PWD/$build/readme"
  cmake --build "$build/consumer/readme" --parallel "$jobs"
  run_counted tutorial python3 tests/tutorial.py "$prefix" "$build/tutorial"
}

# Programs written against released versions, and data that those stored.
stage_promises() {
  install_release
  # As many at once as there are processors: some of them give a member three seconds.
  PROMISES_PREFIX=$prefix PROMISES_WORK=$PWD/$build/promises PROMISES_JOBS=$(nproc) \
    run_counted check ./tests/promises/check.sh .
}

# clang builds everything here, warnings are errors; what g++ takes for the same is several times as long.
stage_asan() {
  configure asan -DCMAKE_CXX_COMPILER="$(clang_compiler)"
  build_targets asan all
  ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1 UBSAN_OPTIONS=print_stacktrace=1 \
    run_suites asan "$suites"
}

# What has threads; by clang, which takes half as long as g++ for it. confman_net runs in one piece and in its
# order: the sanitizer ends a child that starts threads if the parent had some, such as Asio's own.
stage_tsan() {
  configure tsan -DCMAKE_CXX_COMPILER="$(clang_compiler)"
  build_targets tsan confman_threads confman_net confman_{client,service,tls,metrics}_tests \
    confman_{reader,partition}_net confman_portable
  TSAN_OPTIONS="second_deadlock_stack=1 suppressions=$PWD/tests/lib/tsan.supp" \
    run_suites tsan "confman_net confman_threads confman_client_tests confman_service_tests confman_tls_tests
      confman_metrics_tests confman_reader_net confman_partition_net confman_portable"
}

stage_sim() {
  build_release confman_sim
  CONFMAN_SIM=$build/release/tests/confman_sim ./tests/sim.sh --seeds "${CONFMAN_SEEDS:-$seeds}"
}

# That the targets build with libFuzzer and run; the suite confman_fuzz replays the corpora of all.
stage_fuzz() {
  ./tests/fuzz.sh --smoke --target message --target frames --target clients
}

stage_exhaustive() {
  build_release confman_exhaustive
  CONFMAN_EXHAUSTIVE=$build/release/tests/confman_exhaustive ./tests/exhaustive.sh
}

# Broken rules that the simulation must notice soon; all of them: tests/mutants.sh.
stage_mutants() {
  ./tests/mutants.sh --smoke
}

# Data-driven scripts; the runner's last line counts them.
stage_scripts() {
  build_release confman_scripts
  local script status=0
  for script in self_test run; do
    CONFMAN_SCRIPTS=$build/release/tests/confman_scripts run_counted "$script" "./tests/scripts/$script.sh" ||
      status=1
  done
  return "$status"
}

# Tests of whole processes: kill -9 and the like.
stage_processes() {
  build_release all confman_state_bench
  local script status=0
  for script in tests/net/*_test.sh; do
    echo "== $script, after $SECONDS s"
    BUILD_DIR="$PWD/$build/release" "$script" || { echo "error: $script has failed" && status=1; }
  done
  echo "== tests/net/run.sh --smoke"
  BUILD_DIR="$PWD/$build/release" timeout --kill-after=10 300 tests/net/run.sh --smoke
  return "$status"
}

# Members of the newest release are replaced by today's, one by one, while clients go on.
stage_rolling() {
  local released old=$build/rolling/old
  released=$(cat "$(printf '%s\n' tests/promises/data/*/commit | sort -V | tail -n 1)")
  if ! git cat-file -e "$released" 2>/dev/null; then
    echo "skipped: this copy lacks the history in which that release is (a shallow clone, or no clone)"
    return
  fi
  build_release confmand
  rm -rf "$old"
  mkdir -p "$old"
  git archive "$released" | tar -x -C "$old"
  PROMISES_WORK=$PWD/$build/rolling/work ./tests/promises/rolling.sh "$old" \
    "$build/release/examples/cluster/confmand"
}

# ARM64, Windows, macOS and musl; all of their tests: tests/platforms.sh.
stage_platforms() {
  run_counted quick ./tests/platforms.sh --quick
}

# Standards, libraries and flags other than the build's.
stage_surroundings() {
  ./tests/surroundings.sh
}

stage_deb() {
  install_release
  ./tests/deb.sh "$build/release"
}

# Takes minutes, and needs pip: by hand only.
stage_conan() {
  ./tests/conan.sh with_zstd=True with_tls=True with_files=True with_cli=True
}

# The simulator's sources as they are compiled, several in one: most of the time goes into the headers.
stage_clang_tidy() {
  configure asan -DCMAKE_CXX_COMPILER="$(clang_compiler)"
  { find src -name '*.cpp' -not -path 'src/sim/*' -print0
    find "$build/asan/CMakeFiles/confman_simulator.dir/Unity" -name '*.cxx' -print0; } |
    xargs -0 -n 1 -P "$jobs" "$(command -v clang-tidy-14 || command -v clang-tidy)" --quiet -p "$build/asan"
}

# This builds the API reference and the site that includes it. A warning is an error.
stage_reference() {
  ./docs/site.sh
}

usual_stages=(tidy shell reference release processes suites scripts sim exhaustive install pkg_config readme
  promises platforms)
# The runbooks among the processes upgrade from the release that `rolling` has built, so that comes first.
all_stages=(rolling "${usual_stages[@]}" header_only subdirectory deb surroundings benchmarks fuzz mutants
  asan tsan headers clang_tidy)

chosen=()
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) chosen=(quick) ;;
    --all)
      chosen=("${all_stages[@]}")
      seeds=4000
      ;;
    --only)
      stage=${2:?--only takes the name of a stage}
      chosen+=("${stage//-/_}")
      shift
      ;;
    --list)
      for stage in "${all_stages[@]}"; do
        if [[ " ${usual_stages[*]} " == *" $stage "* ]]; then echo "$stage"; else echo "$stage (--all)"; fi
      done
      exit 0
      ;;
    *)
      sed -n '2,12s/^# \{0,1\}//p' "$0" >&2
      exit 2
      ;;
  esac
  shift
done
if [ "${#chosen[@]}" -eq 0 ]; then chosen=("${usual_stages[@]}"); fi
for stage in "${chosen[@]}"; do
  if ! declare -F "stage_$stage" >/dev/null; then
    echo "error: no stage '$stage'; there are: ${all_stages[*]}" >&2
    exit 2
  fi
done

if [ "${chosen[*]}" = quick ]; then
  install_build_packages
else
  install_build_packages python3=python3 pkg-config=pkg-config curl=curl shellcheck=shellcheck \
    clang-format=clang-format-14,clang-format xz-utils=xz \
    libspdlog-dev=spdlog/spdlog.h prometheus-cpp-dev=prometheus/exposer.h
  install_missing libzstd-dev=/usr/include/zstd.h,/usr/local/include/zstd.h ||
    echo "going on without zstd: compressed snapshots are not tested"
fi
if [[ " ${chosen[*]} " =~ \ (surroundings|fuzz|mutants|asan|tsan|clang_tidy)\  ]]; then
  install_missing clang=clang++-14,clang++ clang-tidy=clang-tidy-14,clang-tidy \
    libclang-rt-14-dev=/usr/lib/llvm-14/lib/clang/14.0.6/lib/linux,/usr/lib/clang \
    libc++-14-dev=/usr/lib/llvm-14/include/c++/v1/version
fi

# For the projects that the stages make, too; the paths are relative, so that all checkouts share the cache.
export CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1

# Stages that run beside another one, in this order, if both are chosen: what mostly waits leaves processors
# to what computes.
declare -A beside=([processes]="suites scripts install pkg_config readme" [promises]="sim exhaustive"
  [tsan]="headers clang_tidy")
# shellcheck disable=SC2034  # stages.sh reads it
patient="sim exhaustive install pkg_config readme headers clang_tidy"
companions_of() {  # stage
  local other
  for other in ${beside[$1]:-}; do
    if [[ " ${chosen[*]} " == *" $other "* ]]; then echo "$other"; fi
  done
}
companions=$(for stage in "${chosen[@]}"; do companions_of "$stage"; done)

mkdir -p "$build/logs"
# The other platforms are compiled from the start, in the time that all else leaves. Their stage tells the
# errors.
compiling=
# Only one apt can run at a time, so this installs before the stages begin.
if [[ " ${chosen[*]} " == *" platforms "* ]] && ./tests/platforms.sh --install; then
  env --default-signal=INT nice -n 19 ./tests/platforms.sh --quick --build \
    >"$build/logs/platforms_build.log" 2>&1 </dev/null &
  compiling=$!
fi
for stage in "${chosen[@]}"; do
  if grep -qx "$stage" <<<"$companions"; then continue; fi
  if [[ $stage == platforms && -n $compiling ]]; then wait "$compiling" || true; fi
  mapfile -t others < <(companions_of "$stage")
  run_stage "$stage" "${others[@]}"
done
finish
