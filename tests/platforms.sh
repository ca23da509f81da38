#!/usr/bin/env bash
# Tests confman for other platforms, on x86-64 Debian 12: arm64 (under qemu), windows (under Wine), musl, and
# macos (compiled and linked only). Installs the compilers and emulators that are missing.
#
#   tests/platforms.sh [PLATFORM...]   all four, or these: their suites, the same seeds as on this machine,
#                                      mixed clusters and each other's data; over an hour on two cores
#     --quick    only the library for each, a few suites and mixed clusters
#     --build    builds, and runs nothing
#     --install  installs, and builds nothing
#
# With micromamba on the PATH, TLS, files, zstd and the command line are built, too. Builds and logs are in
# build/platforms. JOBS sets the number of compiler processes, CONFMAN_OPTIMISATION their level.
# Ends with "N passed, N failed".
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
source tests/lib/platforms.sh
source tests/lib/builds.sh
source tests/lib/counted.sh

extent=whole
runs=true
builds=true
platforms=()
for argument in "$@"; do
  case "$argument" in
    --quick) extent=quick ;;
    --build) runs=false ;;
    --install) builds=false ;;
    arm64 | windows | macos | musl) platforms+=("$argument") ;;
    *)
      sed -n '2,13s/^# \{0,1\}//p' "$0" >&2
      exit 2
      ;;
  esac
done
if [ "${#platforms[@]}" -eq 0 ]; then platforms=(windows arm64 musl macos); fi
build=build/platforms
logs=$build/logs

declare -A suites=(
  [whole_windows]="confman_sim confman_net confman_unit confman_storage confman_paper confman_check_tests
    confman_fuzz confman_formats confman_client_tests confman_service_tests confman_metrics_tests
    confman_scale_sim confman_reader_net confman_partition_net confman_reader_tests confman_partition_tests"
  [whole_arm64]="confman_sim confman_unit confman_storage confman_paper confman_platform"
  [whole_musl]="confman_unit confman_storage confman_platform"
  [quick_windows]="confman_platform"
  [quick_arm64]="confman_platform")

has_parts() {  # platform
  [ "$1" != musl ] && [ -e "$cross/$1/installed" ]
}

suites_of() {  # platform
  echo "${suites[${extent}_$1]:-}"
  if [ "${extent}_$1" = whole_windows ] && has_parts windows; then
    echo confman_files_tests confman_cli_tests confman_tls_tests
  fi
}

# Zig compiles libc++ for its first link, which takes minutes: so the quick run links nothing with it.
has_member() {  # platform
  case "${extent}_$1" in
    *_macos | quick_musl) return 1 ;;
  esac
}

has_simulator() {  # platform
  [[ $extent == whole && $1 != macos ]]
}

any_platform() {  # question
  local platform
  for platform in "${platforms[@]}"; do
    if "$1" "$platform"; then return 0; fi
  done
  return 1
}

targets_of() {  # platform
  echo confman confman_node
  suites_of "$1"
  if has_member "$1"; then echo confman_platform_member; fi
  if has_simulator "$1"; then echo confman_sim; fi
  case "${extent}_$1" in
    whole_macos) echo confman_platform{,_member} confman_storage confman_simulator confman_checker ;;
    whole_windows) echo confman_platform_open_data confman_exit ;;
    whole_*) echo confman_platform_open_data confman_simulator confman_checker ;;
  esac
  if has_parts "$1" && [[ $extent == whole || $1 == windows ]]; then echo confman_cli; fi
}

build_platform() {  # platform
  local status=0 parts=OFF
  if [[ $1 != musl && ($extent == whole || $1 == windows) ]]; then
    tests/platforms/libraries.sh "$1" "$cross/$1" || status=$?
    if [[ $status != 0 && $status != 3 ]]; then return "$status"; fi
  fi
  if has_parts "$1"; then parts=ON; fi
  local optimisation=-O0
  case "${extent}_$1" in
    quick_windows) optimisation=-Og ;;               # at -O0 the assembler ends with "file too big"
    whole_windows | whole_arm64) optimisation=-O1 ;; # this pays for the simulator
  esac
  optimisation=${CONFMAN_OPTIMISATION:-$optimisation}
  use_platform "$1"
  cmake -S . -B "$build/$1" -G Ninja --toolchain "$PWD/tests/platforms/toolchains/$1.cmake" \
    -DCMAKE_BUILD_TYPE=Release "-DCMAKE_CXX_FLAGS_RELEASE=$optimisation -DNDEBUG" \
    -DCONFMAN_CROSS="$cross" -DCONFMAN_CCACHE=ON -DCONFMAN_LIBRARY_BATCHES=ON -DCONFMAN_BUILD_BENCHMARKS=OFF \
    -DCONFMAN_{TLS,FILES,CLI}="$parts" \
    "-DCMAKE_CROSSCOMPILING_EMULATOR=$(IFS=';' && echo "${emulator[*]}")"
  # shellcheck disable=SC2046  # a word for each target
  cmake --build "$build/$1" --parallel "$jobs" --target $(targets_of "$1") -- -k 0
}

test_platform() {  # platform
  build_platform "$1"
  local suite status=0
  $runs || return 0
  for suite in $(suites_of "$1"); do run_ctest "$1" -R "^$suite([.][0-9])?\$" || status=1; done
  return "$status"
}

# A process of Windows that ends while a DLL's static map runs.
stage_exit() {
  use_platform windows
  rm -rf "$build/exit-data"
  timeout 120 "${emulator[@]}" "$build/windows/tests/confman_exit.exe" "$build/exit-data" |
    grep "all destroyed"
}

stage_command_line() {
  build_release confman_cli confman_cli_host
  use_platform windows
  TEST_WINDOWS_CLI="${emulator[*]@Q} '$PWD/$build/windows/tools/confman/confman.exe'" \
    run_pytest ../release platforms/test_windows_cli.py
}

# A failure that one platform finds has to replay on another.
stage_seeds() {
  local platform seeds=${CONFMAN_SEEDS:-20}
  build_release confman_sim
  build/release/tests/confman_sim --digest --seeds "$seeds" >"$build/logs/digests"
  for platform in "${platforms[@]}"; do
    if ! has_simulator "$platform"; then continue; fi
    use_platform "$platform"
    "${emulator[@]}" "$build/$platform/tests/confman_sim$suffix" --digest --seeds "$seeds" | tr -d '\r' |
      diff "$build/logs/digests" -
    echo "$platform: $seeds seeds have run as on this machine"
  done
}

stage_mixed() {
  local platform member=tests/platforms/confman_platform_member
  local -a options=("--member=linux=build/release/$member")
  build_release confman_platform_member
  if [ "$extent" = whole ]; then
    options+=(--thorough)
    build_release confman_platform_open_data
  fi
  for platform in "${platforms[@]}"; do
    if ! has_member "$platform"; then continue; fi
    use_platform "$platform"
    options+=("--member=$platform=${emulator[*]@Q} $build/$platform/$member$suffix")
  done
  run_pytest ../release platforms/test_mixed.py "${options[@]}"
}

# shellcheck disable=SC2119
install_build_packages
for platform in "${platforms[@]}"; do install_platform "$platform"; done
if ! $builds; then exit 0; fi
gather_headers
for platform in "${platforms[@]}"; do check "$platform" test_platform "$platform"; done
if $runs; then
  if [[ $extent == whole && " ${platforms[*]} " == *" windows "* ]]; then
    check exit stage_exit
    if has_parts windows; then check command_line stage_command_line; fi
  fi
  if any_platform has_simulator; then check seeds stage_seeds; fi
  if any_platform has_member; then check mixed stage_mixed; fi
fi
if ! command -v micromamba >/dev/null; then
  echo "left out, since micromamba is missing: TLS, files, zstd and the command line"
fi
finish
