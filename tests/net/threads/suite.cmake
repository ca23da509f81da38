# Two files of confman_net by themselves and without the library: quick to build for another platform.
function(confman_platform_suite name)
  add_executable(${name} ${ARGN} net/latch.cpp net/platform_threads.cpp)
  target_link_libraries(${name} PRIVATE confman::header_only confman_test_main)
  confman_own_target(${name})
  # Unoptimised code is too slow for the processor to reorder anything.
  target_compile_options(${name} PRIVATE -O1)
  set_target_properties(${name} PROPERTIES UNITY_BUILD ON)
endfunction()
confman_platform_suite(confman_platform EXCLUDE_FROM_ALL)
if(CONFMAN_SANITIZE MATCHES thread OR CMAKE_CROSSCOMPILING)
  confman_doctest(confman_platform network TIER deep BUILDS confman_platform)
endif()

# The same with the code that macOS runs: no barrier of the whole process, and no futex.
confman_platform_suite(confman_portable)
target_compile_definitions(confman_portable PRIVATE CONFMAN_PORTABLE_THREADS)
set_property(GLOBAL APPEND PROPERTY CONFMAN_SUITES confman_portable)
confman_doctest(confman_portable network)

# A process that exits while a DLL's static map runs.
if(WIN32)
  add_library(confman_exit_library SHARED net/threads/exit_library.cpp)
  target_link_libraries(confman_exit_library PRIVATE confman::confman)
  if(MINGW)
    target_link_options(confman_exit_library PRIVATE -static)
  endif()
  confman_own_target(confman_exit_library)
  add_executable(confman_exit net/threads/exit.cpp)
  target_link_libraries(confman_exit PRIVATE confman_exit_library)
  confman_own_target(confman_exit)
  add_test(NAME confman_exit COMMAND confman_exit "${CMAKE_CURRENT_BINARY_DIR}/exit-data")
  set_tests_properties(confman_exit PROPERTIES TIMEOUT 120 LABELS all PASS_REGULAR_EXPRESSION "all destroyed")
endif()
