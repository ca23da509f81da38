# parcels, a small service that uses all of confman (examples/service/README.md), in two versions for the
# upgrade.

include("${PROJECT_SOURCE_DIR}/cmake/confman-httplib.cmake")
find_package(spdlog CONFIG QUIET)
if(NOT (TARGET confman::files AND TARGET confman::tls AND TARGET httplib::httplib AND spdlog_FOUND))
  message(STATUS "confman: examples/service is not built. It needs CONFMAN_FILES, CONFMAN_TLS, cpp-httplib "
                 "and spdlog (Debian: libcpp-httplib-dev pkg-config libspdlog-dev).")
  return()
endif()

# Most of the time of each file would go into the headers of Asio and the map: they are compiled together.
add_library(parcels_common OBJECT deployment.cpp first_values.cpp main.cpp nightly.cpp page.cpp routes.cpp)
set_target_properties(parcels_common PROPERTIES UNITY_BUILD ON)
target_link_libraries(parcels_common PUBLIC confman::confman confman::files confman::tls httplib::httplib
                                            spdlog::spdlog)
confman_own_target(parcels_common)

foreach(version 1 2)
  add_executable(parcels_${version} price_${version}.cpp)
  target_link_libraries(parcels_${version} PRIVATE parcels_common)
  confman_own_target(parcels_${version})
endforeach()
