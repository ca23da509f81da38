# shellcheck shell=bash disable=SC2154,SC2034  # it shares variables with builds.sh, suites.sh and ci.sh
# The stages that tests/run.sh --deep adds.

# --- all suites under the sanitizers ---

stage_build_asan() {
  configure asan
  build_targets asan confman_suites
}

stage_asan() {
  local status=0
  run_ctest asan -L compute || status=1
  "$build/asan/tests/confman_sim" --seeds 20 || status=1
  return "$status"
}

stage_asan_network() { run_ctest asan -L network; }

stage_build_tsan_features() { build_sanitized_features tsan; }
stage_tsan_features() { run_features tsan; }

# confman_threads has the other tests that start threads.
stage_build_tsan() {
  configure tsan
  build_targets tsan confman_{network_suites,portable,threads,platform}
}

stage_tsan() { run_ctest tsan -L network; }

stage_endurance() { run_pytest test test_endurance.py --thorough -s; }

# --- the whole library under clang-tidy ---

stage_clang_tidy() { run_clang_tidy; }

# --- compatibility with the releases ---

# A precompiled header would hide a declaration that a public header no longer provides.
stage_promises_without_pch() { check_promises_with_clang; }

stage_build_releases() {
  link_quickly
  install_missing git=git
  CXX=clang++ ./tests/promises/releases.sh build "$build/releases"
}

stage_releases() {
  local version status=0
  link_quickly
  CXX=clang++ ./tests/promises/releases.sh run "$build/releases" "$prefix" \
    "$build/test/tools/confmand/confmand" || status=1
  # The runbook's machines need root. For other users, pytest reports the test as skipped and says why.
  for version in 0.2.0 newest; do
    OLD_CONFMAND=$PWD/$build/releases/$version/confmand run_pytest test runbooks -k upgrade || status=1
  done
  return "$status"
}

# --- other ways to build ---

# The programs of the README and the guides compile, and the tutorial runs.
stage_guides() {
  link_quickly
  rm -rf "$build/readme"
  python3 tests/readme.py "$build/readme"
  cmake -S tests/consumer/readme -B "$build/consumer/readme" -G Ninja -DCMAKE_PREFIX_PATH="$prefix" \
    -DSNIPPETS="$PWD/$build/readme"
  cmake --build "$build/consumer/readme" --parallel "$jobs"
  TEST_PREFIX=$prefix run_pytest test test_transcripts.py
}

stage_header_only() {
  build_consumer header_only
  "$build/consumer/header_only/judge"
}

stage_impl_headers() {
  local program
  link_quickly
  cmake -S tests/promises/impl -B "$build/impl" -G Ninja -DCMAKE_PREFIX_PATH="$prefix"
  cmake --build "$build/impl" --parallel "$jobs"
  clang++ -std=c++20 -DCONFMAN_COMPILED -DFMT_HEADER_ONLY -I"$prefix/include" -include confman/impl/src.hpp \
    tests/consumer/main.cpp -pthread -o "$build/impl/one_file"
  for program in member client partitions one_file; do "$build/impl/$program"; done
}

# --- other compilers ---

stage_mismatches() { tests/consumer/mismatches.sh "$build/size/prefix"; }

# The compiler checks the targets' sources and generates no code, which takes a third of the time. It skips
# the generated source of confmand's page, which exists only after a build.
check_sources() {  # folder target...
  local commands
  commands=$(ninja -C "$build/$1" -t commands "${@:2}" |
    sed -n '/page_files\.cpp/d; s/ -MD -MT .* -c / -fsyntax-only /p')
  [ -n "$commands" ]
  (cd "$build/$1" && xargs -d '\n' -n 1 -P "$jobs" sh -c <<<"$commands")
  echo "checked $(wc -l <<<"$commands") files"
}

# g++ must accept all that is shipped without a warning. The stage `build_release` builds it with -O2.
stage_gcc() {
  configure release -B "$build/gcc" -DCMAKE_CXX_COMPILER=g++ -DCONFMAN_LIBRARY_BATCHES=ON \
    -DCONFMAN_BUILD_TESTS=OFF
  check_sources gcc confman_{cli,simulator,checker,c} confmand follow_c
}
