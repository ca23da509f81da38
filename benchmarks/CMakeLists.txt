# The benchmarks use the temporary directory of the tests.
include_directories("${PROJECT_SOURCE_DIR}/tests")

add_executable(confman_cluster_bench cluster_bench.cpp against_etcd.cpp against_limits.cpp against_peers.cpp
                                     deployment.cpp footprint.cpp growth.cpp latency.cpp measured.cpp
                                     member.cpp raw_limits.cpp recovery.cpp slow_sync.cpp transfers.cpp)
# As one file, the headers that they share are compiled once.
set_target_properties(confman_cluster_bench PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_link_libraries(confman_cluster_bench PRIVATE confman::confman)
confman_own_target(confman_cluster_bench)

if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/read_bench.cpp")
  add_executable(confman_read_bench read_bench.cpp)
  target_link_libraries(confman_read_bench PRIVATE confman::confman)
  confman_own_target(confman_read_bench)
endif()

add_executable(confman_history_bench history_bench.cpp)
target_link_libraries(confman_history_bench PRIVATE confman::confman)
confman_own_target(confman_history_bench)

add_executable(confman_state_bench state_bench.cpp)
target_link_libraries(confman_state_bench PRIVATE confman::confman)
confman_own_target(confman_state_bench)

add_executable(confman_setting_bench setting_bench.cpp)
target_link_libraries(confman_setting_bench PRIVATE confman::confman)
confman_own_target(confman_setting_bench)
if(TARGET confman::c)
  target_link_libraries(confman_setting_bench PRIVATE confman::c)
  target_compile_definitions(confman_setting_bench PRIVATE BENCH_WITH_C_API)
endif()

add_executable(confman_soak_bench soak_bench.cpp raw_limits.cpp)
target_link_libraries(confman_soak_bench PRIVATE confman::confman)
confman_own_target(confman_soak_bench)

add_executable(confman_live_bench live_bench.cpp)
target_link_libraries(confman_live_bench PRIVATE confman::confman)
confman_own_target(confman_live_bench)

if(TARGET confman::tls)
  add_executable(confman_tls_bench tls_bench.cpp measured.cpp member.cpp)
  set_target_properties(confman_tls_bench PROPERTIES UNITY_BUILD ON)
  add_executable(confman_holders_bench holders_bench.cpp)
  foreach(target confman_tls_bench confman_holders_bench)
    target_link_libraries(${target} PRIVATE confman::tls)
    target_compile_definitions(${target} PRIVATE
                               MAKE_CERTIFICATES="${PROJECT_SOURCE_DIR}/tools/make-certificates.sh")
    confman_own_target(${target})
  endforeach()
endif()

add_executable(confman_clients_bench clients_bench.cpp)
target_link_libraries(confman_clients_bench PRIVATE confman::confman)
confman_own_target(confman_clients_bench)

add_executable(confman_parts_bench parts_bench.cpp raw_limits.cpp)
target_link_libraries(confman_parts_bench PRIVATE confman::confman)
confman_own_target(confman_parts_bench)

add_executable(confman_separate_maps_study studies/separate_maps.cpp)
target_link_libraries(confman_separate_maps_study PRIVATE confman::confman)
confman_own_target(confman_separate_maps_study)

foreach(name aged_bench readers_bench partitions_bench settings_program small_member)
  add_executable(confman_${name} ${name}.cpp)
  target_link_libraries(confman_${name} PRIVATE confman::confman)
  confman_own_target(confman_${name})
endforeach()

if(LINUX)
  target_link_options(confman_settings_program PRIVATE LINKER:--gc-sections)
  target_link_options(confman_small_member PRIVATE LINKER:--gc-sections)
endif()

if(TARGET confman_cli)
  add_executable(confman_changes_bench changes_bench.cpp)
  target_link_libraries(confman_changes_bench PRIVATE confman::confman)
  target_compile_definitions(confman_changes_bench PRIVATE COMMAND_LINE="$<TARGET_FILE:confman_cli>")
  add_dependencies(confman_changes_bench confman_cli)
  confman_own_target(confman_changes_bench)
endif()
