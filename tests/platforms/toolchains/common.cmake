# Settings for all cross builds of tests/platforms.sh. That script gathers the dependencies in CONFMAN_CROSS:
# include/ has links to the headers of Debian's packages, and a folder named like the platform has its
# libraries, if any. Nothing else of this machine is found.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES CONFMAN_CROSS)
get_filename_component(platform "${CMAKE_TOOLCHAIN_FILE}" NAME_WE)
set(CMAKE_FIND_ROOT_PATH "${CONFMAN_CROSS}" "${CONFMAN_CROSS}/${platform}")
set(CMAKE_PREFIX_PATH / /Library)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_LIBDIR} "${CONFMAN_CROSS}/${platform}/lib/pkgconfig")
set(fmt_DIR "${CMAKE_CURRENT_LIST_DIR}" CACHE PATH "Directory that holds fmt-config.cmake")
