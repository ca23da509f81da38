# shellcheck shell=bash disable=SC2154,SC2034  # it shares variables with builds.sh and suites.sh
# The stages that tests/run.sh --ci adds, apart from those in suites.sh.

# --- sanitizers ---

export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1 UBSAN_OPTIONS=print_stacktrace=1
export TSAN_OPTIONS="second_deadlock_stack=1 suppressions=$PWD/tests/lib/tsan.supp"

# The feature set has no long loops, so optimising the library would take longer than it saves.
build_sanitized_features() {  # preset
  configure "$1" -DCONFMAN_OPTIMISE_LOOPS=OFF
  build_targets "$1" confman_features
}

stage_build_asan_features() { build_sanitized_features asan; }
stage_asan_features() { run_features asan; }

# --- linters and documents ---

run_clang_tidy() {  # [option]
  install_missing clang-22=clang++-22 clang-tidy-22=clang-tidy-22 git=git \
    libgflags-dev=gflags/gflags.h libabsl-dev=absl/flags/flag.h
  tests/lint/self_test.py
  configure test -B "$build/lint" -DCONFMAN_PCH=OFF
  tests/lint/clang_tidy.py "$@" "$build/lint"
}

stage_clang_tidy_new() { run_clang_tidy --new; }

stage_python() {
  install_missing git=git
  tests/lint/python.py
}

# This builds the API reference and the site that includes it. A warning is an error.
stage_reference() { ./docs/site.sh; }

# --- exported files, read by other programs ---

stage_exports() {
  install_missing git=git php-cli=php default-jdk-headless=javac libgflags-dev=gflags/gflags.h \
    mariadb-client-core=my_print_defaults
  tests/lib/python.sh parsers -c 'import dotenv, ruamel.yaml, yaml'
  run_pytest test cli/test_exports.py
}

# --- the installed libraries, used by other programs ---

prefix=$PWD/$build/prefix

# The default linker takes seconds for each unoptimised program. The stage `find_package` keeps it.
link_quickly() { export LDFLAGS=-fuse-ld=mold; }

install_build() {  # preset
  # What is shipped must not have the format that only tests have (include/confman/api/core/format.hpp).
  if grep -aF "the next confman" "$build/$1/libconfman.a"; then
    echo "error: the library contains a test's format"
    return 1
  fi
  rm -rf "$prefix"
  cmake --install "$build/$1" --prefix "$prefix" >/dev/null
}

stage_install() {
  install_missing make=make  # some of the users' projects take CMake's default generator
  install_build test
}

configure_consumer() {  # folder [cmake options]
  cmake -S "tests/consumer/$1" -B "$build/consumer/$1" -G Ninja -DCMAKE_BUILD_TYPE=Debug \
    -DCMAKE_PREFIX_PATH="$prefix" "${@:2}"
}

build_consumer() {  # folder
  configure_consumer "$1"
  cmake --build "$build/consumer/$1" --parallel "$jobs"
  "$build/consumer/$1/consumer"
}

# A project that asks for 0.1 must find every later version.
check_later_versions() {
  local version later=$PWD/$build/later
  for version in 0.1.1 0.9.0 1.0.0; do
    rm -rf "$later"
    cp -r "$prefix" "$later"
    find "$later" -name confmanConfigVersion.cmake \
      -exec sed -i "s/^set(PACKAGE_VERSION .*/set(PACKAGE_VERSION $version)/" {} +
    configure_consumer later_version -DCMAKE_PREFIX_PATH="$later" -DEXPECTED="$version"
  done
}

# The C example runs, and says that it needs a cluster.
asks_for_options() {  # command...
  [[ $(env -i "$@" 2>&1) == *CONFMAN_DEV=1* ]]
}

stage_find_package() {
  build_consumer find_package
  "$build/consumer/find_package/judge"
  "$build/consumer/find_package/world"
  "$build/consumer/find_package/application" --seeds 20
  check_later_versions
  configure_consumer late_cxx
  configure_consumer c -DCMAKE_DISABLE_FIND_PACKAGE_fmt=ON --no-warn-unused-cli
  cmake --build "$build/consumer/c"
  asks_for_options "$build/consumer/c/follow"
  ./tests/consumer/parts.sh "$prefix"
}

stage_pkg_config() {
  local pc
  pc=$(dirname "$(find "$prefix" -name confman.pc)")
  local -a flags
  read -ra flags <<<"$(PKG_CONFIG_PATH=$pc pkg-config --cflags --libs confman)"
  mkdir -p "$build/consumer"
  # This build's objects are batches of sources, so only --gc-sections can separate the handlers.
  g++ -std=c++20 tests/consumer/main.cpp -o "$build/consumer/pkg_config" "${flags[@]}" -Wl,--gc-sections
  "$build/consumer/pkg_config"
  if nm -C "$build/consumer/pkg_config" | grep -F serve_on_host; then
    echo "error: a program without a partitioned_map contains the request handlers of a partition host"
    return 1
  fi
  read -ra flags <<<"$(PKG_CONFIG_LIBDIR=$pc pkg-config --cflags --libs confman-c)"
  gcc examples/c/follow.c -o "$build/consumer/pkg_config_c" "${flags[@]}"
  asks_for_options "LD_LIBRARY_PATH=$pc/.." "$build/consumer/pkg_config_c"
}

# The README's installation, by g++ with optimisation. No compiler process may need more than 2 GB.
stage_size() {
  configure library -B "$build/size" -DCMAKE_CXX_COMPILER=g++ -DCONFMAN_{TLS,FILES,CLI,WARNINGS_AS_ERRORS}=ON
  echo "Each process may use 2 GB. If the compiler runs out of memory, split that unit."
  (ulimit -d $((2000000000 / 1024)) && build_targets size all)
  rm -rf "$build/size/prefix"
  cmake --install "$build/size" --prefix "$PWD/$build/size/prefix" >/dev/null
  tests/size.sh "$build/size/prefix"
}

# Only an optimised static library shows what a host's linker and sanitizer make of it.
stage_existing_servers() {
  install_missing libgflags-dev=gflags/gflags.h libabsl-dev=absl/flags/flag.h
  TEST_PREFIX=$PWD/$build/size/prefix TEST_CONFMAN=$PWD/$build/size/prefix/bin/confman \
    run_pytest test test_existing_servers.py
}

stage_build_type() { tests/consumer/build_type.sh; }

# --- compatibility with the releases (tests/promises/README.md) ---

check_promises() {
  link_quickly
  # As many at once as there are processors: some of them give a member three seconds.
  PROMISES_PREFIX=$prefix PROMISES_WORK=$prefix-promises PROMISES_JOBS=$(nproc) \
    ./tests/promises/check.sh .
}

# clang takes half of g++'s time here. The stage `release_promises` uses g++.
check_promises_with_clang() { CXX=clang++ CXXFLAGS=-DASIO_HAS_CO_AWAIT check_promises; }

# The omitted program compiles the whole library, which takes minutes. `promises_without_pch` has it.
stage_promises() { PROMISES_PCH=ON PROMISES_OMIT=0.2.0/headers_alone.cpp check_promises_with_clang; }

stage_surface() {
  tests/promises/surface/check.py "$prefix" "$build/test/tools/confmand/confmand"
}
