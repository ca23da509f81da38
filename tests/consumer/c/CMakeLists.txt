# A project without C++ uses an installed confman. The stage `find_package` hides the C++ dependencies.
cmake_minimum_required(VERSION 3.16)
project(c_consumer LANGUAGES C)

find_package(confman REQUIRED)
if(TARGET confman::dependencies OR NOT confman_c_FOUND)
  message(FATAL_ERROR "the package has looked for Asio, or has not found the C API")
endif()
add_executable(follow ../../../examples/c/follow.c)
target_link_libraries(follow PRIVATE confman::c)

# A C++17 project asks for the component, and gets no newer standard through it.
enable_language(CXX)
find_package(confman REQUIRED COMPONENTS c)
get_target_property(features confman::c INTERFACE_COMPILE_FEATURES)
get_target_property(libraries confman::c INTERFACE_LINK_LIBRARIES)
if(TARGET confman::dependencies OR features OR libraries)
  message(FATAL_ERROR "confman::c imposes ${features} and ${libraries}")
endif()
