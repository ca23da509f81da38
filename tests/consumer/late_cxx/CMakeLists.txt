# A project may enable C++ after it has found confman.
cmake_minimum_required(VERSION 3.16)
project(late_cxx LANGUAGES C)

find_package(confman REQUIRED)
enable_language(CXX)
add_executable(consumer ../main.cpp)
target_link_libraries(consumer PRIVATE confman::confman)
