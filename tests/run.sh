#!/usr/bin/env bash
# Tests confman. It installs missing packages on Debian 12, builds in build/, and leaves the sources alone.
#
#   tests/run.sh               each feature of the README, with real processes, a failover and simulated seeds
#   tests/run.sh --ci          adds all other suites, linters, compatibility, and ASan on the features
#   tests/run.sh --deep        adds all suites under sanitizers, mixed releases, and other long checks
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

refuse() {
  echo "error: $1" >&2
  exit 2
}

tiers=usual
only=()
resume=false
list=false
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) tiers=quick ;;
    --ci) tiers='usual|ci' ;;
    --deep) tiers='usual|ci|deep' ;;
    --all) tiers='usual|ci|deep|all' ;;
    --resume) resume=true ;;
    --list) list=true ;;
    --only)
      [ $# -gt 1 ] || refuse "--only takes the name of a stage; --list names the stages"
      only+=("${2//-/_}")
      shift
      ;;
    --help | -h) exec sed -n '2,14s/^# \{0,1\}//p' tests/run.sh ;;
    *) refuse "there is no option '$1'; --help lists the options" ;;
  esac
  shift
done

stages=$(sed -nE 's/^stage\((\w+) +(\w+).*/\2 (\1)/p' tests/stages/CMakeLists.txt)
if $list; then exec echo "$stages"; fi
selection=(--label-regex "^($tiers)\$")
if [ "${#only[@]}" -gt 0 ]; then
  selection=(--tests-regex "^($(IFS='|' && echo "${only[*]}"))\$")
  for name in "${only[@]}"; do
    tiers+=$(grep -oP "^\Q$name\E \K.*" <<<"$stages") ||
      refuse "there is no stage '$name'; --list names the stages"
  done
fi

install_library_packages clang=clang++ mold=mold procps=pgrep \
  libzstd-dev=/usr/include/zstd.h,/usr/local/include/zstd.h
export WITH_DAEMON=OFF
case "$tiers" in
  *ci* | *deep* | *all*)
    WITH_DAEMON=ON
    install_build_packages libspdlog-dev=spdlog/spdlog.h prometheus-cpp-dev=prometheus/exposer.h curl=curl \
      xz-utils=xz shellcheck=shellcheck clang-format=clang-format-14,clang-format zsh=zsh fish=fish \
      prometheus=promtool iproute2=ip nftables=nft e2fsprogs=mkfs.ext4
    install_sanitizer_packages
    ;;
  *quick*) install_missing nlohmann-json3-dev=nlohmann/json.hpp ;;
esac

# A stage's result counts only for the sources and the seeds that it ran on.
checksum_of_sources() {
  {
    echo "${CONFMAN_SEEDS:-}"
    find . \( -name .git -o -name build -o -path './build-*' -o -name .cache -o -name __pycache__ \
      -o -name '*.swp' -o -name CMakeUserPresets.json \) -prune -o -type f -print0 |
      LC_ALL=C sort -z | xargs -0 sha256sum
  } | sha256sum | cut -c1-64
}

# Ctrl-C does not reach background jobs, nor the process group that `timeout` makes. Each process is paused
# first, so that it starts nothing new, and is then asked to end, so that it can clean up.
# shellcheck disable=SC2317  # A trap calls it.
end_descendants() {  # process id
  local child
  for child in $(pgrep -P "$1"); do
    kill -STOP "$child" 2>/dev/null || continue
    end_descendants "$child"
    kill -TERM "$child" 2>/dev/null || true
    kill -CONT "$child" 2>/dev/null || true
  done
}

# CTest is silent during a stage, so this shows the finished steps of a running build.
show_progress() {
  while sleep "${PROGRESS_SECONDS:-20}"; do
    find build/logs -name '*.log' -newermt '-20 seconds' -exec tail -qn 1 {} + |
      grep -ao '^\[[0-9/]*\] \w*' || true
  done
}

mkdir -p build/logs
# The sanitizers' packages can upgrade libc. Its headers keep their old modification times, so Ninja would
# reuse a precompiled header that clang refuses.
find build -name cmake_pch.hxx.pch ! -newermc /usr/include/stdio.h -delete 2>/dev/null || true
rm -rf build/stages  # CTest would otherwise reorder the stages by their earlier times.
cmake -S tests/stages -B build/stages -G Ninja >/dev/null
SOURCES_CHECKSUM=$(checksum_of_sources)
export SOURCES_CHECKSUM
mapfile -t chosen < <(ctest --test-dir build/stages -N "${selection[@]}" | sed -n 's/^ *Test *#[0-9]*: //p')
pending=-
for name in "${chosen[@]}"; do
  # CTest still runs a passed stage if a pending one needs it.
  if $resume && grep -qsx "$SOURCES_CHECKSUM" "build/logs/$name.passed"; then continue; fi
  pending+="|$name"
  rm -f "build/logs/$name".{passed,log}
done

trap 'end_descendants $$' EXIT
show_progress 2>/dev/null &
ctest --test-dir build/stages --tests-regex "^($pending)\$" --parallel 2 \
  --output-on-failure --no-label-summary --no-tests=ignore &
status=0
wait $! || status=1

# The total counts each stage, and the test cases that its log reports.
for name in "${chosen[@]}"; do
  if [ -e "build/logs/$name.passed" ]; then echo 1 passed; else echo 1 failed; fi
  grep -asE '^([0-9]+: )?(=+ )?[0-9]+ (passed|failed|skipped)' "build/logs/$name.log" || true
done | grep -oE '[0-9]+ (passed|failed|skipped)' |
  awk '{ n[$2] += $1 } END {
    skipped = n["skipped"] ? ", " n["skipped"] " skipped" : ""
    printf "%d passed, %d failed%s\n", n["passed"], n["failed"], skipped }'
exit "$status"
