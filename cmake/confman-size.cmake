# CONFMAN_REDUCE_SIZE: keeps the code that the library adds to a program small.

if(NOT CONFMAN_REDUCE_SIZE OR CONFMAN_SANITIZE OR NOT CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang" OR MSVC)
  return()
endif()

# With one section per function, --gc-sections drops the functions that a program never calls. The program
# must choose that flag itself, because it also applies to the program's own sections.
get_target_property(confman_type confman TYPE)
if(LINUX AND confman_type STREQUAL "STATIC_LIBRARY")
  target_compile_options(confman PRIVATE -ffunction-sections -fdata-sections)
endif()

# CMake would exclude a source with its own compile options from the unity batches.
if(CONFMAN_LIBRARY_BATCHES)
  return()
endif()

# These sources take a negligible share of the CPU time of reads and writes, and -Os shrinks them by a third.
set(confman_cold_sources catalog control fleet gossip lock lock_core process prometheus rollout setting_values
                         settings)
list(TRANSFORM confman_cold_sources REPLACE ".+" "${PROJECT_SOURCE_DIR}/src/\\0.cpp")
set_source_files_properties(${confman_cold_sources}
                            PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Release,RelWithDebInfo>:-Os>)

# The linker keeps the first copy of each template instance, which should be a fast one. GNU ld loads objects
# in the archive's order once they are needed, so the upper layers come first and the cold sources last.
set(confman_link_order ${confman_asio_sources} ${confman_sources})
list(REMOVE_DUPLICATES confman_link_order)
list(REMOVE_ITEM confman_link_order ${confman_cold_sources})
set_property(TARGET confman PROPERTY SOURCES ${confman_link_order} ${confman_cold_sources})
