cmake_minimum_required(VERSION 4.4)

# The version has one home: include/confman/config.hpp.
file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/include/confman/config.hpp" confman_version_line
     REGEX "#define CONFMAN_VERSION_STRING ")
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" confman_version "${confman_version_line}")

project(confman
  VERSION ${confman_version}
  DESCRIPTION "A replicated configuration map inside your C++ process, over Raft"
  LANGUAGES CXX)

# confman has no C++ modules. A scan for them would preprocess each source twice, and disable ccache.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

# Everything but the library itself is off for a consumer that uses add_subdirectory or FetchContent.
option(CONFMAN_BUILD_TESTS "Build confman's tests" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_BUILD_EXAMPLES "Build confman's examples" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_BUILD_BENCHMARKS "Build confman's benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_WARNINGS_AS_ERRORS "Treat warnings in confman's own build as errors" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_SIM "Build confman::sim, the simulator" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_CHECK "Build confman::check, the checkers of histories" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_FILES "Build confman::files, which reads and writes configuration files" OFF)
option(CONFMAN_TLS "Build confman::tls, TLS by OpenSSL" OFF)
option(CONFMAN_CLI "Build the command line, confman; needs CONFMAN_FILES" OFF)
option(CONFMAN_DAEMON "Build and install confmand, a standalone member" OFF)
option(CONFMAN_C "Build confman::c, the C API, as a shared library" ${PROJECT_IS_TOP_LEVEL})
option(CONFMAN_INSTALL "Generate the install rules" ${PROJECT_IS_TOP_LEVEL})
set(CONFMAN_RAPIDJSON "AUTO" CACHE STRING "Histories in files, by RapidJSON: AUTO (if found), ON or OFF")
set_property(CACHE CONFMAN_RAPIDJSON PROPERTY STRINGS AUTO ON OFF)
set(CONFMAN_ZSTD "AUTO" CACHE STRING "Snapshots compressed with zstd: AUTO (if it is found), ON or OFF")
set_property(CACHE CONFMAN_ZSTD PROPERTY STRINGS AUTO ON OFF)
option(CONFMAN_REDUCE_SIZE "Optimise cold code less, limit inlining, and give each function a section" ON)
option(CONFMAN_CCACHE "Compile through ccache where it is installed" OFF)
option(CONFMAN_LIBRARY_BATCHES "Join the library's units: less time if unoptimised, but more memory" OFF)
option(CONFMAN_PCH "Compile tests, examples and tools with one precompiled header" OFF)
option(CONFMAN_OPTIMISE_LOOPS "In an unoptimised build, optimise the code that the tests spend time in" OFF)
# These two only speed up confman's own tests, and may change in any release.
mark_as_advanced(CONFMAN_PCH CONFMAN_OPTIMISE_LOOPS)
option(CONFMAN_FUZZ "Build the fuzz targets with libFuzzer (clang only)" OFF)
set(CONFMAN_SANITIZE "" CACHE STRING "Sanitizers for confman's own build: address,undefined or thread")

include(GNUInstallDirs)
include(cmake/confman-build.cmake)
include(cmake/confman-dependencies.cmake)
include(cmake/confman-size.cmake)
include(cmake/confman-testing.cmake)
include(cmake/confman-units.cmake)
confman_find_dependencies(GLOBAL)

# The compiled library. BUILD_SHARED_LIBS decides between static and shared, except on Windows.
if(WIN32)
  # A DLL and its user would each have their own copy of the headers' static variables, such as the category
  # of errors.
  add_library(confman STATIC ${confman_sources})
else()
  add_library(confman ${confman_sources})
endif()
add_library(confman::confman ALIAS confman)
target_compile_definitions(confman PUBLIC CONFMAN_COMPILED)
# A package of fmt may have the headers alone (Conan's option header_only).
target_link_libraries(confman PUBLIC confman::dependencies
                      $<IF:$<TARGET_EXISTS:fmt::fmt>,fmt::fmt,fmt::fmt-header-only>)
set_target_properties(confman PROPERTIES
  VERSION ${PROJECT_VERSION}
  SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  POSITION_INDEPENDENT_CODE ON)
confman_own_target(confman)
# Otherwise g++ inlines no function of a position-independent library into another one of the same file.
target_compile_options(confman PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
target_compile_options(confman PRIVATE ${confman_sections})
# A consumer's CMAKE_UNITY_BUILD must not join the units, because the compiler would run out of memory.
set_target_properties(confman PROPERTIES UNITY_BUILD ${CONFMAN_LIBRARY_BATCHES} UNITY_BUILD_MODE GROUP)
if(CONFMAN_LIBRARY_BATCHES)
  confman_batch_units()
else()
  # Batches get none of these flags, because CMake excludes a source with its own flags from its batch.
  set_source_files_properties(${confman_cold_sources} PROPERTIES COMPILE_OPTIONS "${confman_small_code}")
  set_source_files_properties(${confman_rare_sources} PROPERTIES COMPILE_OPTIONS "${confman_quick_build}")
  set_source_files_properties(${confman_warm_sources} PROPERTIES COMPILE_OPTIONS "${confman_less_inlining}")
endif()

# For tests: no server links them.
if(CONFMAN_SIM)
  confman_add_simulator("${PROJECT_SOURCE_DIR}/src/sim")
  confman_own_target(confman_simulator)
endif()
if(CONFMAN_CHECK)
  confman_find_rapidjson()
  if(NOT CONFMAN_HAS_RAPIDJSON)
    message(STATUS "confman: without RapidJSON confman::check reads no files, and confman_check is left out")
  endif()
  confman_add_checker("${PROJECT_SOURCE_DIR}/src/check")
  confman_own_target(confman_checker)
  if(CONFMAN_HAS_RAPIDJSON AND CONFMAN_SANITIZE MATCHES "undefined")
    # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
    target_compile_options(confman_checker PRIVATE -fno-sanitize=pointer-overflow)
  endif()
endif()

if(CONFMAN_FILES)
  include(cmake/confman-files.cmake)
  confman_add_files("${PROJECT_SOURCE_DIR}/src/files")
endif()

if(CONFMAN_TLS)
  include(cmake/confman-tls.cmake)
endif()

include(cmake/confman-node.cmake)

option(CONFMAN_ISOLATED "Build confman::isolated, for servers with their own Asio (Linux)" ${CONFMAN_C})
if(CONFMAN_ISOLATED AND LINUX)
  include(cmake/confman-isolated.cmake)
endif()

if(CONFMAN_C)
  include(cmake/confman-c.cmake)
endif()

# The same library as headers alone.
add_library(confman_header_only INTERFACE)
add_library(confman::header_only ALIAS confman_header_only)
set_target_properties(confman_header_only PROPERTIES EXPORT_NAME header_only)
target_link_libraries(confman_header_only INTERFACE confman::dependencies confman::fmt_for_headers)

foreach(target_and_scope "confman;PUBLIC" "confman_header_only;INTERFACE")
  list(GET target_and_scope 0 target)
  list(GET target_and_scope 1 scope)
  target_compile_features(${target} ${scope} cxx_std_20)
  target_include_directories(${target} ${scope}
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/compat>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
endforeach()

if(CONFMAN_INSTALL)
  include(cmake/confman-install.cmake)
  if(CONFMAN_FILES)
    confman_install_files()
  endif()
  if(PROJECT_IS_TOP_LEVEL)
    include(cmake/confman-deb.cmake)
  endif()
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  include(cmake/confman-parts.cmake)
  confman_note_parts_left_out()
endif()

if(CONFMAN_CLI)
  add_subdirectory(tools/confman)
endif()
if(CONFMAN_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(CONFMAN_DAEMON OR (CONFMAN_BUILD_EXAMPLES AND LINUX))
  add_subdirectory(tools/confmand)
endif()
if(CONFMAN_BUILD_EXAMPLES AND EXISTS "${PROJECT_SOURCE_DIR}/examples/CMakeLists.txt")
  add_subdirectory(examples)
endif()
if(CONFMAN_BUILD_BENCHMARKS AND EXISTS "${PROJECT_SOURCE_DIR}/benchmarks/CMakeLists.txt")
  add_subdirectory(benchmarks EXCLUDE_FROM_ALL)  # their scripts build them; all of them: benchmarks/all
endif()
if(CONFMAN_OPTIMISE_LOOPS)
  include(cmake/confman-optimise-loops.cmake)
endif()
if(CONFMAN_PCH)
  include(cmake/confman-pch.cmake)
endif()
