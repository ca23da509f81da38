# x86-64 Windows, by mingw-w64. Its programs run under Wine, which has none of the compiler's own DLLs.
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
set(CMAKE_CXX_COMPILER x86_64-w64-mingw32-g++-posix)
# GNU's linker takes minutes for the sections of templates. A cross compiler looks for lld only where -B says.
find_program(CONFMAN_LLD ld.lld REQUIRED)
file(MAKE_DIRECTORY "${CONFMAN_CROSS}/bin")
if(NOT EXISTS "${CONFMAN_CROSS}/bin/ld.lld")
  file(CREATE_LINK "${CONFMAN_LLD}" "${CONFMAN_CROSS}/bin/ld.lld" SYMBOLIC)
endif()
set(CMAKE_EXE_LINKER_FLAGS "-static -fuse-ld=lld -B${CONFMAN_CROSS}/bin")
include("${CMAKE_CURRENT_LIST_DIR}/common.cmake")
