# The examples of the C API. tests/net/system/test_c_api.py runs them, and follow.py too.

add_executable(follow_c follow.c)
target_link_libraries(follow_c PRIVATE confman::c)
confman_own_c_target(follow_c)

find_path(BOOST_ASIO_INCLUDE_DIR boost/asio/io_context.hpp DOC "Directory that holds boost/asio")
if(NOT BOOST_ASIO_INCLUDE_DIR)
  message(STATUS "confman: Boost was not found, so examples/c/boost_server.cpp is not built. Install it "
                 "(Debian: libboost-dev).")
  return()
endif()
add_executable(boost_server boost_server.cpp)
target_include_directories(boost_server SYSTEM PRIVATE "${BOOST_ASIO_INCLUDE_DIR}")
target_link_libraries(boost_server PRIVATE confman::c Threads::Threads)
set_target_properties(boost_server PROPERTIES CXX_STANDARD 17)
confman_own_target(boost_server)
