# The programs of demo.sh: a server that embeds confman, and confman_load, which loads and checks confmand.

add_executable(demo_server server.cpp)
target_link_libraries(demo_server PRIVATE confman::node)
confman_own_target(demo_server)

if(NOT TARGET confmand)
  return()
endif()
include("${PROJECT_SOURCE_DIR}/cmake/confman-server-libraries.cmake")
include("${PROJECT_SOURCE_DIR}/cmake/confman-httplib.cmake")
if(NOT TARGET httplib::httplib)
  message(STATUS "confman: cpp-httplib was not found, so confman_load is not built. Install it (Debian: "
                 "libcpp-httplib-dev and pkg-config).")
  return()
endif()

add_executable(confman_load
  confman_load.cpp
  corpus.cpp
  load_check.cpp
  load_client.cpp
  load_writes.cpp
  ../../tools/confmand/percent.cpp)
target_include_directories(confman_load PRIVATE ../../tools)
set_target_properties(confman_load PROPERTIES UNITY_BUILD ON)
target_compile_features(confman_load PRIVATE cxx_std_20)
find_package(Threads REQUIRED)
target_link_libraries(confman_load PRIVATE httplib::httplib confmand_libraries Threads::Threads)
confman_own_target(confman_load)
