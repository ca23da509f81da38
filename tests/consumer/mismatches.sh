#!/usr/bin/env bash
# A server that is built differently from the library runs, or its link fails with the cause.
#
#   tests/consumer/mismatches.sh PREFIX   PREFIX has an installation by g++, with the system's Asio.
set -euo pipefail
prefix=$(realpath "${1:?usage: tests/consumer/mismatches.sh PREFIX}")
cd "$(dirname "$0")/../.."
source tests/lib/conda.sh
source tests/lib/counted.sh
source tests/lib/outside.sh

logs=$PWD/build/logs/mismatches
server=tests/consumer/own_asio/main.cpp
PKG_CONFIG_PATH=$(dirname "$(find "$prefix" -name confman.pc)")
export PKG_CONFIG_PATH LD_LIBRARY_PATH=$PKG_CONFIG_PATH/.. CONFMAN_DEV=1 CONFMAN_LISTEN=127.0.0.1:0

build_with() { # package compiler argument...
  local -a flags
  read -ra flags <<<"$(pkg-config --cflags --libs "$1")"
  "${@:2}" -std=c++20 -Wl,--gc-sections -o "$work/server" "${flags[@]}"
}

runs() { build_with "$@" && timeout 120 "$work/server"; }

is_refused() { # cause package compiler argument...
  if build_with "${@:2}" 2>"$work/errors"; then return 1; fi
  grep -F "$1" "$work/errors"
}

runs_with_cmake() { # flags
  cmake -S "${server%/*}" -B "$work/cmake" -G Ninja -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_CXX_FLAGS="$1" &&
    cmake --build "$work/cmake" && timeout 120 "$work/cmake/server"
}

for version in 1.28 1.36; do
  conda_environment "asio-$version" --no-deps "asio=$version"
  own=-I$conda_root/asio-$version/include
  check "Asio $version runs with confman-isolated" runs confman-isolated g++ "$own" "$server"
  check "Asio $version is refused by confman-node" \
    is_refused link_confman_isolated confman-node g++ "$own" "$server"
done
check "CMake finds confman::isolated" runs_with_cmake "$own"
check "debug containers are refused" is_refused with_GLIBCXX_DEBUG confman-node g++ -D_GLIBCXX_DEBUG "$server"
echo 'int main() { return !confman::files::read_file("a.json"); }' >"$work/files.cpp"
check "debug containers are refused by confman-files" is_refused with_GLIBCXX_DEBUG confman-files \
  g++ -D_GLIBCXX_DEBUG -include confman/files/read_file.hpp "$work/files.cpp"
check "clang shares executors with g++" runs confman clang++ -DASIO_HAS_CO_AWAIT tests/promises/api/tokens.cpp
finish
