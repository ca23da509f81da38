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
