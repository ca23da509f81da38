#!/usr/bin/env bash
# Builds every optional part with the newest g++, clang, CMake and libraries of conda-forge, with warnings as
# errors, and tests each part. It needs micromamba, mamba or conda, and works in build/conda and build/newest.
#
#   tests/newest.sh [gcc] [clang]   The default is both. JOBS sets the number of compiler processes.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
source tests/lib/conda.sh
source tests/lib/counted.sh

compilers=("$@")
if [ $# -eq 0 ]; then compilers=(gcc clang); fi
for compiler in "${compilers[@]}"; do
  if [[ $compiler != @(gcc|clang) ]]; then
    echo "error: '$compiler' is not a compiler of this test; name gcc or clang" >&2
    exit 2
  fi
done

# The lower limits keep the solver from choosing an old version to resolve a conflict.
main=(newest 'gxx_impl_linux-64>=16' 'clangxx>=23' 'asio>=1.36' 'fmt>=12.2' 'cereal>=1.3.2' 'openssl>=4'
  'zstd>=1.5.7' 'yaml>=0.2.5' 'tomlplusplus>=3.3' 'rapidjson>1.1.0' 'cli11>=2.7' 'nlohmann_json>=3.12'
  'doctest>=2.5' 'libboost-headers>=1.91' 'uriparser>=0.9.8' 'libsqlite>=3.50')
# These packages would bring an older fmt or OpenSSL, so they are installed without their dependencies. The
# CMake package of prometheus-cpp looks for zlib and libcurl.
extra=(newest-examples --no-deps 'spdlog>=1.17' 'cpp-httplib>=0.43' 'prometheus-cpp>=1.3'
  zlib libzlib libcurl)
tools=(newest-cmake 'cmake>=4.4')

install_missing ccache=ccache ninja-build=ninja pkg-config=pkg-config curl=curl zsh=zsh \
  fish=fish prometheus=promtool
conda_environment "${main[@]}"
conda_environment "${extra[@]}"
conda_environment "${tools[@]}"
echo "versions:"
print_conda_versions "${main[@]}"
print_conda_versions "${extra[@]}"
print_conda_versions "${tools[@]}"

prefix=$conda_root/newest
examples=$conda_root/newest-examples
cmake=$conda_root/newest-cmake/bin/cmake
work=$PWD/build/newest
logs=$work/logs
mkdir -p "$work/bin"
# The tests create their certificates with the new openssl command.
ln -sf "$prefix/bin/openssl" "$work/bin"
export PATH=$work/bin:$PATH PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig:$prefix/share/pkgconfig
unset PKG_CONFIG_PATH

declare -A programs=([gcc]=x86_64-conda-linux-gnu-g++ [clang]=clang++)
shipped="confman confman_simulator confman_checker confman_files confman_tls confman_c confman_cli confmand"
# Both compilers build the shipped parts. To save time, each suite and example is built by only one of them.
declare -A suites=([gcc]="confman_files_tests confman_portable confman_newest_tests confman_c_tests"
  [clang]="confman_tls_tests confman_client_tests confman_node_tests")
declare -A others=([gcc]="confman_cli_host"
  [clang]="confman_load confman_check port_allocator_sim follow_keys with_spdlog with_prometheus_cpp
    own_storage parcels_1 parcels_2 confmand_test_shop confman_cli_host")

build() {
  local -a targets
  read -rd '' -a targets <<<"$shipped ${suites[$compiler]} ${others[$compiler]}" || true
  # Installed files keep their old modification times, so Ninja would not notice a new environment.
  local packages
  packages=$(find "$conda_root"/newest{,-examples,-cmake}/conda-meta -name '*.json' | sort)
  if [[ ! -f $folder/packages || $(<"$folder/packages") != "$packages" ]]; then rm -rf "$folder"; fi
  "$cmake" -S . -B "$folder" -G Ninja -DCMAKE_CXX_COMPILER="$prefix/bin/${programs[$compiler]}" \
    -DCMAKE_PREFIX_PATH="$prefix;$examples" -DCMAKE_IGNORE_PREFIX_PATH='/;/usr;/usr/local' \
    -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCONFMAN_BUILD_BENCHMARKS=OFF \
    -DCMAKE_PROJECT_confman_INCLUDE="$PWD/tests/lib/newest.cmake" -Werror=author \
    -DCONFMAN_{WARNINGS_AS_ERRORS,CCACHE,LIBRARY_BATCHES,SIM,CHECK,FILES,TLS,CLI,ZSTD,RAPIDJSON}=ON
  echo "$packages" >"$folder/packages"
  "$cmake" --build "$folder" --parallel "${JOBS:-$(nproc)}" --target "${targets[@]}" -- -k 0
}

check_files_used() {
  files_used_by "$folder" >"$folder/files_used"
  refuse_debian_dependencies <"$folder/files_used"
  # The standard library shows which compiler ran.
  grep -m 1 "conda/newest/.*/include/c++/" "$folder/files_used"
  grep -m 1 "libstdc++.* => $prefix/" "$folder/files_used"
  grep -m 1 "libssl.* => $prefix/" "$folder/files_used"
}

run_suite() { # suite
  cd "$folder/tests"
  timeout --kill-after=10 900 "./$1"
}

run_example() { # test
  "${cmake%/*}/ctest" --test-dir "$folder" -R "^$1\$" --no-tests=error --output-on-failure
}

test_gcc() {
  check "gcc: command line" timeout --kill-after=5 800 \
    tests/net/run.sh tests/net/system/cli --ignore-glob='*exports.py'
}

test_clang() {
  local name
  check "clang: confmand" timeout --kill-after=5 800 tests/net/run.sh tests/net/system/confmand
  check "clang: example service" tests/net/service_example_test.sh
  check "clang: simulator" timeout 600 "$folder/examples/simulation/port_allocator_sim" --seeds 3
  for name in confman_check_program example_follow_keys example_with_spdlog example_with_prometheus_cpp \
    own_storage; do
    check "clang: $name" run_example "$name"
  done
}

for compiler in "${compilers[@]}"; do
  folder=$work/$compiler
  export BUILD_DIR=$folder NO_BUILD=1
  check "$compiler: build" build
  if [ "$check_status" -ne 0 ]; then continue; fi
  check "$compiler: the build used the new versions" check_files_used
  for suite in ${suites[$compiler]}; do check "$compiler: $suite" run_suite "$suite"; done
  "test_$compiler"
done
finish
