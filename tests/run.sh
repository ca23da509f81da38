#!/usr/bin/env bash
# Tests confman. It installs missing packages on Debian 12, builds in build/, and leaves the sources alone.
#
#   tests/run.sh               every feature: suites, simulation, real processes, command line and demos
#   tests/run.sh --ci          adds what CI checks: sanitizers, linters and compatibility with the releases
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
source tests/stages/usual.sh
source tests/stages/ci.sh
source tests/stages/all.sh

#     set    name               kind     needs
stage usual  build_programs     compute
stage usual  tidy               timed
stage usual  shell              timed
stage usual  processes          timed    build_programs
stage usual  build_suites       compute  build_programs
stage usual  network            timed    build_suites
stage usual  suites             compute  build_suites
stage usual  sim                compute  build_suites
stage usual  exhaustive         compute  build_suites
stage usual  scripts            compute  build_suites

stage ci     python             timed
stage ci     reference          timed
stage ci     install            timed    build_suites
stage ci     build_tsan         compute
stage ci     tsan               timed    build_tsan
stage ci     build_asan         compute
stage ci     asan_network       timed    build_asan
stage ci     asan               compute  build_asan
stage ci     promises           timed    install
stage ci     surface            timed    install
stage ci     find_package       timed    install
stage ci     pkg_config         timed    install
stage ci     build_releases     compute
stage ci     releases           timed    install build_releases
stage ci     gcc                compute
stage ci     clang_tidy         compute

stage all    guides             timed    install
stage all    browser            timed    build_programs
stage all    windows            compute
stage all    build_release      compute
stage all    release_processes  timed    build_release
stage all    release_network    timed    build_release
stage all    release_promises   timed    build_release
stage all    release_suites     compute  build_release
stage all    more_seeds         compute  build_release
stage all    headers            compute
stage all    benchmarks         compute
stage all    benchmarks_smoke   timed    benchmarks
stage all    header_only        compute  install
stage all    subdirectory       compute
stage all    surroundings       compute
stage all    deb                compute  build_release
stage all    fetch_content      compute  build_programs
stage all    deep_tidy          compute
stage all    fuzz               compute
stage all    mutants            alone
stage all    demo               alone
stage all    large_fleet        alone    build_release
stage all    newest             alone
stage all    conan              alone
stage all    vcpkg              alone
stage all    platforms          alone

stage quick  quick              compute

sets=(usual)
chosen=()
resume=false
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) sets=(quick) ;;
    --ci) sets=(usual ci) ;;
    --all) sets=(usual ci all) ;;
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
      sed -n '2,13s/^# \{0,1\}//p' "$0" >&2
      exit 2
      ;;
  esac
  shift
done
if [ "${#chosen[@]}" -eq 0 ]; then mapfile -t chosen < <(stages_in "${sets[@]}"); fi

packages=(clang=clang++ mold=mold python3=python3 procps=pgrep libspdlog-dev=spdlog/spdlog.h
  prometheus-cpp-dev=prometheus/exposer.h "libzstd-dev=/usr/include/zstd.h,/usr/local/include/zstd.h")
# The scripts in tests/net cannot install their packages here: under `timeout` sudo cannot ask for a password.
if [ "${chosen[*]}" != quick ]; then
  packages+=(curl=curl xz-utils=xz shellcheck=shellcheck "clang-format=clang-format-14,clang-format" zsh=zsh
    fish=fish prometheus=promtool iproute2=ip nftables=nft e2fsprogs=mkfs.ext4)
fi
install_build_packages "${packages[@]}"

# The projects that the stages configure use the cache too. With relative paths all checkouts share it.
export CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1

run_stages "$resume" "${chosen[@]}"
finish
