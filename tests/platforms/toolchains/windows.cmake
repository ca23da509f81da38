# x86-64 Windows, by mingw-w64. Its programs run under Wine, which has none of the compiler's own DLLs.
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
set(CMAKE_CXX_COMPILER x86_64-w64-mingw32-g++-posix)
# GNU's linker takes minutes for the sections of templates, lld a second. Debian's compiler ignores -fuse-ld,
# so lld takes the place of collect2, the program through which it links.
set(script "${CONFMAN_CROSS}/lld/collect2")
file(CONFIGURE OUTPUT "${script}" @ONLY CONTENT "#!/bin/sh\nexec ld.lld \"$@\"\n")
file(CHMOD "${script}" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
set(CMAKE_EXE_LINKER_FLAGS "-static -fno-use-linker-plugin -B${CONFMAN_CROSS}/lld")
set(CMAKE_SHARED_LINKER_FLAGS "${CMAKE_EXE_LINKER_FLAGS}")
include("${CMAKE_CURRENT_LIST_DIR}/common.cmake")
