confman_suite(confman_client_tests net/client 300)
confman_batches(confman_client_tests "net/client/*.cpp")
if(TARGET confman::tls)
  target_link_libraries(confman_client_tests PRIVATE confman::tls)
  target_compile_definitions(confman_client_tests PRIVATE
                             MAKE_CERTIFICATES="${PROJECT_SOURCE_DIR}/tools/make-certificates.sh")
else()
  set_source_files_properties(net/client/tls.cpp PROPERTIES HEADER_FILE_ONLY ON)
endif()
