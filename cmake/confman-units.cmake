# How the units of libconfman are ordered, optimised and batched (ADR 56). Each file in src/ compiles the
# header of the same name in include/confman/impl/detail.

function(confman_units variable)  # unit...
  list(TRANSFORM ARGN REPLACE ".+" "${PROJECT_SOURCE_DIR}/src/\\0.cpp")
  set(${variable} "${ARGN}" PARENT_SCOPE)
endfunction()

# The linker keeps the first copy of each template instance, which should be a fast one. GNU ld loads objects
# in the archive's order once they are needed, so the upper layers come first and the cold units last.
confman_units(confman_partition_sources partition_host partitioned_client partitions)
# These units get less inlining, because they make up most of a confman::node program.
confman_units(confman_warm_sources client member service transport group)
confman_units(confman_hot_sources map core)
# These units take a negligible share of the CPU time of reads and writes.
confman_units(confman_cold_sources reader local_cluster locks partition_formats control settings prometheus)
# These units are cold too, and no confman::node program links them, so their compile time matters most.
confman_units(confman_rare_sources restore partition_operations)
set(confman_sources ${confman_partition_sources} ${confman_warm_sources} ${confman_hot_sources}
                    ${confman_cold_sources} ${confman_rare_sources})

file(GLOB confman_unlisted_sources "${PROJECT_SOURCE_DIR}/src/*.cpp")
list(REMOVE_ITEM confman_unlisted_sources ${confman_sources})
if(confman_unlisted_sources AND CONFMAN_BUILD_TESTS)
  message(FATAL_ERROR "confman: add ${confman_unlisted_sources} to a list in cmake/confman-units.cmake")
endif()

# The simulations spend their time in these units, which need no Asio.
confman_units(confman_simulated_sources core map group partitions partition_formats partition_operations)

# CONFMAN_LIBRARY_BATCHES joins the other units. That suits an unoptimised build, in which most of the time
# goes into the headers that they share.
function(confman_batch_units)
  confman_units(member_batch member service transport locks)
  confman_units(client_batch client reader local_cluster)
  confman_units(host_batch partition_host partitioned_client restore)
  foreach(batch member client host)
    set_source_files_properties(${${batch}_batch} PROPERTIES UNITY_GROUP ${batch})
  endforeach()
endfunction()
