# The simulation over a copy of the library whose rules the environment can break: tests/mutants.sh builds it.
cmake_minimum_required(VERSION 3.25)
project(confman_mutants LANGUAGES CXX)

set(root "${CMAKE_CURRENT_SOURCE_DIR}/../..")
set(copy "${CMAKE_BINARY_DIR}/source" CACHE PATH "What instrument.py has written")
include("${root}/cmake/confman-dependencies.cmake")
confman_find_dependencies()
find_path(DOCTEST_INCLUDE_DIR doctest/doctest.h REQUIRED DOC "Directory that holds doctest/doctest.h")

file(GLOB simulator CONFIGURE_DEPENDS "${copy}/src/sim/*.cpp")
list(FILTER simulator EXCLUDE REGEX "/partition_[a-z_]*\\.cpp$")  # the mutants are rules of one group
add_library(confman_simulator OBJECT ${simulator})
set_target_properties(confman_simulator PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 9)
add_executable(confman_sim "${copy}/src/clock.cpp" "${copy}/src/core.cpp" "${copy}/src/group.cpp"
                           "${copy}/src/map.cpp" "${copy}/src/settings.cpp" "${copy}/src/storage.cpp"
                           "${copy}/src/platform.cpp" "${copy}/src/transport.cpp" "${copy}/src/wire.cpp"
                           "${root}/tests/sim/main.cpp" "${root}/tests/sim/marks.cpp"
                           "${root}/tests/sim/report.cpp" "${root}/tests/sim/workers.cpp")
target_compile_definitions(confman_sim PRIVATE CONFMAN_SIM_WITHOUT_PARTITIONS)
target_link_libraries(confman_sim PRIVATE confman_simulator)
foreach(target confman_simulator confman_sim)
  target_compile_features(${target} PRIVATE cxx_std_20)
  target_compile_definitions(${target} PRIVATE CONFMAN_COMPILED)
  target_include_directories(${target} PRIVATE "${copy}/include" "${root}/tests" "${CMAKE_CURRENT_SOURCE_DIR}"
                                               "${DOCTEST_INCLUDE_DIR}")
  target_link_libraries(${target} PRIVATE confman::dependencies fmt::fmt)
  target_compile_options(${target} PRIVATE -O2)
endforeach()
