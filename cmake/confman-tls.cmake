# confman::tls, TLS for members and clients (CONFMAN_TLS). It needs OpenSSL 3.

include_guard(GLOBAL)

find_package(OpenSSL 3.0 QUIET)
if(NOT OpenSSL_FOUND)
  message(FATAL_ERROR "confman: CONFMAN_TLS is ON and OpenSSL 3 was not found (Debian: libssl-dev)")
endif()

file(GLOB confman_tls_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/tls/*.cpp")
add_library(confman_tls STATIC ${confman_tls_sources})
add_library(confman::tls ALIAS confman_tls)
target_link_libraries(confman_tls PUBLIC confman::confman PRIVATE OpenSSL::SSL OpenSSL::Crypto)
set_target_properties(confman_tls PROPERTIES EXPORT_NAME tls POSITION_INDEPENDENT_CODE ON)
if(PROJECT_IS_TOP_LEVEL AND NOT CONFMAN_SANITIZE)
  # Most of the time of each file would go into the headers that all read.
  set_target_properties(confman_tls PROPERTIES UNITY_BUILD ON)
endif()
confman_own_target(confman_tls)

# A component of its own: the Debian package has the library alone.
function(confman_install_tls)
  set(directory "${CMAKE_INSTALL_LIBDIR}/cmake/confman")
  install(TARGETS confman_tls EXPORT confman-tls-targets COMPONENT tls)
  install(EXPORT confman-tls-targets NAMESPACE confman:: DESTINATION "${directory}" COMPONENT tls)
  # Programs that don't link confman::tls need no OpenSSL, also where it is installed.
  file(CONFIGURE OUTPUT package/confman-tls.cmake @ONLY CONTENT [[
find_package(OpenSSL 3.0 QUIET)
if(TARGET OpenSSL::SSL)
  include("${CMAKE_CURRENT_LIST_DIR}/confman-tls-targets.cmake")
  set(confman_tls_FOUND TRUE)
elseif(NOT confman_FIND_QUIETLY)
  message(STATUS "confman: without OpenSSL 3 (Debian: libssl-dev) there is no confman::tls")
endif()
]])
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/package/confman-tls.cmake" DESTINATION "${directory}"
          COMPONENT tls)
  install(PROGRAMS "${PROJECT_SOURCE_DIR}/tools/make-certificates.sh" TYPE BIN
          RENAME confman-make-certificates COMPONENT tls)
endfunction()
if(CONFMAN_INSTALL)
  cmake_language(DEFER CALL confman_install_tls)  # after the rule that removes what an older version has left
endif()
