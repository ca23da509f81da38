# macOS on Apple's processors. Nothing here can run its programs.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_INSTALL_NAME_TOOL true CACHE FILEPATH "")  # CMake insists on one; static libraries need none
# Zig's <cfloat> for macOS declares nothing once another header has read a part of <float.h>.
set(CMAKE_CXX_FLAGS_INIT "-include cfloat")
set(ZIG_TARGET aarch64-macos)
include("${CMAKE_CURRENT_LIST_DIR}/zig.cmake")
