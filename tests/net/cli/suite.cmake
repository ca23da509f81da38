# The command line: its parts without I/O.
if(TARGET confman_cli)
  confman_suite(confman_cli_tests net/cli)
  confman_batches(confman_cli_tests "net/cli/*.cpp")
  target_link_libraries(confman_cli_tests PRIVATE confman_cli_parts)
endif()
