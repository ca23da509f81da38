#!/usr/bin/env bash
# The optional parts as a user meets them: by CMake and by pkg-config where they are there, and with a message
# that names the remedy where they aren't.
#
#   tests/consumer/parts.sh PREFIX   of a confman that is installed with confman::tls and confman::files
set -euo pipefail
prefix=$(cd "${1:?usage: tests/consumer/parts.sh PREFIX}" && pwd)
cd "$(dirname "$0")/../.."
top=$PWD
programs=$top/packaging/conan/test_package
work=$top/build/consumer/parts
rm -rf "$work"
mkdir -p "$work"

fail() {
  cat "$work/log"
  echo "error: $1"
  exit 1
}
passes() { "$@" >"$work/log" 2>&1 || fail "it should work: $*"; }
refused() {  # text command...
  if "${@:2}" >"$work/log" 2>&1; then fail "it should fail: ${*:2}"; fi
  [[ $(tr -s ' \n' ' ' <"$work/log") == *"$1"* ]] || fail "it should say: $1"
}
# The build directory stays, so that CMake looks at the compiler once.
configure() {  # prefix lines [cmake options]
  printf 'cmake_minimum_required(VERSION 3.25)\nproject(user CXX)\n%s\n' "$2" >"$work/CMakeLists.txt"
  cmake -S "$work" -B "$work/build" -G Ninja -U 'confman_DIR' -U 'CONFMAN_*' -U 'CMAKE_DISABLE_*' \
    -DCMAKE_PREFIX_PATH="$1" "${@:3}"
}
program() {  # part
  echo "add_executable($1 \"$programs/$1.cpp\")"
  echo "target_link_libraries($1 PRIVATE confman::$1)"
}
pkg_config() { PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name confman.pc)") pkg-config "$@"; }
link_with() {  # part package
  local flags
  read -ra flags <<<"$(pkg_config --libs "$2")"
  g++ "$work/build/CMakeFiles/$1.dir/$programs/$1.cpp.o" -o "$work/$1" "${flags[@]}"
}

# --- the parts are there ---

passes configure "$prefix" "find_package(confman REQUIRED COMPONENTS tls files node sim check header_only)
find_package(confman REQUIRED)
$(program tls)
$(program files)
add_executable(adopt \"$top/examples/adopt.cpp\")
target_link_libraries(adopt PRIVATE confman::node)" -DCMAKE_OBJECT_PATH_MAX=4096
passes cmake --build "$work/build"
for part in tls files; do
  passes "$work/build/$part"
  passes link_with $part confman-$part
  passes "$work/$part"
  [[ $(pkg_config --cflags confman-$part) == *-DCONFMAN_COMPILED* ]] || fail "confman-$part lacks the flags"
done
read -ra flags <<<"$(pkg_config --libs confman-node)"
passes g++ "$(find "$work/build" -name adopt.cpp.o)" -o "$work/adopt" "${flags[@]}"
refused CONFMAN_DEV=1 env -i "$work/adopt"
refused link_confman_tls link_with tls confman
refused 'the components are tls, files' configure "$prefix" 'find_package(confman REQUIRED COMPONENTS ssl)'
refused 'that is a program' configure "$prefix" 'find_package(confman REQUIRED COMPONENTS cli)'

no_openssl=-DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON
passes configure "$prefix" "find_package(confman REQUIRED)
$(program files)" $no_openssl
refused libssl-dev configure "$prefix" 'find_package(confman REQUIRED COMPONENTS tls)' $no_openssl
refused libssl-dev configure "$prefix" 'find_package(confman REQUIRED COMPONENTS node)' $no_openssl

# --- a confman without them is installed in the same place ---

bare=$work/bare
cp -r "$prefix" "$bare"
libraries=$(dirname "$(find "$bare" -name 'libconfman.*' -print -quit)")
passes cmake --preset library -B "$work/library" -DCONFMAN_C=OFF \
  -DCMAKE_INSTALL_LIBDIR="${libraries#"$bare"/}"
touch "$work"/library/libconfman{,_node}.a  # nothing below links them
passes cmake --install "$work/library" --prefix "$bare"
[ -z "$(find "$bare" -name 'confman-*.pc' ! -name confman-node.pc)" ] ||
  fail "pkg-config still finds the parts of the version before"

for part in tls files; do
  option=CONFMAN_${part^^}
  refused "-D$option=ON" g++ -std=c++20 -fsyntax-only -I"$bare/include" "$programs/$part.cpp"
  refused "-D$option=ON" configure "$bare" "find_package(confman REQUIRED COMPONENTS $part)"
  refused "-D$option=ON" configure "$bare" "find_package(confman REQUIRED)
$(program $part)"
  refused "set($option ON)" configure "" "add_subdirectory(\"$top\" confman)
$(program $part)"
done
passes configure "$bare" 'find_package(confman REQUIRED COMPONENTS node OPTIONAL_COMPONENTS tls)
if(confman_tls_FOUND OR TARGET confman::tls)
  message(FATAL_ERROR "a part is found that is not there")
endif()'
if grep -q Warning "$work/log"; then fail "a project that links no missing part is warned"; fi

# --- with the user's own build; package managers switch CONFMAN_RAPIDJSON off ---

passes configure "" "set(CONFMAN_TLS ON)
set(CONFMAN_FILES ON)
set(CONFMAN_CLI ON)
include(FetchContent)
FetchContent_Declare(confman SOURCE_DIR \"$top\")
FetchContent_MakeAvailable(confman)
$(program tls)
$(program files)" -DCONFMAN_RAPIDJSON=OFF
echo "the optional parts: ok"
