# One executable per folder; a folder without sources yet is skipped.

include(lib/ctest.cmake)

if(NOT TARGET doctest::doctest)
  find_package(doctest CONFIG QUIET)
endif()
if(NOT TARGET doctest::doctest)
  find_path(DOCTEST_INCLUDE_DIR doctest/doctest.h REQUIRED DOC "Directory that holds doctest/doctest.h")
  add_library(doctest::doctest INTERFACE IMPORTED)
  target_include_directories(doctest::doctest INTERFACE "${DOCTEST_INCLUDE_DIR}")
endif()

# With the standard headers doctest can print what has an operator<<, such as std::error_code. Its fast
# assertions compile to one call each; an exception in one fails the test case and ends it.
add_library(confman_doctest INTERFACE)
target_link_libraries(confman_doctest INTERFACE doctest::doctest)
target_compile_definitions(confman_doctest INTERFACE DOCTEST_CONFIG_USE_STD_HEADERS
                                                     DOCTEST_CONFIG_SUPER_FAST_ASSERTS)

# doctest's own body and main, compiled once for all suites.
add_library(confman_test_main OBJECT unit/main.cpp)
target_link_libraries(confman_test_main PUBLIC confman_doctest)
target_compile_features(confman_test_main PUBLIC cxx_std_20)
confman_own_target(confman_test_main)

add_custom_target(confman_network_suites)

# confman_suite(name folder [PARTS n]): an executable and a test of folder/*.cpp. A folder with a main.cpp
# of its own (other than unit, whose main is shared) does not get the shared one.
function(confman_suite name folder)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.cpp)
  set(main_source "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/main.cpp")
  set(link_main confman_test_main)
  if(folder STREQUAL "unit")
    file(GLOB sources CONFIGURE_DEPENDS unit/*/*.cpp)
  elseif(main_source IN_LIST sources)
    set(link_main confman_doctest)
  endif()
  if(NOT sources)
    return()
  endif()
  add_executable(${name} ${sources})
  target_include_directories(${name} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  target_link_libraries(${name} PRIVATE confman::confman ${link_main})
  confman_own_target(${name})
  # The library is compiled as it is shipped; of the tests themselves most of the time would go into code that
  # runs once. Only suites with long loops of their own gain from a little optimisation.
  if(CMAKE_BUILD_TYPE STREQUAL "Release" AND folder MATCHES "^(sim|storage|check|fleet)")
    target_compile_options(${name} PRIVATE -O1)
  elseif(CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(${name} PRIVATE ${confman_unoptimised})
  endif()
  set_property(GLOBAL APPEND PROPERTY CONFMAN_SUITES ${name})
  if(folder MATCHES "^net" AND NOT folder STREQUAL "net/cli")  # That one does no I/O.
    add_dependencies(confman_network_suites ${name})
    confman_doctest(${name} network ${ARGN})
  else()
    confman_doctest(${name} compute ${ARGN})
  endif()
endfunction()

# Sources of a suite that are compiled together, since most of their time goes into the headers that all of
# them read. Their unnamed namespaces become one.
option(CONFMAN_TEST_BATCHES "Compile tests in batches: less in all, more after a change of one file" ON)
function(confman_batches name)  # batches: patterns of files, in quotes, separated by spaces
  if(NOT CONFMAN_TEST_BATCHES)
    return()
  endif()
  set_target_properties(${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
    # doctest 2.5 would name each test case after its line, and the files of a batch share line numbers.
    target_compile_definitions(${name} PRIVATE DOCTEST_COUNTER=__COUNTER__)
  endif()
  set(number 0)
  foreach(patterns IN LISTS ARGN)
    separate_arguments(patterns)
    file(GLOB sources ${patterns})
    math(EXPR number "${number} + 1")
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP "${name}_${number}")
  endforeach()
endfunction()

confman_suite(confman_unit unit PARTS 2)
confman_batches(confman_unit
  "unit/core/[a-i]*.cpp" "unit/core/l*.cpp unit/core/[m-q]*.cpp" "unit/core/[r-z]*.cpp"
  "unit/group/[a-g]*.cpp" "unit/group/[h-z]*.cpp"
  "unit/node/*.cpp unit/watch/*.cpp unit/async/*.cpp unit/disk/[de]*.cpp"
  "unit/map/[bcfh]*.cpp unit/map/reclaimer*.cpp unit/map/tra*.cpp"
  "unit/map/l*.cpp unit/map/s[en]*.cpp unit/map/tri*.cpp" "unit/map/rev*.cpp unit/map/th*.cpp unit/map/u*.cpp"
  "unit/settings/fo*.cpp unit/settings/st*.cpp unit/settings/values.cpp unit/settings/w*.cpp"
  "unit/settings/fi*.cpp unit/settings/sp*.cpp unit/settings/value_*.cpp"
  "unit/clock/*.cpp unit/base/error_*.cpp unit/wire/[a-ln]*.cpp"
  "unit/monitor/*.cpp unit/service/*.cpp" "unit/client/*.cpp" "unit/catalog/*.cpp"
  "unit/control/*.cpp unit/rollout/*.cpp" "unit/process/*.cpp")
# Without optimisation their loops take longer than optimising them does.
set(confman_looping_tests unit/core/churn.cpp unit/core/joint_change.cpp unit/core/quorum_exhaustive.cpp
                          unit/core/random.cpp unit/core/snapshot_random.cpp storage/log_damage_test.cpp)
set_source_files_properties(${confman_looping_tests} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(CMAKE_BUILD_TYPE STREQUAL "Release" OR (CONFMAN_OPTIMISE_LOOPS AND NOT CONFMAN_SANITIZE))
  set_source_files_properties(${confman_looping_tests}
                              PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -O1)
endif()
confman_suite(confman_paper paper)
confman_batches(confman_paper "paper/*.cpp")
confman_suite(confman_storage storage)
confman_batches(confman_storage "storage/snapshot_*.cpp" "storage/log_[a-c]*.cpp storage/log_re[ac]*.cpp"
                "storage/conformance_*.cpp" "storage/[np]*.cpp storage/spare_*.cpp")
if(CONFMAN_SIM)
  file(GLOB partition_worlds CONFIGURE_DEPENDS sim/partitions/*.cpp)
  add_library(confman_partition_worlds STATIC ${partition_worlds})
  set_target_properties(confman_partition_worlds PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 9)
  target_include_directories(confman_partition_worlds PRIVATE .)
  target_link_libraries(confman_partition_worlds PUBLIC confman::sim)
  confman_own_target(confman_partition_worlds)

  confman_suite(confman_sim sim PARTS 2)
  confman_batches(confman_sim "sim/oracle_*_test.cpp sim/damage_test.cpp" "sim/report.cpp sim/workers.cpp"
                  "sim/disk_test.cpp sim/network_test.cpp sim/memory_test.cpp"
                  "sim/disk_wait_test.cpp sim/fence_test.cpp sim/crash_reporter_test.cpp"
                  "sim/operator_test.cpp sim/[pr]*_test.cpp sim/s[ht]*_test.cpp sim/[tu]*_test.cpp")
  target_link_libraries(confman_sim PRIVATE confman_partition_worlds confman::sim)
  target_compile_definitions(confman_sim PRIVATE SIM_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/sim/scripts")
  # A core of its own that counts the marks in sim/marks.toml: the linker has it before it comes to the
  # library's (ADR 10). Written anew whenever a file of the core changes.
  find_package(Python3 3.15 COMPONENTS Interpreter QUIET)
  set(marked "${CMAKE_CURRENT_BINARY_DIR}/marked")
  if(Python3_FOUND)
    file(GLOB mark_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/confman/detail/core/impl/*.ipp")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mark_sources} sim/marks.toml
                 mutants/instrument.py mutants/tokens.py)
    execute_process(COMMAND "${Python3_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/mutants/instrument.py"
                            --marks "${marked}" COMMAND_ERROR_IS_FATAL ANY)
  else()
    message(STATUS "confman: without Python 3.15 the simulation counts no marks")
    file(CONFIGURE OUTPUT marked/marks_table.inc CONTENT "")
    set_source_files_properties(sim/marks_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
  endif()
  add_library(confman_marked_core OBJECT "${PROJECT_SOURCE_DIR}/src/core.cpp")
  target_link_libraries(confman_marked_core PRIVATE confman)
  target_include_directories(confman_marked_core BEFORE PRIVATE "${marked}" "${CMAKE_CURRENT_SOURCE_DIR}")
  confman_own_target(confman_marked_core)
  target_include_directories(confman_sim PRIVATE "${marked}")
  target_sources(confman_sim PRIVATE $<TARGET_OBJECTS:confman_marked_core>)
  if(CONFMAN_CHECK AND CONFMAN_HAS_RAPIDJSON)
    target_link_libraries(confman_sim PRIVATE confman::check)
    target_compile_definitions(confman_sim PRIVATE CONFMAN_SIM_HISTORIES)
  else()
    set_source_files_properties(sim/history_file.cpp sim/history_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
  endif()
endif()
if(CONFMAN_CHECK)
  confman_suite(confman_check_tests check)
  target_link_libraries(confman_check_tests PRIVATE confman::check)
  if(NOT CONFMAN_HAS_RAPIDJSON)
    set_source_files_properties(check/history_file_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
  endif()
endif()
if(CONFMAN_FILES)
  confman_suite(confman_files_tests files)
  confman_batches(confman_files_tests "files/import_*.cpp" "files/[dlnw]*.cpp" "files/typed_*.cpp")
  target_link_libraries(confman_files_tests PRIVATE confman::files)
endif()
confman_suite(confman_net net PARTS 4)
confman_batches(confman_net "net/config_map_[a-l]*.cpp" "net/config_map_[m-z]*.cpp" "net/transport*.cpp"
                "net/conformance_*.cpp net/put_back.cpp")
confman_suite(confman_fuzz fuzz)
confman_batches(confman_fuzz "fuzz/clients.cpp fuzz/commands.cpp fuzz/frames.cpp fuzz/log_*.cpp"
                "fuzz/map_*.cpp fuzz/message.cpp fuzz/snapshot_file.cpp")
target_compile_definitions(confman_fuzz PRIVATE FUZZ_CORPUS="${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus")
include(fuzz/http/http.cmake)
# Suites of the parts that operators use; each folder says what it needs.
foreach(part metrics tls service client cli threads node c system)
  include(net/${part}/suite.cmake)
endforeach()

# A suite whose files are compiled in one batch for each first word of their names.
function(confman_suite_by_words name folder)
  confman_suite(${name} ${folder})
  file(GLOB words RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}/${folder}" ${folder}/*_*.cpp)
  list(TRANSFORM words REPLACE "([^_]+)_.*" "${folder}/\\1_*.cpp")
  list(REMOVE_DUPLICATES words)
  confman_batches(${name} ${words})
endfunction()
confman_suite_by_words(confman_reader_tests reader)
confman_suite_by_words(confman_partition_tests partition)
foreach(part reader partition)
  confman_suite_by_words(confman_${part}_net net/${part})
  if(TARGET confman::tls)
    include(net/with_tls.cmake)
    confman_with_tls(confman_${part}_net)
  else()
    set_source_files_properties(net/${part}/${part}_tls.cpp PROPERTIES HEADER_FILE_ONLY ON)
  endif()
endforeach()
if(CONFMAN_SIM AND CONFMAN_CHECK)
  confman_suite_by_words(confman_scale_sim scale)
  target_link_libraries(confman_scale_sim PRIVATE confman_partition_worlds confman::sim confman::check)
endif()
if(CONFMAN_SIM)
  confman_suite(confman_fleet_sim fleet)
  confman_batches(confman_fleet_sim "fleet/*.cpp")
  # The rest of confman::node does I/O, and takes long to compile.
  target_sources(confman_fleet_sim PRIVATE "${PROJECT_SOURCE_DIR}/src/startup/membership_rules.cpp"
                                           "${PROJECT_SOURCE_DIR}/src/startup/placement.cpp"
                                           "${PROJECT_SOURCE_DIR}/src/startup/list_keeper.cpp")
  target_link_libraries(confman_fleet_sim PRIVATE confman::sim)
endif()

if(CONFMAN_FUZZ)
  add_subdirectory(fuzz)
endif()

# The thread sanitizer runs these files, which start threads, and the suites in net/.
add_executable(confman_threads EXCLUDE_FROM_ALL)
file(GLOB candidates unit/*/*.cpp storage/*.cpp partition/*.cpp reader/*.cpp)
foreach(source IN LISTS candidates)
  file(STRINGS "${source}" uses LIMIT_COUNT 1
       REGEX "<thread>|std::(j?thread|async)|thread_pool|clock_threads\\.hpp")
  if(uses)
    target_sources(confman_threads PRIVATE "${source}")
  endif()
endforeach()
target_include_directories(confman_threads PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(confman_threads PRIVATE confman::confman confman_test_main)
confman_own_target(confman_threads)
if(CONFMAN_SANITIZE MATCHES thread)
  confman_doctest(confman_threads network TIER deep BUILDS confman_threads)
endif()

# The runner of data-driven scripts. It needs nothing but core: header-only, it is built without the library.
add_executable(confman_scripts scripts/main.cpp scripts/members_commands.cpp scripts/quorum_commands.cpp
                               scripts/script.cpp)
target_include_directories(confman_scripts PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(confman_scripts PRIVATE confman::header_only)
confman_batches(confman_scripts "scripts/main.cpp scripts/*_commands.cpp")
confman_own_target(confman_scripts)
confman_test(confman_scripts core COMMAND confman_scripts tests/scripts/quorum tests/scripts/confchange)

# The search of all states of small clusters; tests/exhaustive.sh runs it further. It tries the core alone,
# which is the same everywhere, and needs Linux for its tables.
if(LINUX)
  file(GLOB exhaustive_sources CONFIGURE_DEPENDS exhaustive/*.cpp)
  add_executable(confman_exhaustive ${exhaustive_sources})
  target_include_directories(confman_exhaustive PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
  target_link_libraries(confman_exhaustive PRIVATE confman::confman)
  confman_batches(confman_exhaustive "exhaustive/[c-h]*.cpp exhaustive/node.cpp exhaustive/scopes.cpp")
  confman_own_target(confman_exhaustive)
  confman_test(confman_exhaustive core COMMAND confman_exhaustive --smoke)
endif()

# Upgrades to a later format: headers alone, with one format more than the library has (api/core/format.hpp).
confman_suite(confman_formats formats)
confman_batches(confman_formats "formats/*.cpp")
set_target_properties(confman_formats PROPERTIES LINK_LIBRARIES "confman::header_only;confman_test_main")
target_compile_definitions(confman_formats PRIVATE CONFMAN_NEXT_FORMAT)

if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/platforms/CMakeLists.txt")
  add_subdirectory(platforms)
endif()

# `cmake --build ... --target confman_suites` builds the suites and nothing else.
get_property(confman_suites GLOBAL PROPERTY CONFMAN_SUITES)
add_custom_target(confman_suites)
if(confman_suites)
  add_dependencies(confman_suites ${confman_suites})
endif()

include(features.cmake)

# Every public header, compiled alone and header-only, so that its impl/*.ipp is compiled alone as well (but
# for the simulator's). All are linked into one program: a function that is not inline shows as defined twice.
# Not part of `all`: tests/run.sh builds it as a step of its own.
file(GLOB_RECURSE confman_public_headers CONFIGURE_DEPENDS
     RELATIVE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}/include/confman/*.hpp")
# These need CONFMAN_COMPILED. tests/promises/impl compiles them.
list(FILTER confman_public_headers EXCLUDE REGEX "^confman/impl/|/require_compiled")
if(NOT CONFMAN_HAS_RAPIDJSON)
  list(REMOVE_ITEM confman_public_headers confman/check/history_file.hpp)
endif()
file(CONFIGURE OUTPUT headers/main.cpp CONTENT "int main() {}\n")
set(confman_header_sources "${CMAKE_CURRENT_BINARY_DIR}/headers/main.cpp")
foreach(header IN LISTS confman_public_headers)
  string(REPLACE "/" "_" stem "${header}")
  set(source "${CMAKE_CURRENT_BINARY_DIR}/headers/${stem}.cpp")
  file(CONFIGURE OUTPUT "${source}" CONTENT "#include \"${header}\"\n")
  list(APPEND confman_header_sources "${source}")
  # These have no bodies of their own, and read nearly all of the library's.
  # Those of config_map are its own last lines: the bodies behind them use their templates.
  # The internal headers of the upper layers get some of their bodies from the public header of their layer.
  # The bodies of shard_map.hpp use the planner and the texts, so those two cannot come before it.
  if(header MATCHES "^confman/(sim/|detail/(service/|client/|watch/|node/reader/|config_map/.*_async))"
     OR header MATCHES "^confman/detail/partition/placement/shard_(planner|texts)")
    set_source_files_properties("${source}" PROPERTIES COMPILE_DEFINITIONS CONFMAN_COMPILED)
  endif()
endforeach()
add_executable(confman_headers EXCLUDE_FROM_ALL ${confman_header_sources})
target_link_libraries(confman_headers PRIVATE confman::header_only)
target_compile_options(confman_headers PRIVATE ${confman_unoptimised})
confman_own_target(confman_headers)

# Every object of the compiled library, the simulator and the checkers in one program: a body compiled in two
# layers, or in none, does not link.
add_executable(confman_whole EXCLUDE_FROM_ALL "${CMAKE_CURRENT_BINARY_DIR}/headers/main.cpp"
                                              $<TARGET_OBJECTS:confman>)
if(CONFMAN_SIM)
  target_sources(confman_whole PRIVATE $<TARGET_OBJECTS:confman_simulator>)
endif()
if(CONFMAN_CHECK)
  target_sources(confman_whole PRIVATE $<TARGET_OBJECTS:confman_checker>)
endif()
target_link_libraries(confman_whole PRIVATE confman::dependencies $<TARGET_NAME_IF_EXISTS:fmt::fmt>)
confman_own_target(confman_whole)
