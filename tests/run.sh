#!/usr/bin/env bash
# Tests confman. It installs missing packages on Debian 12, builds in build/, and leaves the sources alone.
#
#   tests/run.sh               each feature of the README, with real processes, a failover and simulated seeds
#   tests/run.sh --ci          adds all other suites, linters, compatibility, and sanitizers on the features
#   tests/run.sh --deep        adds all suites under sanitizers, the older releases, and other long checks
#   tests/run.sh --all         adds what a release must pass: other compilers and platforms, packages, fuzzers
#   tests/run.sh --quick       only the library and the unit tests
#   tests/run.sh --only STAGE  one stage and the builds that it needs; the option may be repeated
#   tests/run.sh --list        lists the stages
#   tests/run.sh ... --resume  skips the stages that have already passed on the same sources
#
# A failed stage does not stop the others. Logs are in build/logs. JOBS sets the number of compiler processes,
# and CONFMAN_SEEDS the number of simulated seeds.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
source tests/lib/schedule.sh
source tests/stages/features.sh
source tests/stages/suites.sh
source tests/stages/ci.sh
source tests/stages/deep.sh
source tests/stages/all.sh

#     tier   name                  kind     needs
stage usual  build_library         compute
stage usual  readme                timed    build_library
stage usual  command_line          timed    build_library
stage usual  build_features        compute  build_library
stage usual  features              timed    build_features
stage usual  seeds                 compute  build_library

stage ci     build_programs        compute
stage ci     tidy                  timed
stage ci     shell                 timed
stage ci     tiers                 timed    build_programs
stage ci     processes             timed    build_programs
stage ci     exports               timed    build_programs
stage ci     build_suites          compute  build_programs
stage ci     install               timed    build_suites
stage ci     network               timed    build_suites
stage ci     build_releases        compute
stage ci     build_tsan_features   compute
stage ci     build_asan_features   compute
stage ci     suites                compute  build_suites
stage ci     sim                   compute  build_suites
stage ci     exhaustive            compute  build_suites
stage ci     scripts               compute  build_suites
stage ci     python                timed
stage ci     reference             timed
stage ci     build_type            timed
stage ci     tsan_features         timed    build_tsan_features
stage ci     asan_features         timed    build_asan_features
stage ci     releases              timed    install build_releases
stage ci     surface               timed    install
stage ci     find_package          timed    install
stage ci     pkg_config            timed    install
stage ci     promises              timed    install
stage ci     clang_tidy_new        compute
stage ci     size                  compute

stage deep   build_tsan            compute  tsan_features
stage deep   tsan                  timed    build_tsan
stage deep   build_asan            compute  asan_features
stage deep   asan_network          timed    build_asan
stage deep   build_older_releases  compute
stage deep   older_releases        timed    install build_older_releases
stage deep   asan                  compute  build_asan
stage deep   guides                timed    install
stage deep   header_only           compute  install
stage deep   impl_headers          compute  install
stage deep   promises_without_pch  timed    promises
stage deep   mismatches            timed    size
stage deep   gcc                   compute
stage deep   clang_tidy            compute

stage all    browser               timed    build_programs
stage all    windows               compute
stage all    build_release         compute
stage all    release_processes     timed    build_release
stage all    release_network       timed    build_release
stage all    release_promises      timed    build_release
stage all    release_suites        compute  build_release
stage all    more_seeds            compute  build_release
stage all    headers               compute
stage all    benchmarks            compute
stage all    benchmarks_smoke      timed    benchmarks
stage all    subdirectory          compute
stage all    surroundings          compute
stage all    deb                   compute  build_release
stage all    fetch_content         compute  build_programs
stage all    deep_tidy             compute
stage all    fuzz                  compute
stage all    mutants               alone
stage all    demo                  alone
stage all    large_fleet           alone    build_release
stage all    newest                alone
stage all    conan                 alone
stage all    vcpkg                 alone
stage all    platforms             alone

stage quick  quick                 compute

sets=(usual)
chosen=()
resume=false
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) sets=(quick) ;;
    --ci) sets=(usual ci) ;;
    --deep) sets=(usual ci deep) ;;
    --all) sets=(usual ci deep all) ;;
    --resume) resume=true ;;
    --only)
      name=${2:?--only takes the name of a stage}
      name=${name//-/_}
      if [ -z "${set_of[$name]:-}" ]; then
        echo "error: there is no stage '$name'; choose one of: ${stages[*]}" >&2
        exit 2
      fi
      chosen+=("$name")
      shift
      ;;
    --list)
      for name in "${stages[@]}"; do
        if [ "${set_of[$name]}" = usual ]; then echo "$name"; else echo "$name (--${set_of[$name]})"; fi
      done
      exit 0
      ;;
    *)
      sed -n '2,14s/^# \{0,1\}//p' "$0" >&2
      exit 2
      ;;
  esac
  shift
done
if [ "${#chosen[@]}" -eq 0 ]; then mapfile -t chosen < <(stages_in "${sets[@]}"); fi

install_library_packages clang=clang++ mold=mold python3=python3 procps=pgrep \
  libzstd-dev=/usr/include/zstd.h,/usr/local/include/zstd.h
for name in "${chosen[@]}"; do
  case "${set_of[$name]}" in
    usual) ;;
    quick) install_missing nlohmann-json3-dev=nlohmann/json.hpp ;;
    *)
      # The scripts in tests/net cannot install packages: under `timeout` sudo cannot ask for a password.
      install_build_packages libspdlog-dev=spdlog/spdlog.h prometheus-cpp-dev=prometheus/exposer.h curl=curl \
        xz-utils=xz shellcheck=shellcheck clang-format=clang-format-14,clang-format zsh=zsh fish=fish \
        prometheus=promtool iproute2=ip nftables=nft e2fsprogs=mkfs.ext4
      ;;
  esac
done

# The projects that the stages configure use the cache too. With relative paths all checkouts share it.
export CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1

run_stages "$resume" "${chosen[@]}"
finish
