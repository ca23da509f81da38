# The simulation over a copy of the library whose rules the environment can break: tests/mutants.sh builds it.
cmake_minimum_required(VERSION 4.4)
project(confman_mutants LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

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
add_library(confman_simulator OBJECT ${simulator})
set_target_properties(confman_simulator PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 9)
add_executable(confman_sim "${copy}/src/core.cpp" "${copy}/src/group.cpp" "${copy}/src/map.cpp"
                           "${copy}/src/settings.cpp" "${copy}/src/transport.cpp"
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
set(fleet_logic control core group map partition_formats settings)
set(fleet_connections client reader service transport)
set(fleet_shells locks member)
foreach(batch fleet_logic fleet_connections fleet_shells)
  list(TRANSFORM ${batch} REPLACE ".+" "${copy}/src/\\0.cpp")
endforeach()
list(APPEND fleet_logic "${copy}/src/sim/disk.cpp")
add_executable(confman_fleet_sim "${root}/tests/unit/main.cpp" "${copy}/src/startup/membership_rules.cpp"
                                 "${copy}/src/startup/placement.cpp"
                                 "${copy}/src/startup/list_keeper.cpp")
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
set(rollout_logic control core map settings)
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
file(GLOB partition_worlds CONFIGURE_DEPENDS "${root}/tests/sim/partitions/*.cpp")
list(APPEND partition_worlds "${root}/tests/scale/partitions_worlds.cpp")
set(partition_logic core group map partition_formats partition_operations partitions check/linearizability
                    check/writes sim/disk sim/trace)
list(TRANSFORM partition_logic REPLACE ".+" "${copy}/src/\\0.cpp")
add_executable(confman_partition_sim "${root}/tests/unit/main.cpp")
foreach(batch partition_logic partition_worlds)
  add_library(${batch} OBJECT ${${batch}})
  target_compile_options(${batch} PRIVATE -O1)
  target_link_libraries(confman_partition_sim PRIVATE ${batch})
endforeach()
use_instrumented_copy(confman_partition_sim partition_logic partition_worlds)
