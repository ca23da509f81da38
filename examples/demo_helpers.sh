# shellcheck shell=bash
# What the demos share: building, a directory to work in, waiting, and leaving nothing behind. A demo sets
# `keep` to yes or no, goes to the top of the repository, and sources this file.

# shellcheck source=tests/lib/packages.sh
source tests/lib/packages.sh

work=
step="preparing"
pids=()     # by node id; the log of each is $work/nodeID.log
helpers=()  # other processes in the background

# What is started so dies with the demo, even if that is killed.
# shellcheck disable=SC2034  # the demos use it
tied=(setpriv --pdeathsig TERM)

say() {
  step=$*
  printf '\n== %s\n' "$*"
}

# --- leaving nothing behind ---

end_process() {  # pid: asks, then insists
  local pid=$1 i
  kill "$pid" 2>/dev/null || return 0
  for ((i = 0; i < 50; ++i)); do
    if ! kill -0 "$pid" 2>/dev/null; then break; fi
    sleep 0.1
  done
  kill -9 "$pid" 2>/dev/null || true
  wait "$pid" 2>/dev/null || true
}

clean_up() {
  local status=$? pid log
  trap - EXIT INT TERM HUP
  set +e
  if [ "$status" -ne 0 ]; then
    printf '\nFAILED while: %s\n' "$step" >&2
    for log in "${work:-/nonexistent}"/node*.log; do
      if [ -f "$log" ]; then
        echo "--- the end of $(basename "$log"):" >&2
        tail -n 8 "$log" >&2
      fi
    done
  elif [ "${keep:-no}" = yes ]; then
    return
  fi
  for pid in "${helpers[@]}"; do
    kill -9 "$pid" 2>/dev/null
    wait "$pid" 2>/dev/null
  done
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null; done
  for pid in "${pids[@]}"; do end_process "$pid"; done
  wait 2>/dev/null
  if [ -n "$work" ]; then rm -rf "$work"; fi
  exit "$status"
}
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
trap 'exit 129' HUP

# --- building ---

# Builds in BUILD_DIR; else in build/release, if that has PROGRAM; else in DIRECTORY. Sets `built` to the one
# that it took. The options count only for a new directory. With NO_BUILD=1 it takes the programs as they are.
build() {  # DIRECTORY PROGRAM 'TARGET...' [CMAKE_OPTION...]
  local targets options=() log
  read -ra targets <<<"$3"
  built=${BUILD_DIR:-}
  if [ -z "$built" ]; then
    built=$1
    if [ -x "build/release/$2" ]; then built=build/release; fi
  fi
  mkdir -p "$built"
  built=$(cd "$built" && pwd)
  if [ -n "${NO_BUILD:-}" ]; then return; fi
  log=$built/demo.log
  exec 9>"$built/demo.lock"
  flock 9  # another demo may be building
  if [ ! -f "$built/CMakeCache.txt" ]; then
    echo "The first build takes a few minutes. It is not optimised, so an installed confman is much faster."
    options=(-G Ninja -DCMAKE_BUILD_TYPE=Debug "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -DNDEBUG" -DCONFMAN_CCACHE=ON
      -DCONFMAN_LIBRARY_BATCHES=ON
      -DCONFMAN_BUILD_TESTS=OFF -DCONFMAN_BUILD_BENCHMARKS=OFF -DCONFMAN_WARNINGS_AS_ERRORS=OFF "${@:4}")
  fi
  if ! { cmake -S . -B "$built" "${options[@]}" -DCONFMAN_FILES=ON -DCONFMAN_CLI=ON &&
    cmake --build "$built" --target "${targets[@]}"; } >"$log" 2>&1; then
    tail -n 30 "$log" >&2
    return 1
  fi
  exec 9>&-
}

# A directory on a disk: on a file system in memory durability would cost nothing and prove nothing.
make_work_directory() {
  local base
  for base in "${TMPDIR:-}" /var/tmp "$PWD/build" /tmp; do
    if [ -n "$base" ] && [ -d "$base" ] && [ -w "$base" ]; then
      case "$(stat -f -c %T "$base")" in
        tmpfs | ramfs) continue ;;
      esac
      if [ "$(df -Pk "$base" | awk 'NR == 2 { print $4 }')" -lt 1048576 ]; then continue; fi
      work=$(mktemp -d "$base/confman-demo.XXXXXX")
      return
    fi
  done
  echo "error: found no directory on a disk with 1 GiB to spare; name one in TMPDIR" >&2
  return 1
}

# --- asking and waiting ---

ask() { curl -sS --noproxy '*' --max-time "${patience:-10}" "$@"; }

wait_until() {  # COMMAND...: for 30 s at most
  local deadline=$((SECONDS + 30))
  until "$@"; do
    if [ "$SECONDS" -ge "$deadline" ]; then
      echo "error: waited in vain for: $*" >&2
      return 1
    fi
    sleep 0.05
  done
}

wait_for_line() { wait_until grep -qs "$@"; }  # pattern file...

row() { printf '  %-46s %s\n' "$1" "$2"; }
