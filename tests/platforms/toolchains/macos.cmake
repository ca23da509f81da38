# macOS on Apple's processors. Nothing here can run its programs.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_INSTALL_NAME_TOOL true CACHE FILEPATH "")  # CMake insists on one; static libraries need none
# With modules Apple's <math.h> reads <float.h> in parts, but the include guard of Zig's libc++ lets only the
# first part through. Then either INFINITY or FLT_RADIX is missing.
set(CMAKE_CXX_FLAGS_INIT -fno-cxx-modules)
set(ZIG_TARGET aarch64-macos)
include("${CMAKE_CURRENT_LIST_DIR}/zig.cmake")
