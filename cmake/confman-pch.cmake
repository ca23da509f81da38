# CONFMAN_PCH: tests, examples and tools share precompiled headers. That saves about three seconds per source
# file. Builds without them, such as the preset `release`, still find a missing include.

get_property(confman_own_targets GLOBAL PROPERTY CONFMAN_OWN_TARGETS)
get_property(confman_suites GLOBAL PROPERTY CONFMAN_SUITES)

file(CONFIGURE OUTPUT pch.cpp CONTENT "")
function(confman_add_pch name header)
  add_library(${name} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/pch.cpp")
  target_precompile_headers(${name} PRIVATE "${PROJECT_SOURCE_DIR}/tests/lib/${header}")
  target_link_libraries(${name} PRIVATE confman::confman)
  confman_own_target(${name})
endfunction()
confman_add_pch(confman_pch precompiled.hpp)

# clang can generate the code of a precompiled header once, in the object of the target that makes it. A
# change to one of the fixtures then compiles all suites, so only the builds with batches use this.
if(CONFMAN_BUILD_TESTS AND CONFMAN_TEST_BATCHES AND LINUX AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  confman_add_pch(confman_fixtures_pch precompiled_fixtures.hpp)
  target_include_directories(confman_fixtures_pch PRIVATE "${PROJECT_SOURCE_DIR}/tests")
  target_link_libraries(confman_fixtures_pch PRIVATE confman_doctest)
  target_compile_options(confman_fixtures_pch PRIVATE -fpch-codegen "SHELL:-Xclang -building-pch-with-obj")
  # The object also has unused inline functions of libstdc++ that call what its shared library hides.
  target_link_options(confman_fixtures_pch INTERFACE LINKER:--gc-sections)
endif()

# A header fits a target that uses the compiled library and has the build's own optimisation level.
foreach(target IN LISTS confman_own_targets)
  get_target_property(directory ${target} SOURCE_DIR)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  get_target_property(options ${target} COMPILE_OPTIONS)
  if(directory STREQUAL PROJECT_SOURCE_DIR OR options MATCHES "-O[1-3]" OR NOT libraries MATCHES
     "confman::(confman|files|check)|confman_cli_parts|parcels_common|port_allocator_code")
    continue()
  endif()
  if(TARGET confman_fixtures_pch AND (target IN_LIST confman_suites OR target STREQUAL "confman_threads"))
    target_precompile_headers(${target} REUSE_FROM confman_fixtures_pch)
    target_link_libraries(${target} PRIVATE confman_fixtures_pch)
  else()
    target_precompile_headers(${target} REUSE_FROM confman_pch)
  endif()
endforeach()
