# One application, twice: in simulated clusters, and in a real one.
add_library(port_allocator_code OBJECT port_allocator.cpp)
target_link_libraries(port_allocator_code PUBLIC confman::confman)
confman_own_target(port_allocator_code)

add_executable(port_allocator serve.cpp)
target_link_libraries(port_allocator PRIVATE port_allocator_code)
confman_own_target(port_allocator)

add_executable(port_allocator_sim simulate.cpp)
target_link_libraries(port_allocator_sim PRIVATE port_allocator_code confman::sim)
confman_own_target(port_allocator_sim)

if(CONFMAN_BUILD_TESTS AND NOT WIN32 AND NOT CMAKE_CROSSCOMPILING)  # shell scripts start it
  add_test(NAME port_allocator_simulated
           COMMAND "${PROJECT_SOURCE_DIR}/tests/sim/application_test.sh" $<TARGET_FILE:port_allocator_sim>
                   150)
  set_tests_properties(port_allocator_simulated PROPERTIES TIMEOUT 300 LABELS "ci;program")
endif()
