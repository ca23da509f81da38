# Builds the programs against the installation in CONFMAN_PREFIX. releases.sh does so once for each version.
cmake_minimum_required(VERSION 3.25)
project(confman_mixed CXX)

# Another installation on this machine must not be found, because the test would then compare wrong versions.
find_package(confman REQUIRED PATHS "${CONFMAN_PREFIX}" NO_DEFAULT_PATH)
add_executable(udp_member udp_member.cpp)
target_link_libraries(udp_member PRIVATE confman::confman)
if(confman_VERSION VERSION_GREATER_EQUAL 0.2.0)
  add_executable(peer peer.cpp)
  target_link_libraries(peer PRIVATE confman::confman confman::tls)
endif()
