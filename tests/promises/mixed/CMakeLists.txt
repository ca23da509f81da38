# Builds `peer` against the installation in CONFMAN_PREFIX. releases.sh does so once for each version.
cmake_minimum_required(VERSION 3.25)
project(confman_mixed CXX)

# Another installation on this machine must not be found, because the test would then compare wrong versions.
find_package(confman REQUIRED PATHS "${CONFMAN_PREFIX}" NO_DEFAULT_PATH)
add_executable(peer peer.cpp)
target_link_libraries(peer PRIVATE confman::confman confman::tls)
