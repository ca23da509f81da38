# shellcheck shell=bash
# Installs Debian packages, but only those whose probe fails: where nothing is missing apt is never called.
#
#   source tests/lib/packages.sh
#   install_missing ninja-build=ninja libfmt-dev=fmt/core.h
#
# Each argument is PACKAGE=PROBE. A probe with a '/' is a header, looked for in the usual include
# directories (or a path, if it starts with '/'); any other is a command. An alternative probe may follow
# after a comma.

probe_found() {
  local probe directory
  for probe in ${1//,/ }; do
    case "$probe" in
      /*) if [ -e "$probe" ]; then return 0; fi ;;
      */*)
        for directory in /usr/include /usr/local/include; do
          if [ -e "$directory/$probe" ]; then return 0; fi
        done
        ;;
      *) if PATH=$PATH:/usr/sbin command -v "$probe" >/dev/null 2>&1; then return 0; fi ;;
    esac
  done
  return 1
}

install_missing() {
  local item missing=() as_root=()
  for item in "$@"; do
    if ! probe_found "${item#*=}"; then missing+=("${item%%=*}"); fi
  done
  if [ "${#missing[@]}" -eq 0 ]; then return 0; fi

  echo "installing ${missing[*]}"
  if ! command -v apt-get >/dev/null 2>&1; then
    echo "error: missing and not installable here without apt-get: ${missing[*]}" >&2
    return 1
  fi
  if [ "$(id -u)" -ne 0 ]; then
    if ! command -v sudo >/dev/null 2>&1; then
      echo "error: not root and no sudo; have these installed: apt-get install ${missing[*]}" >&2
      return 1
    fi
    as_root=(sudo)
  fi
  # Tests run side by side, and a second apt-get would fail on the lock of the first.
  local apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive flock -o /var/lib/apt apt-get -qq)
  local before
  before=$(list_header_packages)
  "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends "${missing[@]}" >/dev/null || return
  # Upgraded headers keep their package's old timestamps, so Ninja would not precompile them again.
  if [ -d build ] && grep -qvxFf <(list_header_packages) <<<"$before"; then
    find build -name '*.pch' -delete
  fi
}

list_header_packages() { dpkg-query -W | grep -E '^[^[:space:]]*-dev\b' || true; }

# The runtime can upgrade libc6-dev, so install it before a build starts. Without llvm-symbolizer the reports
# name no functions, and the suppressions match nothing.
install_sanitizer_packages() {
  install_missing clang=clang++ llvm=llvm-symbolizer
  install_missing "libclang-rt-dev=$(clang++ -print-runtime-dir)"
}

# The libraries, the command line and their feature tests need these packages.
install_library_packages() {
  install_missing g++=g++ ccache=ccache ninja-build=ninja pkg-config=pkg-config \
    libasio-dev=asio/version.hpp libfmt-dev=fmt/core.h libcereal-dev=cereal/cereal.hpp \
    rapidjson-dev=rapidjson/document.h,cereal/external/rapidjson/document.h \
    libtomlplusplus-dev=toml++/toml.h libyaml-dev=/usr/include/yaml.h,/usr/local/include/yaml.h \
    doctest-dev=doctest/doctest.h libssl-dev=openssl/ssl.h openssl=openssl libcli11-dev=CLI/App.hpp \
    libboost-dev=boost/beast/version.hpp liburiparser-dev=uriparser/Uri.h "$@"
}

# The other tests, confmand and the examples need these too.
install_build_packages() {
  install_library_packages nlohmann-json3-dev=nlohmann/json.hpp \
    libsqlite3-dev=/usr/include/sqlite3.h,/usr/local/include/sqlite3.h \
    libcpp-httplib-dev=/usr/include/httplib.h,/usr/local/include/httplib.h "$@"
}
