# shellcheck shell=bash
# The compilers and emulators of other platforms: arm64, windows, macos and musl. Needs packages.sh. All that
# isn't a Debian package lies in build/platforms/tools, or in CONFMAN_CROSS.

cross=$(realpath -ms "${CONFMAN_CROSS:-build/platforms/tools}")
zig_version=0.17.1

install_platform() {  # platform
  case "$1" in
    arm64) install_missing g++-aarch64-linux-gnu=aarch64-linux-gnu-g++ qemu-user=qemu-aarch64 ;;
    windows)
      install_missing g++-mingw-w64-x86-64-posix=x86_64-w64-mingw32-g++-posix wine=wine \
        wine64=/usr/lib/wine/wine64,wine64 lld=ld.lld
      # A new Wine says that it is Windows 7.
      if [ ! -e "$cross/wine/is-windows-10" ]; then
        (use_platform windows && "${emulator[@]}" winecfg -v win10 >"$cross/winecfg.log" 2>&1) ||
          { cat "$cross/winecfg.log" && return 1; }
        touch "$cross/wine/is-windows-10"
      fi
      ;;
    macos | musl)
      if [ ! -x "$cross/zig/ziglang/zig" ]; then
        python3 -m pip --version >/dev/null 2>&1 || install_missing python3-pip=/usr/bin/pip3
        python3 -m pip install --quiet --disable-pip-version-check --target "$cross/zig" \
          "ziglang==$zig_version"
      fi
      ;;
  esac
}

# Links to those of this machine's headers that serve every platform (tests/platforms/toolchains).
gather_headers() {
  local name directory
  mkdir -p "$cross/include"
  for name in asio asio.hpp cereal fmt doctest rapidjson nlohmann toml++ CLI; do
    for directory in /usr/include /usr/local/include; do
      if [ -e "$directory/$name" ]; then ln -sfn "$directory/$name" "$cross/include/$name"; fi
    done
  done
}

# Sets `emulator`, the words before a program of that platform, and `suffix`, the end of its name.
# shellcheck disable=SC2034  # for those who source this
use_platform() {  # platform
  emulator=()
  suffix=
  case "$1" in
    arm64)
      # Not qemu's -L: with it "/" is another directory, and a member takes its own for lost.
      local system=/usr/aarch64-linux-gnu/lib
      emulator=(qemu-aarch64 "$system/ld-linux-aarch64.so.1" --library-path "$system:$cross/arm64/lib")
      ;;
    windows)
      mkdir -p "$cross"
      suffix=.exe
      # A Wine of our own, which downloads no add-ons, adds no menus, and opens no debugger after a crash.
      emulator=(env "WINEPREFIX=$cross/wine" "WINEPATH=$cross/windows/Library/bin" WINEDEBUG=-all
        LC_ALL=C.UTF-8 "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe,winedbg.exe=" wine)
      # Debian's Wine server exits with its last program, and a program that starts at that moment fails. This
      # one waits for a minute. Wine's services start here, so that they do not keep a test's pipes open.
      mkdir -p "$cross/wine"
      WINEPREFIX=$cross/wine wineserver -p60 </dev/null &>/dev/null || true  # one may be running already
      "${emulator[@]}" cmd /c exit </dev/null &>/dev/null
      ;;
  esac
}
