# shellcheck shell=bash
# Configures, builds and tests the presets.

build=build
jobs=${JOBS:-$(nproc)}

configure() {  # preset [cmake options]
  local preset=$1
  shift
  cmake --preset "$preset" "$@"
}

build_targets() {  # preset target...
  local preset=$1
  shift
  cmake --build "build/$preset" --parallel "$jobs" --target "$@" -- -k 0  # show every error, not the first
}

# Stages that run side by side share this build, so they take turns. demo.sh knows the lock, too.
build_release() {  # target...
  mkdir -p build/release
  (
    flock 9
    configure release
    build_targets release "$@"
  ) 9>build/release/demo.lock
}

# Timed tests mostly wait, so more of them run at once than there are processors. CTest builds nothing here,
# because another stage may be building in the same folder.
run_ctest() {  # folder selection...
  ctest --test-dir "$build/$1" "${@:2}" --parallel $(($(nproc) + 2)) --fixture-exclude-setup '^build_' \
    --no-tests=error --verbose
}

run_pytest() {  # preset path [options]
  timeout --kill-after=20 3600 tests/net/run.sh -v "--build=$build/$1" "tests/net/system/$2" "${@:3}"
}
