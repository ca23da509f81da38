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
  add_executable(shop_peer shop_peer.cpp)
  target_link_libraries(shop_peer PRIVATE confman::confman)
endif()
# A build between two releases has the older one's version number, so this looks for a header of 0.3.0.
if(EXISTS "${CONFMAN_PREFIX}/include/confman/api/locks/elected.hpp")
  add_executable(lease_peer lease_peer.cpp)
  target_link_libraries(lease_peer PRIVATE confman::confman)
endif()
if(EXISTS "${CONFMAN_PREFIX}/include/confman/partitioned_client.hpp")
  add_executable(config_peer config_peer.cpp)
  target_link_libraries(config_peer PRIVATE confman::confman)
endif()
