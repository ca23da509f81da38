#!/usr/bin/env bash
# Installs the vcpkg port with every feature, and uses each feature. It works in build/vcpkg, and needs
# micromamba, mamba or conda: vcpkg and the dependencies come from conda-forge
# (tests/lib/registry_packages.sh), and vcpkg itself downloads nothing.
#
#   tests/vcpkg.sh                  JOBS sets the number of compiler processes.
#   tests/vcpkg.sh linux c,daemon   installs and uses only these features, and confman::node.
#   tests/vcpkg.sh windows          builds the port without features with mingw-w64, and runs a program under
#                                   Wine.
#
# To test another vcpkg, set CONFMAN_VCPKG to the folder that has its program, scripts and ports.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/platforms.sh
source tests/lib/counted.sh
source tests/lib/registry_packages.sh

platform=${1:-linux}
install_missing ccache=ccache ninja-build=ninja pkg-config=pkg-config \
  openssl=openssl git=git zip=zip unzip=unzip curl=curl
case $platform in
  linux)
    compiler=$CXX
    options=()
    # The manifest lists the features, so a new one is built without a change here.
    features=$(python3 -c 'import json, sys; print(",".join(json.load(sys.stdin)["features"]))' \
      <packaging/vcpkg/overlay/confman/vcpkg.json)
    uses="compiled;header_only;sim;check;node;${features//,/;}"
    if [ $# -gt 1 ]; then
      features=$2
      uses="node;${features//,/;}"
    fi
    ;;
  windows)
    install_platform windows
    use_platform windows
    compiler=x86_64-w64-mingw32-g++-posix
    options=(-DCMAKE_SYSTEM_NAME=Windows -DCMAKE_EXE_LINKER_FLAGS=-static
      -DCMAKE_CROSSCOMPILING_EMULATOR="$(IFS=';' && echo "${emulator[*]}")")
    features=core
    uses=compiled
    ;;
  *)
    echo "error: '$platform' is not a platform of this test; name linux or windows" >&2
    exit 2
    ;;
esac

work=$PWD/build/vcpkg/$platform
logs=$work/logs
jobs=${JOBS:-$(nproc)}
rm -rf "$work"
if [ -n "${CONFMAN_VCPKG:-}" ]; then
  export VCPKG_ROOT=$CONFMAN_VCPKG
  vcpkg=$VCPKG_ROOT/vcpkg
else
  # Their dependencies are programs that Debian has.
  conda_environment vcpkg --no-deps 'vcpkg>=2023' 'vcpkg-tool>=2023'
  export VCPKG_ROOT=$conda_root/vcpkg/share/vcpkg
  vcpkg=$conda_root/vcpkg/bin/vcpkg
fi
export VCPKG_DISABLE_METRICS=1 VCPKG_FORCE_SYSTEM_BINARIES=1 VCPKG_MAX_CONCURRENCY=$jobs
prepare_registry_packages "$work/ports" "$compiler"
mv "$work"/ports/boost{,-beast}
if [ -z "${CONFMAN_VCPKG:-}" ]; then print_conda_versions vcpkg vcpkg vcpkg-tool; fi
installed=$work/installed/$platform

install_port() {
  local port tree
  for port in "$work"/ports/*; do
    cp tests/consumer/vcpkg/portfile.cmake "$port"
    echo "{\"name\": \"${port##*/}\", \"version-string\": \"$(<"$port/version")\"}" >"$port/vcpkg.json"
  done
  "$vcpkg" install "confman[$features]" --editable --enforce-port-checks --no-downloads --binarysource=clear \
    --triplet "$platform" --host-triplet linux --overlay-triplets=tests/consumer/vcpkg \
    --overlay-ports=packaging/vcpkg/overlay --overlay-ports="$work/ports" --downloads-root="$work/downloads" \
    --x-install-root="$work/installed" --x-buildtrees-root="$work/buildtrees" \
    --x-packages-root="$work/packages"
  for tree in "$work/buildtrees/confman/$platform"-{dbg,rel}; do
    if [ -d "$tree" ]; then files_used_by "$tree"; fi
  done | refuse_debian_dependencies
}

use_with_cmake() { # build_type "FEATURE;..."
  local flags=-O0
  if [ "$platform" = windows ]; then flags=-Og; fi
  cmake -S tests/consumer/packaged -B "$work/$1" -G Ninja "${options[@]}" -DCMAKE_CXX_COMPILER="$compiler" \
    -DCMAKE_BUILD_TYPE="$1" -DCMAKE_CXX_FLAGS_{DEBUG,RELEASE}="$flags" -DFEATURES="$2" \
    --toolchain "$VCPKG_ROOT/scripts/buildsystems/vcpkg.cmake" -DVCPKG_TARGET_TRIPLET="$platform" \
    -DVCPKG_INSTALLED_DIR="$work/installed" -DVCPKG_APPLOCAL_DEPS=OFF
  build_and_test "$work/$1"
}

# A program that CMake has not linked needs to be told where the shared libraries are.
use_with_pkg_config() { # package source
  LD_LIBRARY_PATH=$installed/lib build_with_pkg_config "$installed/lib/pkgconfig" "$work" "$@"
}

use_programs() {
  local -a names
  IFS=, read -ra names <<<"$features"
  PATH=$installed/tools/confman:$PATH LD_LIBRARY_PATH=$installed/lib \
    tests/consumer/packaged/programs.sh "$work/programs" "${names[@]}"
}

require "vcpkg install confman[$features]" install_port
check "CMake, release" use_with_cmake Release "$uses"
if [ "$platform" = linux ]; then
  check "CMake, debug" use_with_cmake Debug "${uses/header_only;sim;check;/}"
  for use in ${uses//;/ }; do check_pkg_config "pkg-config, $use" "$use"; done
  check programs use_programs
fi
finish
