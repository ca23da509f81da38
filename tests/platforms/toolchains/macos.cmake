# macOS on Apple's processors. Nothing here can run its programs.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_INSTALL_NAME_TOOL true CACHE FILEPATH "")  # CMake insists on one; static libraries need none
# With modules Apple's <math.h> reads <float.h> in parts, but the include guard of Zig's libc++ lets only the
# first part through. Then either INFINITY or FLT_RADIX is missing.
set(CMAKE_CXX_FLAGS_INIT -fno-cxx-modules)
set(ZIG_TARGET aarch64-macos)
include("${CMAKE_CURRENT_LIST_DIR}/zig.cmake")

# Zig has Apple's <iconv.h> but no library for it, so GNU's stands in, whose functions have other names.
if(NOT TARGET Iconv::Iconv)
  add_library(Iconv::Iconv INTERFACE IMPORTED)
  target_compile_definitions(Iconv::Iconv INTERFACE
                             iconv=libiconv iconv_open=libiconv_open iconv_close=libiconv_close)
  target_link_libraries(Iconv::Iconv INTERFACE "${CONFMAN_CROSS}/macos/lib/libiconv.dylib")
endif()
