# Compiles for ZIG_TARGET with the clang, the libc++ and the system headers that Zig brings.
include("${CMAKE_CURRENT_LIST_DIR}/common.cmake")

# CMake and ccache take a tool for one word. Without the two flags Zig adds debug information and a sanitizer.
foreach(tool "c++;-target ${ZIG_TARGET} -g0 -fno-sanitize=undefined" "ar;" "ranlib;")
  list(POP_FRONT tool name)
  set(script "${CONFMAN_CROSS}/bin/${ZIG_TARGET}-clang-${name}")
  file(CONFIGURE OUTPUT "${script}" @ONLY
       CONTENT "#!/bin/sh\nexec '${CONFMAN_CROSS}/zig/ziglang/zig' ${name} ${tool} \"$@\"\n")
  file(CHMOD "${script}" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
endforeach()
set(CMAKE_CXX_COMPILER "${CONFMAN_CROSS}/bin/${ZIG_TARGET}-clang-c++")
set(CMAKE_AR "${CONFMAN_CROSS}/bin/${ZIG_TARGET}-clang-ar" CACHE FILEPATH "")
set(CMAKE_RANLIB "${CONFMAN_CROSS}/bin/${ZIG_TARGET}-clang-ranlib" CACHE FILEPATH "")
# Zig compiles libc++ at the first link, which takes minutes: configuring links nothing.
set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
