#!/usr/bin/env bash
# Installs the Debian packages that `cpack -G DEB` makes below a root of their own, uses them from outside the
# checkout, and purges them. This machine's own packages, users and services stay as they are.
#
#   tests/deb.sh BUILD   BUILD is a finished build of the preset `release` or `test`, such as build/release.
set -euo pipefail
built=$(cd "${1:?usage: tests/deb.sh BUILD, such as build/release}" && pwd)
cd "$(dirname "$0")/.."
source tests/lib/counted.sh
source tests/lib/outside.sh
source tests/lib/packages.sh

# CPack asks the first two which libraries the programs need.
install_missing dpkg-dev=dpkg-shlibdeps file=file systemd=systemd-sysusers prometheus=prometheus
logs=$PWD/build/deb/logs
root=$work/root
names=(libconfman-c0 libconfman-dev confman confmand)
configuration=etc/confmand/confmand.toml

package() { find "$work" -maxdepth 1 -name "$1_*.deb" | grep .; } # name

make_packages() {
  local name
  cpack -G DEB --config "$built/CPackConfig.cmake" -B "$work"
  for name in "${names[@]}"; do
    if ! package "$name"; then
      echo "error: CPack made no package $name; build with CONFMAN_C, CONFMAN_CLI and CONFMAN_DAEMON"
      return 1
    fi
    dpkg-deb --info "$(package "$name")"
  done
}

# This fails if the machine lacks a dependency, or has another version of it.
simulate_apt() { apt-get install --simulate --no-install-recommends "$work"/*.deb; }

check_library_package() {
  local runtime version
  runtime=$(package libconfman-c0)
  version=$(dpkg-deb --field "$runtime" Version)
  [ "$(dpkg-deb --info "$runtime" shlibs)" = "libconfman-c 0 libconfman-c0 (>= ${version%-*})" ]
  [ "$(dpkg-deb --info "$runtime" triggers)" = "activate-noawait ldconfig" ]
  dpkg-deb --field "$runtime" Depends | grep -F 'libstdc++6'
  dpkg-deb --field "$(package libconfman-dev)" Depends | grep -F "libconfman-c0 (= $version)"
  # A later libconfman-c1 must be installable beside it, so each file has the ABI's number in its path.
  dpkg-deb --fsys-tarfile "$runtime" | tar -t >"$work/files"
  grep '/libconfman-c\.so\.0$' "$work/files"
  if grep -vE '/$|/libconfman-c\.so\.0|/libconfman-c0/' "$work/files"; then return 1; fi
}

# The root has no shell and none of the dependencies, so the packages' scripts run outside it with DPKG_ROOT.
run_dpkg() {
  dpkg --root="$root" --log="$work/dpkg.log" --force-depends,not-root,script-chrootless,bad-path "$@"
}

install_packages() {
  mkdir -p "$root"/var/lib/dpkg/{info,updates,triggers} "$root/${configuration%/*}"
  touch "$root/var/lib/dpkg/status"
  echo "# the operator's file" >"$root/$configuration"
  run_dpkg --install "$work"/*.deb
}

check_service() {
  grep -Fx "ExecStart=/usr/bin/confmand --config /$configuration" \
    "$root/usr/lib/systemd/system/confmand.service"
  dpkg-deb --field "$(package confmand)" Depends | grep -w procps # ExecReload runs its /bin/kill.
  grep '^confmand:' "$root/etc/passwd"
  [ "$(<"$root/$configuration")" = "# the operator's file" ]
  [ ! -e "$root/etc/systemd" ] # An enabled service would have a link there.
}

# The package has no compiled confman::sim and confman::check: these come from their sources.
use_with_cmake() {
  cmake -S tests/consumer/find_package -B "$work/consumer" -G Ninja -DCMAKE_PREFIX_PATH="$root/usr"
  cmake --build "$work/consumer" --target consumer judge
  "$work/consumer/consumer"
  "$work/consumer/judge"
}

test_program() { # program test
  TEST_CONFMAN=$root/usr/bin/confman TEST_BILLING=$1 tests/net/run.sh "tests/net/system/$2"
}

three_processes() { test_program "$1" test_readme_program.py::test_failover; } # program

use_with_pkg_config() { # package source compiler...
  local flags
  local -a words
  flags=$(PKG_CONFIG_PATH=$libraries/pkgconfig pkg-config --cflags --libs "$1")
  read -ra words <<<"$flags"
  (cd "$work/user" && "${@:3}" "$2" -o "${2%.*}" "${words[@]}")
  three_processes "$work/user/${2%.*}"
}

use_from_c_project() {
  cat >"$work/user/CMakeLists.txt" <<'END'
cmake_minimum_required(VERSION 3.25)
project(follow LANGUAGES C)
find_package(confman REQUIRED COMPONENTS c)
add_executable(follow follow.c)
target_link_libraries(follow PRIVATE confman::c)
END
  cmake -S "$work/user" -B "$work/user/build" -G Ninja -DCMAKE_PREFIX_PATH="$root/usr"
  cmake --build "$work/user/build"
  three_processes "$work/user/build/follow"
}

purge_packages() {
  local left
  run_dpkg --purge "${names[@]}"
  left=$(cd "$root" && find . -ipath '*confman*' | sort)
  echo "left behind: $left"
  [ "$left" = "./${configuration%/*}"$'\n'"./$configuration" ]
}

require cpack make_packages
check "apt accepts the dependencies" simulate_apt
check "the library package" check_library_package
require "dpkg installs the packages" install_packages
libraries=$(dirname "$(find "$root" -name libconfman-c.so.0)")
export LD_LIBRARY_PATH=$libraries # The dynamic linker's cache does not know that root.
copy_programs "$work/user"

check "the service is installed and not enabled" check_service
check confmand env TEST_CONFMAND="$root/usr/bin/confmand" \
  TEST_SAMPLE="$root/usr/share/confman/confmand.toml" \
  tests/net/run.sh tests/net/system/confmand/test_sample.py
check "the README's program as three processes" use_with_pkg_config confman-node billing.cpp g++ -std=c++20
check "the manual's tasks on that program" \
  test_program "$work/user/billing" secured/test_walk.py::test_the_manual
check "the C example as three processes" use_with_pkg_config confman-c follow.c gcc -std=c99
check "CMake, a project in C" use_from_c_project
check "CMake, a project in C++" use_with_cmake
check "a purge leaves only the operator's file" purge_packages
finish
