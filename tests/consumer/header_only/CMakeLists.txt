cmake_minimum_required(VERSION 3.25)
project(confman_consumer_header_only LANGUAGES CXX)

find_package(confman 0.1 REQUIRED)
include(../strict.cmake)
# Two translation units: a body that is not inline would be defined twice.
add_executable(consumer ../main.cpp second.cpp)
confman_strict_consumer(consumer confman::header_only)

# The checkers beside the headers, and no file: this must do without RapidJSON.
add_executable(judge ../judge.cpp)
confman_strict_consumer(judge confman::header_only)
target_link_libraries(judge PRIVATE confman::check)
target_compile_definitions(judge PRIVATE CONFMAN_CONSUMER_WITHOUT_FILES)

# The implementation headers. A program with only a member needs the first three.
foreach(part core member network clients partitions)
  file(CONFIGURE OUTPUT ${part}.cpp CONTENT "#include <confman/impl/${part}.hpp>\n")
endforeach()
add_library(member_parts OBJECT ../main.cpp second.cpp core.cpp member.cpp network.cpp)
add_executable(compiled_once $<TARGET_OBJECTS:member_parts>)
add_executable(all_parts $<TARGET_OBJECTS:member_parts> clients.cpp partitions.cpp)
foreach(target member_parts compiled_once all_parts)
  confman_strict_consumer(${target} confman::header_only)
  target_compile_definitions(${target} PRIVATE CONFMAN_COMPILED)
  target_compile_options(${target} PRIVATE -g0)
endforeach()
