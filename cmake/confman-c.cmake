# confman::c, the C API (CONFMAN_C). It is always a shared library that contains confman and its static parts.
# It exports only the functions of confman/confman.h, so its Asio and fmt never meet those of the program.

include_guard(GLOBAL)

file(GLOB confman_c_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/c/*.cpp")
add_library(confman_c SHARED ${confman_c_sources})
add_library(confman::c ALIAS confman_c)
target_link_libraries(confman_c PRIVATE confman::node)
target_compile_definitions(confman_c PRIVATE CONFMAN_BUILDING_C_API)
target_include_directories(confman_c INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                               $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# In one batch, the common headers are compiled once.
set_target_properties(confman_c PROPERTIES EXPORT_NAME c OUTPUT_NAME confman-c VERSION ${PROJECT_VERSION}
                                           SOVERSION 0 UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
confman_own_target(confman_c)

# The library's threads may outlive every handle, so dlclose() must not unload it. macOS never unloads a
# library with thread-local variables, and on Windows the library pins itself.
if(APPLE)
  target_link_options(confman_c PRIVATE LINKER:-exported_symbol,_confman_* LINKER:-dead_strip
                                        LINKER:-dead_strip_dylibs)
elseif(NOT WIN32)
  set(confman_c_exports "${PROJECT_SOURCE_DIR}/src/c/exports.map")
  target_link_options(confman_c PRIVATE "LINKER:--version-script=${confman_c_exports}" LINKER:-z,nodelete
                                        LINKER:--gc-sections LINKER:--as-needed)
  set_target_properties(confman_c PROPERTIES LINK_DEPENDS "${confman_c_exports}")
endif()

# The headers have static variables, of which a shared libconfman would use other copies than this library.
if(BUILD_SHARED_LIBS AND NOT WIN32)
  target_sources(confman_c PRIVATE $<TARGET_OBJECTS:confman>)
  # If libconfman exported a static fmt or zstd, the linker would take them from there, and so depend on it.
  if(NOT APPLE)
    target_link_options(confman PRIVATE LINKER:--exclude-libs=libfmt.a:libfmtd.a:libzstd.a:libzstd_static.a)
  endif()
endif()

# Only the tests and examples need a C compiler, and they use POSIX.
set(confman_c_programs OFF)
if((CONFMAN_BUILD_TESTS OR CONFMAN_BUILD_EXAMPLES) AND UNIX AND NOT CMAKE_CROSSCOMPILING)
  set(confman_c_programs ON)
  # The sanitizers' flags and libraries must be those of the C++ compiler.
  string(REGEX REPLACE "clang\\+\\+([^/]*)$" "clang\\1" confman_cc "${CMAKE_CXX_COMPILER}")
  string(REGEX REPLACE "g\\+\\+([^/]*)$" "gcc\\1" confman_cc "${confman_cc}")
  if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_C_COMPILER AND NOT confman_cc STREQUAL CMAKE_CXX_COMPILER AND
     EXISTS "${confman_cc}")
    set(CMAKE_C_COMPILER "${confman_cc}" CACHE FILEPATH "C compiler" FORCE)
  endif()
  enable_language(C)
endif()

function(confman_own_c_target target)
  confman_own_target(${target})
  set_target_properties(${target} PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF)
endfunction()
