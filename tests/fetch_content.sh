#!/usr/bin/env bash
# Builds the README's program and the C example outside the checkout, with the install guide's CMake files and
# a local git URL, and runs each as three processes with a secret. The library comes from HEAD, without
# uncommitted changes.
#
#   tests/fetch_content.sh BUILD   BUILD has the command line, as build/test does.
#
# JOBS sets the number of compiler processes, and CXX the compiler.
set -euo pipefail
confman=$(cd "${1:?usage: tests/fetch_content.sh BUILD, such as build/test}" && pwd)/tools/confman/confman
cd "$(dirname "$0")/.."
source tests/lib/counted.sh
source tests/lib/outside.sh
source tests/lib/packages.sh

install_missing git=git clang=clang++ libssl-dev=openssl/ssl.h
logs=$PWD/build/fetch_content/logs
export CXX=${CXX:-clang++} # clang takes less than half as long as g++.

# The repository has the branch `main` and the tag `tested`.
make_repository() {
  git init --bare --initial-branch=main "$work/confman.git"
  git -C "$work/confman.git" fetch --depth=1 "file://$PWD" HEAD:refs/heads/main HEAD:refs/tags/tested
}

# Writes the guide's CMakeLists.txt of the project with that name, and the sources.
write_project() { # name folder git_tag
  copy_programs "$2"
  sed -n "/^<!-- project: $1 -->\$/,/^\`\`\`\$/p" docs/start/install.md |
    sed -e '1,2d;$d' -e "s|https://example.com/confman.git|file://$work/confman.git|" \
      -e "s|GIT_TAG main|GIT_TAG $3|" >"$2/CMakeLists.txt"
  grep -F "GIT_REPOSITORY file://" "$2/CMakeLists.txt"
  grep -F "GIT_TAG $3" "$2/CMakeLists.txt"
}

configure_from_branch() {
  write_project billing "$work/alone" main
  cmake -S "$work/alone" -B "$work/alone/build" -G Ninja
}

# The C++ project is a subdirectory of the C project, so that the library is compiled only once. It has no
# build type, and so no optimisation.
build_from_tag() {
  write_project follow "$work/user" tested
  write_project billing "$work/user/billing" tested
  echo 'add_subdirectory(billing)' >>"$work/user/CMakeLists.txt"
  cmake -S "$work/user" -B "$work/build" -G Ninja
  cmake --build "$work/build" --parallel "${JOBS:-$(nproc)}"
}

three_processes() { # program
  TEST_CONFMAN=$confman TEST_BILLING=$1 \
    tests/net/run.sh tests/net/system/test_readme_program.py::test_failover
}

require "the command line" "$confman" --version
require "a local repository" make_repository
check "the C++ project configures from a branch" configure_from_branch
require "both projects build from a tag" build_from_tag
check "the README's program as three processes" three_processes "$work/build/billing/billing"
check "the C example as three processes" three_processes "$work/build/follow"
finish
