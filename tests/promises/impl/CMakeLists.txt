# Builds programs of the releases from the implementation headers, without a library of confman.
cmake_minimum_required(VERSION 3.25)
project(confman_promises_impl CXX)

find_package(confman REQUIRED)
link_libraries(confman::header_only)
add_compile_definitions(CONFMAN_COMPILED)
add_compile_options(-Wall -Wextra)

foreach(part core settings member network clients partitions)
  file(CONFIGURE OUTPUT ${part}.cpp CONTENT "#include <confman/impl/${part}.hpp>\n")
  set_source_files_properties(${part}.cpp PROPERTIES COMPILE_OPTIONS -Werror)
endforeach()
add_library(member_parts OBJECT core.cpp settings.cpp member.cpp network.cpp)
link_libraries(member_parts)

add_executable(member ../api/headers_alone.cpp)
add_executable(client ../api/0.2.0/client.cpp clients.cpp)
add_executable(partitions ../api/0.2.0/partitions.cpp partitions.cpp)
