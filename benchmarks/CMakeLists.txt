# The benchmarks use the temporary directory of the tests.
include_directories("${PROJECT_SOURCE_DIR}/tests")

# confman_benchmark(name library source...) makes the program confman_NAME.
function(confman_benchmark name library)
  add_executable(confman_${name} ${ARGN})
  target_link_libraries(confman_${name} PRIVATE ${library})
  confman_own_target(confman_${name})
endfunction()

foreach(name aged_bench clients_bench history_bench live_bench partitions_bench read_bench readers_bench
             setting_bench state_bench settings_program small_member)
  confman_benchmark(${name} confman::confman ${name}.cpp)
endforeach()
confman_benchmark(parts_bench confman::confman parts_bench.cpp raw_limits.cpp)
confman_benchmark(soak_bench confman::confman soak_bench.cpp raw_limits.cpp)
confman_benchmark(separate_maps_study confman::confman studies/separate_maps.cpp)

confman_benchmark(cluster_bench confman::confman cluster_bench.cpp against_etcd.cpp against_limits.cpp
                  against_peers.cpp deployment.cpp footprint.cpp growth.cpp latency.cpp measured.cpp
                  member.cpp raw_limits.cpp recovery.cpp slow_sync.cpp transfers.cpp)
# As one file, the headers that they share are compiled once.
set_target_properties(confman_cluster_bench PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)

if(TARGET confman::node)
  confman_benchmark(node_bench confman::node node_bench.cpp)
  confman_benchmark(node_program confman::node ../examples/adopt.cpp)
endif()

if(TARGET confman::c)
  target_link_libraries(confman_setting_bench PRIVATE confman::c)
  target_compile_definitions(confman_setting_bench PRIVATE BENCH_WITH_C_API)
endif()

if(TARGET confman::tls)
  confman_benchmark(tls_bench confman::tls tls_bench.cpp measured.cpp member.cpp)
  set_target_properties(confman_tls_bench PROPERTIES UNITY_BUILD ON)
  confman_benchmark(holders_bench confman::tls holders_bench.cpp)
  set_property(TARGET confman_tls_bench confman_holders_bench APPEND PROPERTY COMPILE_DEFINITIONS
               MAKE_CERTIFICATES="${PROJECT_SOURCE_DIR}/tools/make-certificates.sh")
endif()

if(LINUX)
  target_link_options(confman_settings_program PRIVATE LINKER:--gc-sections)
  target_link_options(confman_small_member PRIVATE LINKER:--gc-sections)
endif()

if(TARGET confman_cli)
  confman_benchmark(changes_bench confman::confman changes_bench.cpp)
  target_compile_definitions(confman_changes_bench PRIVATE COMMAND_LINE="$<TARGET_FILE:confman_cli>")
  confman_benchmark(waits_bench confman::node waits_bench.cpp deployment.cpp raw_limits.cpp)
  target_compile_definitions(confman_waits_bench PRIVATE COMMAND_LINE="$<TARGET_FILE:confman_cli>")
  add_dependencies(confman_changes_bench confman_cli)
  add_dependencies(confman_waits_bench confman_cli)
endif()
