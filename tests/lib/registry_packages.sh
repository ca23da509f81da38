# shellcheck shell=bash
# Prepares the dependencies for tests/conan.sh and tests/vcpkg.sh, which use no registry of Conan or vcpkg.
# The files come from conda-forge, whose versions are close to those of the registries. Each package has only
# its own headers and a static library, as it has in the registries by default. The exception is
# uriparser, of which conda-forge has only a shared library.

source tests/lib/packages.sh
source tests/lib/conda.sh

# clang takes less than half as long as g++ for these builds. Set CC and CXX to test another compiler.
if [ -z "${CXX:-}" ]; then
  install_missing clang=clang++
  export CC=clang CXX=clang++
fi

# The upper limits are those of the Conan recipe. vcpkg's baseline also has OpenSSL 3.
registry_environment=(packages --no-deps 'asio>=1.36,<2' 'cereal>=1.3.2,<2' 'fmt>=12.2,<13' 'zstd>=1.5.7,<2'
  zstd-static 'openssl>=3.6,<4' libopenssl-static 'yaml>=0.2.5,<1' 'rapidjson>1.1.0' 'tomlplusplus>=3.3,<4'
  'cli11>=2.6,<3' 'libboost-headers>=1.91,<2' 'uriparser>=0.9.8,<2')

# Each row has the name in the registries, the name in conda-forge, and the files.
registry_packages=(
  'asio asio include/asio include/asio.hpp'
  'cereal cereal include/cereal'
  'fmt fmt include/fmt lib/pkgconfig/fmt.pc'
  'zstd zstd include/z*.h lib/libzstd.a lib/pkgconfig/libzstd.pc'
  'openssl openssl include/openssl lib/libssl.a lib/libcrypto.a lib/pkgconfig/lib[cs]*.pc'
  'libyaml yaml include/yaml.h lib/libyaml.a lib/pkgconfig/yaml-0.1.pc'
  'rapidjson rapidjson include/rapidjson'
  'tomlplusplus tomlplusplus include/toml++'
  'cli11 cli11 include/CLI'
  'boost libboost-headers include/boost/version.hpp'
  'uriparser uriparser include/uriparser lib/liburiparser.so*')

# prepare_registry_packages FOLDER COMPILER: writes NAME/files and NAME/version into FOLDER for each package.
prepare_registry_packages() {
  local row name conda_name patterns version
  conda_environment "${registry_environment[@]}"
  rm -rf "$1"
  echo "versions:"
  for row in "${registry_packages[@]}"; do
    read -r name conda_name patterns <<<"$row"
    mkdir -p "$1/$name/files"
    # shellcheck disable=SC2086 # The shell must expand the patterns.
    (cd "$conda_root/packages" && cp -a --parents $patterns "$1/$name/files")
    version=$(conda_version packages "$conda_name")
    echo "$version" >"$1/$name/version"
    printf '  %-20s %s\n' "$name" "$version"
  done
  # shellcheck disable=SC2016 # pkg-config expands this variable.
  sed -i -e 's|^prefix=.*|prefix=${pcfiledir}/../..|' -e "s|$conda_root/packages|\${prefix}|" \
    "$1"/*/files/lib/pkgconfig/*.pc
  # Boost has so many headers that Conan and vcpkg would take long to copy and check them. They keep a link.
  rm -r "$1/boost/files/include/boost"
  ln -s "$conda_root/packages/include/boost" "$1/boost/files/include"
  # conda-forge has only a shared library of fmt.
  ccache "$2" -std=c++20 -fPIC -I "$1/fmt/files/include" -c tests/consumer/packaged/fmt_library.cpp \
    -o "$1/fmt/fmt.o"
  "$("$2" -print-prog-name=ar)" rcsD "$1/fmt/files/lib/libfmt.a" "$1/fmt/fmt.o"
}

# build_with_pkg_config PC_FOLDER OUTPUT_FOLDER PACKAGE SOURCE: builds and runs a program without CMake.
build_with_pkg_config() {
  local program=$2/${4##*/} flags
  local -a compile link driver=("$CXX" -std=c++20)
  if [[ $4 == *.c ]]; then driver=("${CC:-cc}" -std=c99); fi
  flags=$(PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$1 pkg-config --cflags "$3")
  read -ra compile <<<"$flags"
  flags=$(PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$1 pkg-config --libs "$3")
  read -ra link <<<"$flags"
  ccache "${driver[@]}" "${compile[@]}" -MD -c "$4" -o "$program.o"
  "${driver[0]}" "$program.o" -o "$program.out" "${link[@]}"
  timeout 300 "$program.out"
  { cat "$program.d" && ldd "$program.out"; } | refuse_debian_dependencies
}

# build_and_test FOLDER: builds and runs the programs of a configured CMake project.
build_and_test() {
  cmake --build "$1" --parallel "${jobs:?}"
  ctest --test-dir "$1" --no-tests=error --output-on-failure
  files_used_by "$1" | refuse_debian_dependencies
}

# check_pkg_config NAME FEATURE: checks the feature's program, if any, with the caller's use_with_pkg_config.
check_pkg_config() {
  local programs=packaging/conan/test_package
  case $2 in
    node | tls | files) check "$1" use_with_pkg_config "confman-$2" "$programs/$2.cpp" ;;
    c) check "$1" use_with_pkg_config confman-c "$programs/c_api.c" ;;
    zstd) check "$1" use_with_pkg_config confman tests/consumer/packaged/zstd.cpp ;;
  esac
}

# With relative paths, builds in different folders share the cache.
export CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
