# The programs that the tests of real processes start, and a CTest test for each of their files.

function(confman_test_program name)  # source...
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE confman::confman $<TARGET_NAME_IF_EXISTS:confman::tls>)
  target_compile_definitions(${name} PRIVATE $<$<TARGET_EXISTS:confman::tls>:HOST_HAS_TLS>)
  confman_own_target(${name})
endfunction()
confman_test_program(confman_cli_host net/system/cli/host.cpp)
confman_test_program(confman_kill net/system/kill/locks.cpp net/system/kill/node.cpp)
confman_test_program(confman_rollout_process net/system/rollouts/process.cpp)
confman_test_program(confmand_test_shop net/system/confmand/shop.cpp)

# The usual member is the README's own program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ../README.md)
file(READ ../README.md readme)
string(REGEX REPLACE ".*<!-- file: billing.cpp -->\n```cpp\n([^`]*)```.*" "\\1" readme "${readme}")
file(CONFIGURE OUTPUT billing.cpp CONTENT "@readme@" @ONLY)
add_executable(billing "${CMAKE_CURRENT_BINARY_DIR}/billing.cpp")
target_link_libraries(billing PRIVATE confman::node)
confman_own_target(billing)

if(NOT LINUX OR CMAKE_CROSSCOMPILING OR NOT (CONFMAN_CLI AND CONFMAN_TLS AND CONFMAN_DAEMON))
  message(STATUS "confman: CTest runs real processes only on Linux, with CONFMAN_CLI, _TLS and _DAEMON")
  return()
endif()
add_executable(confman_node_server net/system/node_server.cpp)
target_link_libraries(confman_node_server PRIVATE confman::node)
confman_own_target(confman_node_server)
add_executable(confman_ending_server net/system/rollouts/ending_server.cpp)
target_link_libraries(confman_ending_server PRIVATE confman::node)
confman_own_target(confman_ending_server)
# This is the README's program too, with the printing of its probes as the server's own work.
string(REGEX REPLACE "confman::wait_for_stop_signal[^\n]*own work[^\n]*" "print_probes(\"server\", workers, &node);"
       probed "${readme}")
file(CONFIGURE OUTPUT billing_with_probes.cpp CONTENT "#include \"probes.hpp\"\n@probed@" @ONLY)
add_executable(billing_with_probes "${CMAKE_CURRENT_BINARY_DIR}/billing_with_probes.cpp")
target_include_directories(billing_with_probes PRIVATE net/system)
target_link_libraries(billing_with_probes PRIVATE confman::node)
confman_own_target(billing_with_probes)

file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_LIST_DIR}" net/system/test_*.py)
# These take long, or need an installation, a browser, other tools or other platforms. They have own stages.
list(FILTER files EXCLUDE REGEX
  "^(test_(transcripts|endurance)|page/|cli/test_exports|platforms/test_(mixed|windows))")
foreach(file IN LISTS files)
  confman_test(${file} process COMMAND tests/net/run.sh -v tests/net/system/${file})
  if(file MATCHES "^(runbooks|rollouts|kill)/")
    set_tests_properties(${file} PROPERTIES COST 1)
  endif()
endforeach()
confman_test(demo process COMMAND tests/net/demo_test.sh)
confman_test(metrics process COMMAND tests/net/metrics_test.sh)
confman_test(service_example process COMMAND tests/net/service_example_test.sh)
if(CONFMAN_BUILD_BENCHMARKS)
  confman_test(state process BUILDS confman_state_bench COMMAND tests/net/state_test.sh)
endif()
