# Members that talk over the host's own message bus (docs/develop/custom-policies.md).
add_executable(own_transport bus_transport.cpp main.cpp)
target_link_libraries(own_transport PRIVATE confman::confman)
confman_own_target(own_transport)

if(CONFMAN_BUILD_TESTS)
  add_test(NAME own_transport COMMAND own_transport)
  add_test(NAME own_transport_conformance COMMAND own_transport --conformance)
  set_tests_properties(own_transport own_transport_conformance PROPERTIES TIMEOUT 120 LABELS "ci;program")
endif()
