# confman_check judges histories of any map that writes them as JSON lines (docs/format/history.md).
add_executable(confman_check confman_check.cpp)
target_link_libraries(confman_check PRIVATE confman::check)
confman_own_target(confman_check)
if(CONFMAN_BUILD_TESTS AND NOT WIN32 AND NOT CMAKE_CROSSCOMPILING)  # shell scripts start it
  add_test(NAME confman_check_program
           COMMAND "${PROJECT_SOURCE_DIR}/tests/check/confman_check_test.sh" $<TARGET_FILE:confman_check>)
  if(TARGET confman_sim)
    add_test(NAME confman_check_simulated COMMAND "${PROJECT_SOURCE_DIR}/tests/check/simulated_test.sh"
                                                  $<TARGET_FILE:confman_check> $<TARGET_FILE:confman_sim>)
    set_tests_properties(confman_check_simulated PROPERTIES TIMEOUT 120 LABELS "ci;program")
  endif()
  set_tests_properties(confman_check_program PROPERTIES TIMEOUT 60 LABELS "ci;program")
endif()
