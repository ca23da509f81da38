#!/usr/bin/env bash
# check.sh CHECKOUT: do programs written against an older confman still compile and run with the library of that checkout,
# and does what older versions have stored still open whole? One line a check; exit status 0 only if all passed.
set -u
. "$(dirname "$0")/common.sh"
[ $# -eq 1 ] && [ -d "$1" ] || die "usage: $0 CHECKOUT"
checkout=$(cd "$1" && pwd)
# libzstd-dev for compressed snapshots, rapidjson-dev for histories in files and, with the two behind it, for confman::files,
# nlohmann-json3-dev for settings of its types, libgflags-dev and libabsl-dev for flags, the others for this script.
need_packages "$checkout" g++ cmake ninja-build libasio-dev libfmt-dev libcereal-dev libzstd-dev rapidjson-dev \
  libtomlplusplus-dev libyaml-dev nlohmann-json3-dev pkg-config xz-utils libssl-dev openssl libcli11-dev \
  libgflags-dev libabsl-dev
make_work
launcher=$(command -v ccache) || launcher=

# Runs a command aside; says what it said if it fails.
quietly() {
  local log=$1
  shift
  "$@" > "$log" 2>&1 && return
  tail -n 30 "$log" >&2
  return 1
}

# --- the library, as README builds it ---

copy_checkout "$checkout" "$work/src"
prefix=$work/prefix
library() (cd "$work/src" && cmake --preset library -DCONFMAN_FILES=ON -DCONFMAN_TLS=ON -DCONFMAN_CLI=ON &&
  cmake --build --preset library && rm -rf "$prefix" &&
  cmake --install build/library --prefix "$prefix")
if [ -n "${PROMISES_PREFIX:-}" ]; then
  prefix=$PROMISES_PREFIX  # it is built and installed already
else
  quietly "$work/library.log" library || { fail 'the library builds and installs'; finish; exit 1; }
  pass 'the library builds and installs'
fi

# --- how README's users build with it: configured only, the compiling comes below ---

consumer() {
  local name=$1 lines=$2
  mkdir -p "$work/consumer/$name" && rm -rf "$work/consumer/$name/build" && : > "$work/consumer/$name/main.cpp"
  printf 'cmake_minimum_required(VERSION 3.25)\nproject(your_server CXX)\n%s\nadd_executable(your_server main.cpp)\n' "$lines" \
    > "$work/consumer/$name/CMakeLists.txt"
  if cmake -S "$work/consumer/$name" -B "$work/consumer/$name/build" -DCMAKE_PREFIX_PATH="$prefix" > "$work/$name.log" 2>&1; then
    pass "CMake: $name"
  else
    fail "CMake: $name: $(grep -A3 '^CMake Error' "$work/$name.log" | sed 1d | tr -s ' \n' ' ' | cut -c1-200)"
  fi
}
targets='foreach(t IN ITEMS confman::confman confman::header_only %s)
  if(NOT TARGET ${t})
    message(FATAL_ERROR "there is no target ${t}")
  endif()
endforeach()'
consumer find_package "find_package(confman 0.1 REQUIRED)
$(printf "$targets" 'confman::sim confman::check')"
consumer add_subdirectory "set(CONFMAN_SIM ON)
add_subdirectory($work/src confman)
$(printf "$targets" confman::sim)"
consumer FetchContent "include(FetchContent)
FetchContent_Declare(confman SOURCE_DIR $work/src)
FetchContent_MakeAvailable(confman)
$(printf "$targets" '')"
consumer find_package_files "find_package(confman 0.2 REQUIRED)
$(printf "$targets" confman::files)"
consumer add_subdirectory_files "set(CONFMAN_FILES ON)
add_subdirectory($work/src confman)
$(printf "$targets" confman::files)"

printf '#include <confman/options.hpp>\nint main() { return confman::validate({}) ? 0 : 1; }\n' > "$work/small.cpp"
pkg_config() {
  local flags
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name confman.pc)") pkg-config --cflags --libs confman) &&
    g++ -std=c++20 -o "$work/small" "$work/small.cpp" $flags && "$work/small"
}
if quietly "$work/pkg-config.log" pkg_config; then pass pkg-config; else fail pkg-config; fi

# --- programs ---

export TMPDIR=$work/tmp
rm -rf "$TMPDIR" "$work/results" && mkdir -p "$TMPDIR" "$work/results"
quietly "$work/programs.log" cmake -G Ninja -S "$kit" -B "$work/programs" -DCMAKE_PREFIX_PATH="$prefix" \
  -DPROMISES_PCH="${PROMISES_PCH:-OFF}" -DPROMISES_OMIT="${PROMISES_OMIT:-}" \
  -DCMAKE_CXX_COMPILER_LAUNCHER="$launcher" || { fail "the kit's programs can't be configured"; finish; exit 1; }
rm -f "$work"/programs/ran.*
GLIBC_TUNABLES=${COMPUTE_TUNABLES:-} cmake --build "$work/programs" -- -k 0 > "$work/programs.log" 2>&1

# Prints one line, also for the count in the end.
run() {
  local kind=$1 name=$2 result=$work/results/$1-$2 begin=$SECONDS line
  shift 2
  if timeout -k 5 300 "$@" > "$result.log" 2>&1; then
    line="PASS  $kind $name ($((SECONDS - begin)) s)$(tail -n 1 "$result.log" | sed -n 's/^[0-9]* keys,/: &/p')"
  else
    local status=$?
    line=$(grep -a '^wrong: ' "$result.log" | tail -n 1 | cut -c1-300)
    line="FAIL  $kind $name: ${line:-ended with status $status, last line: $(tail -n 1 "$result.log" | cut -c1-200)}"
  fi
  printf '%s\n' "$line" | tee "$result.line"
}
program() {
  local file=${1%.*} name warnings
  name=${file//\//-}
  if [ ! -x "$work/programs/$name" ]; then
    printf 'FAIL  api %s: does not compile: %s\n' "$name" \
      "$(grep -aE "api/$1.* error: |/$1.*undefined reference" "$work/programs.log" | head -n 1 | sed "s|$kit/||" | cut -c1-220)" |
      tee "$work/results/api-$name.line"
    return
  fi
  run api "$name" "$work/programs/$name"
  warnings=$(grep -acE "api/$1.* warning: " "$work/programs.log")
  [ "$warnings" -eq 0 ] || printf '      %s\n' "$warnings new warnings: $(grep -aE "api/$1.* warning: " "$work/programs.log" | head -n 1 | sed "s|$kit/||" | cut -c1-200)"
}
# A set is opened where it is unpacked: it is changed by that.
data() {
  local set=$1 name at
  name=$(basename "$(dirname "$set")")/$(basename "$set")
  at=$work/data/$name
  rm -rf "$at" && mkdir -p "$at" && tar -C "$at" -xJf "$set/disk.tar.xz" && cp "$set/expected.json" "$at" ||
    { printf 'FAIL  data %s: it cannot be unpacked\n' "$name" | tee "$work/results/data-${name/\//-}.line"; return; }
  run data "${name/\//-}" "$work/programs/open_data" "$at"
  rm -rf "$at"
}
one() {
  case $1 in
    *.cpp | *.c) program "${1#"$kit/api/"}" ;;
    *.txt) run wire "$(basename "$1" .txt)" "$work/programs/compare_wire" "$1" ;;
    *) data "$1" ;;
  esac
}
export -f run program data one
export work kit

mapfile -t all < <(printf '%s\n' "$kit"/api/*.cpp "$kit"/api/*/*.cpp "$kit"/api/*/*.c "$kit"/wire/*.txt "$kit"/data/*/*/ |
  grep -vxF "$kit/api/${PROMISES_OMIT:-}")
printf '%s\n' "${all[@]}" | sed 's|/$||' | xargs -P "${PROMISES_JOBS:-4}" -I{} bash -c 'one "$1"' one {}

passed=$((passed + $(cat "$work"/results/*.line | grep -c ^PASS)))
failed=$((failed + ${#all[@]} - $(cat "$work"/results/*.line | grep -c ^PASS)))
finish
