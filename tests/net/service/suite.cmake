confman_suite(confman_service_tests net/service 300)
confman_batches(confman_service_tests "net/service/*.cpp")
if(TARGET confman::tls)
  target_link_libraries(confman_service_tests PRIVATE confman::tls)
  target_compile_definitions(confman_service_tests PRIVATE
                             MAKE_CERTIFICATES="${PROJECT_SOURCE_DIR}/tools/make-certificates.sh")
endif()
