# The examples. They link the compiled library, as most hosts do.

set(quickstarts quickstart_blocking transactions live_settings scope history clocks lock elected services
                barrier counter rate_limit client reader partitions)

# clang 14 has no coroutines that libstdc++ 12 and Asio accept.
include(CheckCXXSourceCompiles)
block(SCOPE_FOR VARIABLES)
  set(CMAKE_CXX_STANDARD 20)
  set(CMAKE_REQUIRED_LIBRARIES confman::dependencies)
  check_cxx_source_compiles("
    #include <asio/detail/config.hpp>
    #if !defined(ASIO_HAS_CO_AWAIT)
    #error no coroutines
    #endif
    int main() {}" CONFMAN_HAS_COROUTINES)
endblock()
if(CONFMAN_HAS_COROUTINES)
  list(APPEND quickstarts quickstart follow_keys)
endif()

foreach(name ${quickstarts})
  add_executable(${name} ${name}.cpp)
  target_link_libraries(${name} PRIVATE confman::confman)
  confman_own_target(${name})
  # Their time is spent in the library; to optimise them would take longer than all of them run.
  target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU,Clang>:${confman_unoptimised}>)
endforeach()
add_executable(adopt adopt.cpp)
target_link_libraries(adopt PRIVATE confman::node)
confman_own_target(adopt)
if(TARGET confman::files)
  add_executable(import_file import_file.cpp)
  target_link_libraries(import_file PRIVATE confman::files)
  confman_own_target(import_file)
endif()

# They are run, too, each on a new directory. Some listen at the same port.
function(run_example name output)  # then arguments
  add_test(NAME example_${name} COMMAND ${name} ${ARGN})
  set_tests_properties(example_${name} PROPERTIES TIMEOUT 120 LABELS "ci;program"
                       RESOURCE_LOCK port_of_examples
                       FIXTURES_REQUIRED new_directories PASS_REGULAR_EXPRESSION "${output}")
endfunction()
if(CONFMAN_BUILD_TESTS)
  # The example `client` needs a cluster, so confman_client_tests starts it, through a shell.
  if(NOT WIN32 AND NOT CMAKE_CROSSCOMPILING)
    add_dependencies(confman_client_tests client)
    target_compile_definitions(confman_client_tests PRIVATE CLIENT_EXAMPLE="$<TARGET_FILE:client>")
  endif()

  # The directories are also removed afterwards, because each has a preallocated log.
  foreach(phase IN ITEMS SETUP CLEANUP)
    string(TOLOWER "examples_${phase}" name)
    add_test(NAME ${name} COMMAND "${CMAKE_COMMAND}" -E rm -rf data settings jobs follow_keys.revision)
    set_tests_properties(${name} PROPERTIES LABELS "ci;program" FIXTURES_${phase} new_directories)
  endforeach()
  run_example(transactions "/billing/rate = 5")
  run_example(scope "/prod/search/rate = 100")
  run_example(history "rate 5, by alice: both are in the contract")
  run_example(clocks "the shop sends.*the store packs")
  run_example(lock "refused: by the first, which was paused")
  run_example(counter "1 101")
  run_example(reader "without the relay the rate is .*without anybody the rate is ")
  run_example(partitions "/accounts/bob = 130")
  if(TARGET confman::files)
    file(CONFIGURE OUTPUT app.yaml CONTENT "billing:\n  rate: 5\n")
    run_example(import_file "/prod/billing/rate: .new. -> 5" app.yaml /prod/)
  endif()

  function(run_endless_example name text)  # then the arguments of one process each
    if(WIN32 OR CMAKE_CROSSCOMPILING)
      return()  # a shell script starts them
    endif()
    add_test(NAME example_${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_until.sh" "${text}"
                                          "$<TARGET_FILE:${name}>" ${ARGN})
    set_tests_properties(example_${name} PROPERTIES TIMEOUT 120 LABELS "ci;program"
                         RESOURCE_LOCK port_of_examples
                         FIXTURES_REQUIRED new_directories)
  endfunction()
  run_endless_example(adopt "4 workers" --confman-dev)
  # CTest fails a program that aborts, whatever it prints.
  add_test(NAME example_adopt_mistake COMMAND adopt --confman-nonsense)
  set_tests_properties(example_adopt_mistake PROPERTIES LABELS "ci;program"
                                                        PASS_REGULAR_EXPRESSION "^there is no flag")
  run_endless_example(live_settings "in eu-2" 1 2 3)
  run_endless_example(elected "round 3 is done" 1 2 3)
  run_endless_example(services "3 serve billing" 1 2 3)
  run_endless_example(barrier "goes on: all are there" 1 2 3)
  run_endless_example(rate_limit "30 calls in a second" 1 2 3)
  if(TARGET follow_keys)
    run_endless_example(follow_keys "was written" 1)
  endif()
endif()

if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  add_subdirectory(cluster)
  add_subdirectory(service)
else()
  message(STATUS "confman: examples/cluster and examples/service are servers for Linux, and are not built.")
endif()
add_subdirectory(own_transport)
add_subdirectory(metrics)
if(confman_c_programs)
  add_subdirectory(c)
endif()

find_package(SQLite3 QUIET)
if(SQLite3_FOUND)
  add_subdirectory(own_storage)
else()
  message(STATUS "confman: SQLite was not found, so examples/own_storage is not built. Install it (Debian: "
                 "libsqlite3-dev).")
endif()

if(TARGET confman::sim)
  add_subdirectory(simulation)
endif()
if(TARGET confman::check AND CONFMAN_HAS_RAPIDJSON)
  add_subdirectory(check)
endif()
