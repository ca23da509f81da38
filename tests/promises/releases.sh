#!/usr/bin/env bash
# Runs the processes of each release together with those of today's build.
#
#   releases.sh build WORK [VERSION...]                 builds the releases from git history
#   releases.sh run WORK PREFIX CONFMAND [VERSION...]   runs them against today's installation and confmand
#
# The releases are those with a file data/VERSION/commit. WORK/VERSION keeps each build, and WORK/newest links
# to the latest release. `run` builds what is missing, and waits for a `build` that is still running.
# Without a VERSION, all releases are used. The VERSION `newest` stands for the latest one.
# PREFIX needs the library, confman::tls and bin/confman. CMake reads CXX, CXXFLAGS, LDFLAGS and
# CMAKE_CXX_COMPILER_LAUNCHER. JOBS limits the number of compiler processes.
set -u
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${kit:?}"
usage() { die "$(sed -n '2,11s/^# \{0,1\}//p' "$0")"; }

jobs=${JOBS:-$(nproc)}
cheaply=(-G Ninja --no-warn-unused-cli -DCMAKE_BUILD_TYPE=Debug '-DCMAKE_CXX_FLAGS_DEBUG=-O0 -g0 -w')

# Release 0.1.0 has no clients, readers, partitions or command line, so only confmand and a custom transport
# are tested with it.
has_clients() { [ "$1" != 0.1.0 ]; }

logged() {  # log command...
  "${@:2}" >> "$1" 2>&1 && return
  tail -n 30 "$1" >&2
  echo "error: '${*:2:3} ...' failed; the whole output is in $1" >&2
  return 1
}

build_release() {  # version
  local at=$work/$1 commit targets=(confmand) options=(-DCMAKE_UNITY_BUILD=ON)
  commit=$(cat "$kit/data/$1/commit") || return
  if [[ -d $at/prefix && $(cat "$at/built" 2> /dev/null) == "$commit" ]]; then return 0; fi
  if ! git -C "$kit" cat-file -e "$commit^{commit}"; then
    echo "error: release $1 cannot be built, because this copy of the repository lacks commit $commit." \
      "Run 'git fetch --unshallow' in a shallow clone; otherwise use a full 'git clone'." >&2
    return 1
  fi
  if has_clients "$1"; then
    targets+=(confman_cli)
    options=(-DCONFMAN_LIBRARY_BATCHES=ON -DCONFMAN_FILES=ON -DCONFMAN_TLS=ON -DCONFMAN_CLI=ON)
  fi
  echo "building release $1 in $at"
  rm -rf "$at" && mkdir -p "$at/src" &&
    logged "$at/log" git -C "$kit/../.." archive -o "$at/src.tar" "$commit" -- ':!tests' ':!benchmarks' &&
    tar -xf "$at/src.tar" -C "$at/src" &&
    logged "$at/log" cmake -S "$at/src" -B "$at/build" "${cheaply[@]}" "${options[@]}" \
      -DCONFMAN_BUILD_TESTS=OFF -DCONFMAN_BUILD_BENCHMARKS=OFF -DCONFMAN_SIM=OFF -DCONFMAN_CHECK=OFF \
      -DCONFMAN_C=OFF -DCONFMAN_WARNINGS_AS_ERRORS=OFF -DCMAKE_EXE_LINKER_FLAGS_DEBUG=-s &&
    logged "$at/log" cmake --build "$at/build" --parallel "$jobs" --target "${targets[@]}" &&
    logged "$at/log" cmake --install "$at/build" --prefix "$at/prefix" &&
    cp -L "$at/build/examples/cluster/confmand" "$at/confmand" &&
    rm -rf "$at/src.tar" "$at/src" "$at/build" &&
    echo "$commit" > "$at/built"
}

build_peer() {  # folder prefix
  mkdir -p "$1" && : > "$1/peer.log" &&
    logged "$1/peer.log" cmake -S "$kit/mixed" -B "$1/peer" "${cheaply[@]}" -Uconfman_DIR \
      -DCONFMAN_PREFIX="$2" &&
    logged "$1/peer.log" cmake --build "$1/peer"
}

build_all() {
  local version
  for version in "${versions[@]}"; do
    build_release "$version" || return
    build_peer "$work/$version" "$work/$version/prefix" || return
  done
  ln -sfn "${released[-1]}" "$work/newest"
  [[ $work/client -nt $kit/tools/client.cpp && $work/client -nt $kit/api/job.hpp ]] ||
    "${CXX:-c++}" -std=c++20 -pthread -o "$work/client" "$kit/tools/client.cpp"
}

# Prints the checks of a finished script, and adds them to the totals.
count() {  # label log status
  local line
  while IFS= read -r line; do
    case $line in
      'PASS  '*) pass "$1: ${line#PASS  }" ;;
      'FAIL  '*) fail "$1: ${line#FAIL  }" ;;
      *' passed, '*' failed') ;;
      *) printf '      %s\n' "$line" ;;
    esac
  done < "$2"
  [ "$3" -eq 0 ] || grep -q '^FAIL  ' "$2" || fail "$1: the script exited with status $3"
}

# rolling.sh limits an outage to five election timeouts, and its requests wait while a member starts. An
# unoptimised member takes seconds for that on a busy machine, so the timeout is longer than usual.
roll_confmand() {  # version confmand
  local at=$work/$1/rolling
  PROMISES_WORK=$at PROMISES_CLIENT=$work/client PROMISES_ELECTION_MS=3000 \
    timeout -k 5 600 "$kit/rolling.sh" "$work/$1/confmand" "$2" > "$at.log" 2>&1 && rm -rf "$at"
}

# The upgrades of confmand run beside today's compilation, but not beside the scenarios' many processes.
run_all() {  # prefix confmand
  local version only compiled=yes
  local -A rolling
  for version in "${versions[@]}"; do
    roll_confmand "$version" "$2" &
    rolling[$version]=$!
  done
  # Concurrent runs for different releases share today's programs.
  (flock 9 && build_peer "$work/today" "$1" 9>&-) 9> "$work/today.lock" || compiled=
  for version in "${versions[@]}"; do
    wait "${rolling[$version]}"
    count "confmand $version" "$work/$version/rolling.log" $?
  done
  [ -n "$compiled" ] || { fail "the programs in mixed/ compile against $1"; return; }
  for version in "${versions[@]}"; do
    if has_clients "$version"; then only=(); else only=(custom_transport); fi
    timeout -k 5 900 python3 -B "$kit/mixed/main.py" "${only[@]}" --new "$1" "$work/today/peer/peer" \
      --old "$work/$version/prefix" "$work/$version/peer/peer" \
      --confmand "$work/$version/confmand" "$2" > "$work/$version/mixed.log" 2>&1
    count "$version" "$work/$version/mixed.log" $?
  done
}

case ${1:-} in
  build) [ $# -ge 2 ] || usage; versions=("${@:3}") ;;
  run) if [ ! -d "${3:-}" ] || [ ! -x "${4:-}" ]; then usage; fi; versions=("${@:5}") ;;
  *) usage ;;
esac
mapfile -t released < <(cd "$kit/data" && dirname -- */commit | sort -V)
[ ${#versions[@]} -gt 0 ] || versions=("${released[@]}")
versions=("${versions[@]/#newest/${released[-1]}}")
for version in "${versions[@]}"; do
  [ -f "$kit/data/$version/commit" ] || die "error: '$version' is no release; choose from: ${released[*]} newest"
done
mkdir -p "$2" && work=$(realpath "$2") || exit 2

if (flock 9 && build_all 9>&-) 9> "$work/lock"; then
  pass "the releases are built: ${versions[*]}"
  if [ "$1" = run ]; then run_all "$(realpath "$3")" "$(realpath "$4")"; fi
else
  fail "the releases are built: ${versions[*]}"
fi
finish
