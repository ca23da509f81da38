#!/usr/bin/env bash
# Does a user's file compile in other surroundings than those of the build: standards, libraries, flags? A
# line for each; exit status 0 only if all do.
#
#   tests/surroundings.sh
#   ASIO=DIR FMT=DIR tests/surroundings.sh   ... also with newer versions; each DIR holds asio.hpp or fmt/
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/lib/counted.sh
work=$PWD/build/surroundings
mkdir -p "$work"
clang=$(command -v clang++-14 || command -v clang++)

report() {  # good what log
  if [ "$1" = yes ]; then
    echo "PASS  $2"
    passed=$((passed + 1))
  else
    echo "FAIL  $2"
    grep -m 3 'error' "$3" || tail -n 3 "$3"
    failed=$((failed + 1))
  fi
}

try() {  # what compiler [flags]
  local what=$1 log=$work/log good=no
  shift
  if "$@" -fsyntax-only -Wall -Wextra -Werror -isystem include -DASIO_STANDALONE \
    tests/consumer/surroundings.cpp >"$log" 2>&1; then good=yes; fi
  report "$good" "$what" "$log"
}

# The first error must say what to do, and nothing but the end of the compiler's work may follow.
refuse() {  # sentence compiler flags...
  local sentence=$1 log=$work/log good=no
  shift
  "$@" -fsyntax-only -isystem include -DASIO_STANDALONE tests/consumer/surroundings.cpp >"$log" 2>&1
  if [ "$(grep -c 'error:' "$log")" -eq 2 ] && grep -m 1 'error:' "$log" | grep -qFe "$sentence"; then
    good=yes
  fi
  report "$good" "$*: one sentence, $sentence" "$log"
}

compiled=(-DCONFMAN_COMPILED -DASIO_HAS_STD_ALIGNED_ALLOC=1)
refuse 'add -std=c++20' g++ -std=c++17
refuse 'add -std=c++20' "$clang" -std=c++17
refuse 'compile without -fno-rtti' g++ -std=c++20 -fno-rtti
refuse 'compile without -fno-exceptions' "$clang" -std=c++20 -fno-exceptions
try 'g++, C++23' g++ -std=c++23 "${compiled[@]}"
try 'g++, ASIO_NO_DEPRECATED' g++ -std=c++20 -DASIO_NO_DEPRECATED "${compiled[@]}"
try 'clang, libc++' "$clang" -std=c++20 -stdlib=libc++ "${compiled[@]}"
try 'clang, libc++, headers alone' "$clang" -std=c++20 -stdlib=libc++
if [ -n "${ASIO:-}" ]; then try "g++, the Asio of $ASIO, headers alone" g++ -std=c++20 -isystem "$ASIO"; fi
if [ -n "${FMT:-}" ]; then
  try "g++, the fmt of $FMT, headers alone" g++ -std=c++20 -DFMT_HEADER_ONLY -isystem "$FMT"
fi
finish
