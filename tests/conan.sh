#!/usr/bin/env bash
# Creates the Conan package with every feature, as a static and as a shared library, and uses each feature
# through CMake and pkg-config. It works in build/conan, and needs micromamba, mamba or conda: Conan and the
# dependencies come from conda-forge (tests/lib/registry_packages.sh), and no Conan remote is used.
#
#   tests/conan.sh                  JOBS sets the number of compiler processes.
#   tests/conan.sh OPTION=VALUE...  creates only the package with these options, such as with_tls=True. It
#                                   does not use the simulator and the checkers.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/counted.sh
source tests/lib/registry_packages.sh

install_missing ccache=ccache ninja-build=ninja pkg-config=pkg-config openssl=openssl
work=$PWD/build/conan
logs=$work/logs
conda_environment conan 'conan>=2.20,<3'
prepare_registry_packages "$work/dependencies" "$CXX"
print_conda_versions conan conan

export CONAN_HOME=$work/home # The user's own packages and settings stay unchanged.
conan=$conda_root/conan/bin/conan
package=confman/$(sed -n 's/#define CONFMAN_VERSION_STRING "\(.*\)"/\1/p' include/confman/config.hpp)
jobs=${JOBS:-$(nproc)}
# The builds are not optimized, because the recipe is under test and not the code.
variables="{'CMAKE_CXX_FLAGS_RELEASE': '-O0 -DNDEBUG', 'CONFMAN_LIBRARY_BATCHES': 'ON'}"
settings=(--no-remote -s build_type=Release -s compiler.cppstd=20 -c "tools.build:jobs=$jobs"
  -c tools.cmake.cmaketoolchain:generator=Ninja -c "tools.cmake.cmaketoolchain:extra_variables=$variables")

# Conan gives each new package a random path, which defeats ccache. So packages stay until an input changes.
create_dependencies() {
  local inputs folder version
  inputs=$(cat - tests/lib/registry_packages.sh tests/consumer/conan/conanfile.py \
    tests/consumer/packaged/fmt_library.cpp "$work"/dependencies/*/version <<<"$CXX $variables" | cksum)
  if [[ -f $CONAN_HOME/inputs && $(<"$CONAN_HOME/inputs") == "$inputs" ]]; then return; fi
  rm -rf "$CONAN_HOME"
  "$conan" profile detect
  # No remote provides the CMake that the recipe requires.
  printf '[platform_tool_requires]\ncmake/%s\n' "$(cmake --version | grep -oEm 1 '[0-9.]{5,}')" \
    >>"$CONAN_HOME/profiles/default"
  for folder in "$work"/dependencies/*; do
    # ConanCenter calls a snapshot of RapidJSON cci.DATE, and conda-forge calls it 1.1.0.postDATE.
    version=$(sed 's/.*\.post/cci./' "$folder/version")
    "$conan" create tests/consumer/conan --name "${folder##*/}" --version "$version" "${settings[@]}" \
      -c "user.confman:packages=$work/dependencies"
  done
  echo "$inputs" >"$CONAN_HOME/inputs"
}

# The test package uses each library and starts each program that the options select.
create() {
  local file
  rm -rf "$folder"
  "$conan" create packaging/conan --build=missing "${settings[@]}" "${options[@]}" \
    -c "tools.cmake.cmake_layout:test_folder=$folder/test"
  "$conan" remove --confirm "$package#!latest"
  # In the checkout, Conan would write a CMakeUserPresets.json that breaks `cmake --preset` without $folder.
  env -C "$work" "$conan" install --requires "$package" "${settings[@]}" "${options[@]}" \
    -of "$folder/generated" -g CMakeDeps -g CMakeToolchain -g PkgConfigDeps -g VirtualRunEnv
  find "$CONAN_HOME/p/b" "$folder/test" -name build.ninja | while read -r file; do
    files_used_by "${file%/*}"
  done | refuse_debian_dependencies
}

enter_run_environment() {
  set +u
  # shellcheck source=/dev/null
  source "$folder/generated/conanrun.sh"
  set -u
}

use_with_cmake() { # feature...
  local IFS=';'
  cmake -S tests/consumer/packaged -B "$folder/cmake" -G Ninja -DCMAKE_BUILD_TYPE=Release \
    --toolchain "$folder/generated/conan_toolchain.cmake" -DFEATURES="$*"
  build_and_test "$folder/cmake"
}

# This build knows only the recipe's cpp_info, and none of confman's CMake files.
use_with_pkg_config() { # package source
  enter_run_environment
  build_with_pkg_config "$folder/generated" "$folder" "$@"
}

use_programs() { # feature...
  enter_run_environment
  tests/consumer/packaged/programs.sh "$folder/programs" "$@"
}

test_package() { # name "FEATURE..." OPTION=VALUE...
  local name=$1 folder=$work/$1 option feature
  local -a options=() features
  read -ra features <<<"$2"
  for option in "${@:3}"; do
    options+=(-o "confman/*:$option")
    if [[ $option =~ ^with_(.*)=True$ ]]; then features+=("${BASH_REMATCH[1]}"); fi
  done
  require "$name: conan create" create
  check "$name: CMake" use_with_cmake node "${features[@]}"
  check "$name: pkg-config" use_with_pkg_config confman tests/consumer/main.cpp
  for feature in node "${features[@]}"; do check_pkg_config "$name: pkg-config, $feature" "$feature"; done
  if [[ " ${features[*]} " =~ \ (cli|daemon|tls)\  ]]; then
    check "$name: programs" use_programs "${features[@]}"
  fi
}

require dependencies create_dependencies
if [ $# -gt 0 ]; then
  test_package chosen "" "$@"
else
  # The recipe lists the features, so a new one is built without a change here.
  mapfile -t all < <(grep -oE '\bwith_[a-z]+' packaging/conan/conanfile.py | sort -u | sed 's/$/=True/')
  test_package static "sim check" "${all[@]}"
  test_package shared "" shared=True "${all[@]}"
fi
finish
