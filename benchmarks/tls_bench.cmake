if(TARGET confman::tls)
  add_executable(confman_tls_bench tls_bench.cpp measured.cpp member.cpp)
  set_target_properties(confman_tls_bench PROPERTIES UNITY_BUILD ON)
  target_link_libraries(confman_tls_bench PRIVATE confman::tls)
  target_compile_definitions(confman_tls_bench PRIVATE
                             MAKE_CERTIFICATES="${PROJECT_SOURCE_DIR}/tools/make-certificates.sh")
  confman_own_target(confman_tls_bench)
endif()
