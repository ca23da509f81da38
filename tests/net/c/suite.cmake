# The C API, through the shared library. tests/net/system/test_c_api.py runs its examples.
if(NOT confman_c_programs)
  return()
endif()
confman_suite(confman_c_tests net/c)
confman_batches(confman_c_tests "net/c/*.cpp")
# It has its own target, because the suite's precompiled header is C++.
add_library(confman_from_c OBJECT net/c/from_c.c)
target_link_libraries(confman_from_c PUBLIC confman::c)
confman_own_c_target(confman_from_c)
target_link_libraries(confman_c_tests PRIVATE confman_from_c)

# With confman::node, the program gets no precompiled header, which would include standalone Asio first.
find_path(BOOST_ASIO_INCLUDE_DIR boost/asio/io_context.hpp DOC "Directory that holds boost/asio")
if(BOOST_ASIO_INCLUDE_DIR)
  add_executable(confman_boost_first consumer/boost_first.cpp)
  target_include_directories(confman_boost_first SYSTEM PRIVATE "${BOOST_ASIO_INCLUDE_DIR}")
  target_link_libraries(confman_boost_first PRIVATE confman::node)
  confman_own_target(confman_boost_first)
endif()
