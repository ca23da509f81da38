#!/usr/bin/env bash
# stage.sh NAME KIND: runs the function stage_NAME for CTest. Its output also goes to build/logs/NAME.log.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/lib/packages.sh
source tests/lib/builds.sh
source tests/stages/features.sh
source tests/stages/suites.sh
source tests/stages/ci.sh
source tests/stages/deep.sh
source tests/stages/all.sh

# The projects that the stages configure use the cache too. With relative paths all checkouts share it.
export CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
# With huge pages and larger caches in glibc's allocator, clang takes about a tenth less time. Tests that use
# real time keep the default allocator, as users' processes do.
export COMPUTE_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432:glibc.malloc.tcache_count=4096
if [ "$2" = compute ]; then
  renice -n 19 -p $$ >/dev/null
  export GLIBC_TUNABLES=$COMPUTE_TUNABLES
fi

stem=$build/logs/$1
show_failure() {
  echo "The first errors and the end of $stem.log:"
  grep -aE -m 20 'error:|ERROR:|WARNING: Thread|\bFAIL|undefined reference|multiple definition' "$stem.log" |
    cut -c1-400 || true
  tail -n 25 "$stem.log"
}

mkdir -p "$build/logs"
rm -f "$stem.passed"
# The stage is not a condition, because that would disable `set -e` in it.
trap '[ -e "$stem.passed" ] || show_failure' EXIT
TIMEFORMAT="$1 took %0R s, and used %0U s (user) and %0S s (system) of CPU time"
{ time ("stage_$1"); } >"$stem.log" 2>&1 </dev/null
echo "${SOURCES_CHECKSUM:-}" >"$stem.passed"
