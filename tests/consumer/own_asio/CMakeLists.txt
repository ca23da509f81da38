cmake_minimum_required(VERSION 3.25)
project(confman_consumer_own_asio LANGUAGES CXX)

find_package(confman REQUIRED)
add_executable(server main.cpp)
target_link_libraries(server PRIVATE confman::isolated)
