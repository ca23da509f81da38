# The simulation over a copy of the library whose rules the environment can break: tests/mutants.sh builds it.
cmake_minimum_required(VERSION 3.25)
project(confman_mutants LANGUAGES CXX)

set(root "${CMAKE_CURRENT_SOURCE_DIR}/../..")
set(copy "${CMAKE_BINARY_DIR}/source" CACHE PATH "What instrument.py has written")
include("${root}/cmake/confman-dependencies.cmake")
confman_find_dependencies()
find_path(DOCTEST_INCLUDE_DIR doctest/doctest.h REQUIRED DOC "Directory that holds doctest/doctest.h")

function(use_instrumented_copy)
  foreach(target ${ARGN})
    target_compile_features(${target} PRIVATE cxx_std_20)
    target_compile_definitions(${target} PRIVATE CONFMAN_COMPILED DOCTEST_CONFIG_USE_STD_HEADERS)
    target_include_directories(${target} PRIVATE "${copy}/include" "${root}/tests"
                                                 "${CMAKE_CURRENT_SOURCE_DIR}" "${DOCTEST_INCLUDE_DIR}")
    target_link_libraries(${target} PRIVATE confman::dependencies fmt::fmt)
    target_compile_options(${target} PRIVATE -g0)
  endforeach()
endfunction()

file(GLOB simulator CONFIGURE_DEPENDS "${copy}/src/sim/*.cpp")
list(FILTER simulator EXCLUDE REGEX "/partition_[a-z_]*\\.cpp$")  # the mutants are rules of one group
add_library(confman_simulator OBJECT ${simulator})
set_target_properties(confman_simulator PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 9)
add_executable(confman_sim "${copy}/src/clock.cpp" "${copy}/src/core.cpp" "${copy}/src/group.cpp"
                           "${copy}/src/map.cpp" "${copy}/src/settings.cpp" "${copy}/src/storage.cpp"
                           "${copy}/src/platform.cpp" "${copy}/src/transport.cpp" "${copy}/src/wire.cpp"
                           "${copy}/src/setting_values.cpp"
                           "${root}/tests/sim/main.cpp" "${root}/tests/sim/marks.cpp"
                           "${root}/tests/sim/report.cpp" "${root}/tests/sim/workers.cpp")
target_compile_definitions(confman_sim PRIVATE CONFMAN_SIM_WITHOUT_PARTITIONS)
target_link_libraries(confman_sim PRIVATE confman_simulator)
use_instrumented_copy(confman_simulator confman_sim)
foreach(target confman_simulator confman_sim)
  target_compile_options(${target} PRIVATE -O2)
endforeach()

# The simulation of a fleet. Its sources are compiled in batches, and only those that it spends time in are
# optimised, because the build takes longer than the search.
file(GLOB fleet_tests CONFIGURE_DEPENDS "${root}/tests/fleet/*.cpp")
file(GLOB fleet_logic CONFIGURE_DEPENDS "${copy}/src/*.cpp")
list(FILTER fleet_logic EXCLUDE REGEX
     "/(host_[a-z]*|local_cluster|partitioned_[a-z]*|prometheus|restore)\\.cpp$")
set(fleet_connections reader_adapter service transport)
set(fleet_shells client config_map lock runtime)
foreach(batch fleet_connections fleet_shells)
  list(TRANSFORM ${batch} REPLACE ".+" "${copy}/src/\\0.cpp")
  list(REMOVE_ITEM fleet_logic ${${batch}})
endforeach()
list(APPEND fleet_logic "${copy}/src/sim/disk.cpp")
add_executable(confman_fleet_sim "${root}/tests/unit/main.cpp")
foreach(batch fleet_logic fleet_connections fleet_tests fleet_shells)
  add_library(${batch} OBJECT ${${batch}})
  set_target_properties(${batch} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  target_link_libraries(confman_fleet_sim PRIVATE ${batch})
endforeach()
use_instrumented_copy(confman_fleet_sim fleet_logic fleet_connections fleet_tests fleet_shells)
foreach(target fleet_logic fleet_connections fleet_tests)
  target_compile_options(${target} PRIVATE -O1)
endforeach()

# The simulation of readers, with only its worlds of rollouts. It needs no part of the library that does I/O.
file(GLOB rollout_tests CONFIGURE_DEPENDS "${root}/tests/scale/readers_*.cpp")
list(FILTER rollout_tests EXCLUDE REGEX "/readers_(faults|many)\\.cpp$")
set(rollout_logic catalog control core fleet gossip map platform process reader_feed rollout setting_values
                  settings wire)
list(TRANSFORM rollout_logic REPLACE ".+" "${copy}/src/\\0.cpp")
add_executable(confman_rollout_sim "${root}/tests/unit/main.cpp")
foreach(batch rollout_logic rollout_tests)
  add_library(${batch} OBJECT ${${batch}})
  set_target_properties(${batch} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  target_compile_options(${batch} PRIVATE -O1)
  target_link_libraries(confman_rollout_sim PRIVATE ${batch})
endforeach()
use_instrumented_copy(confman_rollout_sim rollout_logic rollout_tests)

# The simulation of partitions. It needs no part of the library that uses Asio.
file(GLOB partition_worlds CONFIGURE_DEPENDS "${copy}/src/sim/partition_*.cpp")
list(APPEND partition_worlds transaction_bodies.cpp "${root}/tests/scale/partitions_worlds.cpp")
set(partition_logic clock config_space core group health health_values map partition_backup
                    partition_backup_file partition_host partition_operations partition_stop
                    partition_survivors partition_watch_gate partition_watches platform router
                    router_over_host shared_log shared_round storage wire check/linearizability check/writes
                    sim/disk sim/trace)
list(TRANSFORM partition_logic REPLACE ".+" "${copy}/src/\\0.cpp")
add_executable(confman_partition_sim "${root}/tests/unit/main.cpp")
foreach(batch partition_logic partition_worlds)
  add_library(${batch} OBJECT ${${batch}})
  target_compile_options(${batch} PRIVATE -O1)
  target_link_libraries(confman_partition_sim PRIVATE ${batch})
endforeach()
use_instrumented_copy(confman_partition_sim partition_logic partition_worlds)
