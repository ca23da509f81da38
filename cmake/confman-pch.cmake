# CONFMAN_PCH: tests, examples and tools share one precompiled header. It saves about three seconds per source
# file. Builds without it, such as the preset `release`, still find a missing include.

file(CONFIGURE OUTPUT pch.cpp CONTENT "")
add_library(confman_pch OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/pch.cpp")
target_precompile_headers(confman_pch PRIVATE "${PROJECT_SOURCE_DIR}/tests/lib/precompiled.hpp")
target_link_libraries(confman_pch PRIVATE confman::confman)
get_property(confman_own_targets GLOBAL PROPERTY CONFMAN_OWN_TARGETS)
confman_own_target(confman_pch)

# The header fits a target that uses the compiled library and has the build's own optimisation level.
foreach(target IN LISTS confman_own_targets)
  get_target_property(directory ${target} SOURCE_DIR)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  get_target_property(options ${target} COMPILE_OPTIONS)
  if(NOT directory STREQUAL PROJECT_SOURCE_DIR AND NOT options MATCHES "-O[1-3]" AND
     libraries MATCHES "confman::(confman|files|check)|confman_cli_parts|parcels_common|port_allocator_code")
    target_precompile_headers(${target} REUSE_FROM confman_pch)
  endif()
endforeach()
