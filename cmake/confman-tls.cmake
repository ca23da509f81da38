# confman::tls, TLS for members and clients (CONFMAN_TLS). It needs OpenSSL 3.

include_guard(GLOBAL)

find_package(OpenSSL 3.0 QUIET)
if(NOT OpenSSL_FOUND)
  message(FATAL_ERROR "confman: CONFMAN_TLS is ON and OpenSSL 3 was not found (Debian: libssl-dev)")
endif()

file(GLOB confman_tls_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/tls/*.cpp")
add_library(confman_tls STATIC ${confman_tls_sources})
add_library(confman::tls ALIAS confman_tls)
target_link_libraries(confman_tls PUBLIC confman::confman PRIVATE OpenSSL::SSL OpenSSL::Crypto
                                  ${CMAKE_DL_LIBS})
set_target_properties(confman_tls PROPERTIES EXPORT_NAME tls POSITION_INDEPENDENT_CODE ON)
# Compiling the common headers once for each file would take most of the time.
set_target_properties(confman_tls PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_options(confman_tls PRIVATE ${confman_small_code} ${confman_sections})
confman_own_target(confman_tls)
