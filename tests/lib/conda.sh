# shellcheck shell=bash
# Installs packages of conda-forge, which are newer than Debian's, into folders below build/conda. Source this
# file in the root of the repository.

conda_root=$PWD/build/conda

# conda_environment NAME [--no-deps] PACKAGE...: installs the newest matching versions in $conda_root/NAME.
# An existing environment is reused for a week, unless the arguments have changed.
conda_environment() {
  local prefix=$conda_root/$1 program
  shift
  mkdir -p "$conda_root"
  (
    flock 9 # Scripts that run at the same time share the environments.
    if [[ -f $prefix/arguments && $(<"$prefix/arguments") == "$*" &&
      -n $(find "$prefix/arguments" -mtime -7) ]]; then exit 0; fi
    if ! program=$(command -v micromamba || command -v mamba || command -v conda); then
      echo "error: this test installs packages from conda-forge, but micromamba, mamba and conda are all" \
        "missing. Install one of them, and add it to PATH." >&2
      exit 1
    fi
    echo "installing from conda-forge: $*"
    rm -rf "$prefix"
    if ! timeout 1800 "$program" create --yes --prefix "$prefix" --override-channels --channel conda-forge \
      "$@" >"$prefix.log" 2>&1; then
      tail -n 30 "$prefix.log" >&2
      echo "error: $program could not install these packages; see $prefix.log" >&2
      exit 1
    fi
    echo "$*" >"$prefix/arguments"
  ) 9>"$prefix.lock"
}

# conda_version NAME PACKAGE: prints the installed version of a package, or fails.
conda_version() {
  find "$conda_root/$1/conda-meta" -name '*.json' -printf '%f\n' |
    sed -nE "s/^$2-([^-]+)-[^-]+\.json$/\1/p" | grep .
}

# print_conda_versions NAME [--no-deps] PACKAGE...: takes the arguments of conda_environment.
print_conda_versions() {
  local package
  for package in "${@:2}"; do
    if [[ $package == --* ]]; then continue; fi
    package=${package%%[<>=]*}
    printf '  %-20s %s\n' "$package" "$(conda_version "$1" "$package")"
  done
}

# refuse_debian_dependencies: fails if the input names one of Debian's copies of a dependency, or is empty.
# Compilers and CMake silently use those copies when a path is missing.
refuse_debian_dependencies() {
  local headers='asio|boost/|cereal/|CLI/|doctest|fmt/|httplib|nlohmann/|openssl/|prometheus/|rapidjson/'
  headers+='|spdlog/|sqlite3|toml\+\+/|uriparser/|yaml\.h|zstd'
  local libraries='cpp-httplib|crypto|fmt|prometheus|spdlog|sqlite3|ssl|tomlplusplus|uriparser|yaml|zstd'
  local multiarch='([^/ ]+-linux-gnu/)?' input found
  input=$(cat)
  if [ -z "$input" ]; then
    echo "error: the build has not recorded which files it used" >&2
    return 1
  fi
  local files="include/$multiarch($headers)|lib/${multiarch}lib($libraries)"
  found=$(grep -oE "(^|\s)(/usr(/local)?)?/($files)\S*" <<<"$input" | sort -u | sed 10q) || true
  if [ -n "$found" ]; then
    printf '%s\n' "error: the build used files of the system instead of the current versions:" "$found" >&2
    return 1
  fi
}

# files_used_by FOLDER: prints the headers that a Ninja build has read, the libraries that it has linked, and
# the libraries that its programs load.
files_used_by() {
  ninja -C "$1" -t deps | sort -u
  grep 'LINK_LIBRARIES =' "$1/build.ninja" || true
  find "$1" -name CMakeFiles -prune -o -type f -executable -exec ldd {} + 2>/dev/null || true
}
