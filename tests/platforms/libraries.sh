#!/usr/bin/env bash
# Installs what the optional parts link, built for another platform: OpenSSL 3, libyaml and zstd, from
# conda-forge. Does nothing if FOLDER has them.
#
#   libraries.sh arm64|windows|macos FOLDER
#
# For Windows they are in FOLDER/Library, and Wine needs FOLDER/Library/bin in WINEPATH.
# Exit codes: 1 the installation failed, 2 wrong usage, 3 micromamba is missing.
set -euo pipefail

die() {
  echo "libraries.sh: $2" >&2
  exit "$1"
}

[ $# = 2 ] || die 2 "usage: libraries.sh arm64|windows|macos FOLDER"
packages=(openssl=3 yaml zstd)
case $1 in
  arm64) platform=linux-aarch64 ;;
  windows) platform=win-64 ;;
  macos) platform=osx-arm64 packages+=(libiconv) ;;  # macOS has iconv, but Zig has no stub of it
  *) die 2 "there are libraries for arm64, windows and macos, not for '$1'" ;;
esac
folder=$(realpath -m -- "$2")
installed="$platform ${packages[*]}"
[ "$(cat "$folder/installed" 2>/dev/null)" != "$installed" ] || exit 0

command -v micromamba >/dev/null ||
  die 3 "micromamba is missing: install it to build TLS, files and the command line for $1"
if [ -n "$(ls -A "$folder" 2>/dev/null)" ] && [ ! -d "$folder/conda-meta" ]; then
  die 2 "$folder has other files in it: name a new folder"
fi
# The packages ask for a version of macOS, which this machine can't tell them.
if ! said=$(CONDA_OVERRIDE_OSX=13.0 micromamba create --yes --prefix "$folder" --platform "$platform" \
  --override-channels --channel conda-forge "${packages[@]}" 2>&1); then
  rm -f "$folder/.mambarc"  # what a failed attempt leaves would be taken for other files
  die 1 "micromamba could not install ${packages[*]} for $platform:"$'\n'"$said"
fi
echo "$installed" >"$folder/installed"
