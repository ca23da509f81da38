# tests/newest.sh adds this suite to the project. It has the tests that use nlohmann/json and zstd, whose own
# suites take too long to build there.
function(confman_add_newest_tests)
  add_executable(confman_newest_tests tests/unit/settings/nlohmann.cpp tests/storage/snapshot_store_test.cpp)
  target_include_directories(confman_newest_tests PRIVATE tests)
  target_link_libraries(confman_newest_tests PRIVATE confman::confman confman_test_main)
  set_target_properties(confman_newest_tests PROPERTIES RUNTIME_OUTPUT_DIRECTORY tests)
  confman_own_target(confman_newest_tests)
endfunction()
cmake_language(DEFER CALL confman_add_newest_tests)
