#!/usr/bin/env bash
# build.sh SOURCE PACKAGE: builds one of these programs against the installation.
set -euo pipefail
if [[ $1 == *.c ]]; then compiler="${CC:-cc} -std=c99"; else compiler="${CXX:-c++} -std=c++20"; fi
flags=$(pkg-config --cflags --libs --static "$2")
# shellcheck disable=SC2086  # Both variables hold several words.
$compiler -w -o "${1%.*}" "$1" $flags -Wl,-rpath,"$(pkg-config --variable=libdir "$2")"
