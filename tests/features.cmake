# The feature set: the files of each suite that test what the README describes. tests/run.sh builds only
# these, and CI also runs them under ASan and UBSan. The whole suites contain them too.

add_custom_target(confman_features)

# Builds some files of `suite`, with its libraries and flags, as the program confman_features_NAME.
function(confman_features name suite)  # file without its suffix...
  if(NOT TARGET ${suite})
    return()
  endif()
  set(target confman_features_${name})
  list(TRANSFORM ARGN APPEND .cpp)
  add_executable(${target} EXCLUDE_FROM_ALL ${ARGN})
  foreach(property LINK_LIBRARIES INCLUDE_DIRECTORIES COMPILE_DEFINITIONS)
    get_property(value TARGET ${suite} PROPERTY ${property})
    set_property(TARGET ${target} PROPERTY ${property} ${value})
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  confman_own_target(${target})
  add_dependencies(confman_features ${target})
  confman_doctest(${target} features TIER usual BUILDS ${target})
endfunction()

# The longest come first.
confman_features(cluster confman_net net/config_map_cluster net/config_map_failover net/config_map_history
                 net/config_map_locks)
confman_features(map confman_net net/config_map_members net/config_map_restore net/config_map_settings
                 net/config_map_transactions net/config_map_watches)
confman_features(clients confman_client_tests net/client/calls net/client/leases net/client/safe_changes)
confman_features(partitions confman_partition_net net/partition/partition_calls
                 net/partition/partition_cluster)
confman_features(readers confman_reader_net net/reader/reader_calls net/reader/reader_settings)
confman_features(node confman_node_tests net/node/running_nodes)
confman_features(tls confman_tls_tests net/tls/clusters)
confman_features(c confman_c_tests net/c/operations)
confman_features(files confman_files_tests files/nested_test files/lines_test files/line_stores_test)
confman_features(storage confman_storage storage/log_recovery_test)
confman_features(raft confman_paper paper/figure_2_append_entries paper/figure_2_request_vote
                 paper/figure_2_servers paper/figure_7 paper/section_5)

# This runs seeds as confman_sim does, but has neither the simulator's own tests nor the coverage marks.
if(CONFMAN_SIM)
  add_executable(confman_seeds EXCLUDE_FROM_ALL sim/main.cpp sim/marks.cpp sim/report.cpp sim/workers.cpp)
  file(CONFIGURE OUTPUT unmarked/marks_table.inc CONTENT "")
  target_include_directories(confman_seeds PRIVATE . "${CMAKE_CURRENT_BINARY_DIR}/unmarked")
  target_compile_definitions(confman_seeds PRIVATE CONFMAN_SIM_WITHOUT_PARTITIONS)
  target_link_libraries(confman_seeds PRIVATE confman::confman confman::sim confman_doctest)
  confman_own_target(confman_seeds)
endif()
