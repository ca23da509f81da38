#!/usr/bin/env bash
# vcpkg as a user meets it: installs the overlay port, then builds and runs a program with it. What confman
# needs comes from Debian's headers (tests/consumer/vcpkg); vcpkg downloads nothing.
#
#   VCPKG_ROOT=FOLDER tests/vcpkg.sh [linux|windows]   windows: built by mingw-w64, run under Wine
#
# FOLDER has vcpkg's scripts and ports. The program is `vcpkg` there or on the PATH.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/packages.sh
source tests/lib/platforms.sh

platform=${1:-linux}
: "${VCPKG_ROOT:?name the folder of vcpkg in VCPKG_ROOT}"
install_build_packages zip=zip unzip=unzip curl=curl
options=()
if [ "$platform" = windows ]; then
  install_platform windows
  options=(-DCMAKE_SYSTEM_NAME=Windows -DCMAKE_CXX_COMPILER=x86_64-w64-mingw32-g++-posix
    -DCMAKE_EXE_LINKER_FLAGS=-static)
fi

work=$PWD/build/vcpkg/$platform
rm -rf "$work"
for name in asio cereal fmt; do
  mkdir -p "$work/ports/$name"
  cp tests/consumer/vcpkg/portfile.cmake "$work/ports/$name"
  echo "{\"name\": \"$name\", \"version\": \"1\"}" >"$work/ports/$name/vcpkg.json"
done
PATH=$VCPKG_ROOT:$PATH VCPKG_DISABLE_METRICS=1 VCPKG_FORCE_SYSTEM_BINARIES=1 \
  vcpkg install confman --editable --no-downloads --binarysource=clear --triplet "$platform" \
  --overlay-triplets=tests/consumer/vcpkg --overlay-ports=packaging/vcpkg/overlay \
  --overlay-ports="$work/ports" --downloads-root="$work/downloads" --x-install-root="$work/installed" \
  --x-buildtrees-root="$work/buildtrees" --x-packages-root="$work/packages"

cmake -S packaging/conan/test_package -B "$work/consumer" -G Ninja "${options[@]}" \
  --toolchain "$VCPKG_ROOT/scripts/buildsystems/vcpkg.cmake" -DVCPKG_TARGET_TRIPLET="$platform" \
  -DVCPKG_INSTALLED_DIR="$work/installed" -DVCPKG_APPLOCAL_DEPS=OFF
cmake --build "$work/consumer" --target compiled
use_platform "$platform"
(cd "$work" && "${emulator[@]}" "consumer/compiled$suffix")
