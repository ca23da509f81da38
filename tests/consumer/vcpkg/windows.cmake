# As vcpkg's x64-mingw-static, with the compiler of Debian's that has threads. At -O0 its assembler ends with
# "file too big".
include("${CMAKE_CURRENT_LIST_DIR}/linux.cmake")
set(VCPKG_CMAKE_SYSTEM_NAME MinGW)
set(VCPKG_BUILD_TYPE release)
list(APPEND VCPKG_CMAKE_CONFIGURE_OPTIONS -DCMAKE_CXX_COMPILER=/usr/bin/x86_64-w64-mingw32-g++-posix
     -DCMAKE_CXX_FLAGS_RELEASE=-Og)
