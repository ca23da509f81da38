# This triplet is vcpkg's x64-linux without optimization, because the port is under test and not the code. The
# debug and release builds have the same flags, so ccache compiles each file once.
set(VCPKG_TARGET_ARCHITECTURE x64)
set(VCPKG_CRT_LINKAGE dynamic)
set(VCPKG_LIBRARY_LINKAGE static)
set(VCPKG_CMAKE_SYSTEM_NAME Linux)
set(VCPKG_CMAKE_CONFIGURE_OPTIONS -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCMAKE_CXX_FLAGS_RELEASE=-O0
    -DCONFMAN_LIBRARY_BATCHES=ON)
