# The command line: its parts without I/O, and the program that tests/net/cli_test.sh points it at.
if(TARGET confman_cli)
  confman_suite(confman_cli_tests net/cli 300)
  confman_batches(confman_cli_tests "net/cli/*.cpp")
  target_link_libraries(confman_cli_tests PRIVATE confman_cli_parts)

  add_executable(confman_cli_host net/cli/host/main.cpp)
  target_link_libraries(confman_cli_host PRIVATE confman::confman)
  if(TARGET confman::tls)
    target_link_libraries(confman_cli_host PRIVATE confman::tls)
    target_compile_definitions(confman_cli_host PRIVATE HOST_HAS_TLS)
  endif()
  confman_own_target(confman_cli_host)
endif()
