# A map whose log is an SQLite database (docs/develop/custom-policies.md).
add_executable(own_storage main.cpp sqlite_log.cpp)
# Newer versions of CMake have renamed the target, and warn about the old name.
target_link_libraries(own_storage PRIVATE confman::confman
                      $<IF:$<TARGET_EXISTS:SQLite3::SQLite3>,SQLite3::SQLite3,SQLite::SQLite3>)
confman_own_target(own_storage)

if(CONFMAN_BUILD_TESTS)
  add_test(NAME own_storage COMMAND own_storage)
  add_test(NAME own_storage_conformance COMMAND own_storage --conformance)
  set_tests_properties(own_storage own_storage_conformance PROPERTIES TIMEOUT 120 LABELS "ci;program")
endif()
