# CONFMAN_OPTIMISE_LOOPS: in an unoptimised build, -O1 for the code that the tests run for longer than it
# takes to optimise. That is the simulated units, the simulator, the checkers, and confmand's JSON.

function(confman_optimise_sources target)  # source...
  set_source_files_properties(${ARGN} TARGET_DIRECTORY ${target}
                              PROPERTIES COMPILE_OPTIONS -O1 SKIP_PRECOMPILE_HEADERS ON)
endfunction()

confman_optimise_sources(confman ${confman_simulated_sources})
if(TARGET confmand)
  confman_optimise_sources(confman_json_writer "${PROJECT_SOURCE_DIR}/tools/common/json_writer.cpp")
endif()
foreach(target confman_simulator confman_checker confman_marked_core confman_partition_worlds)
  if(TARGET ${target})
    target_compile_options(${target} PRIVATE -O1)
  endif()
endforeach()

# The linker keeps the first copy of each template instance. The optimised objects come first, or they would
# call the unoptimised copies of the tests; a simulation then takes half as long again.
# The core is not among them, because confman_sim replaces it.
list(TRANSFORM confman_simulated_sources REPLACE ".*/" "src/" OUTPUT_VARIABLE confman_first)
list(REMOVE_ITEM confman_first src/core.cpp)
list(JOIN confman_first "|" confman_first)
get_property(confman_suites GLOBAL PROPERTY CONFMAN_SUITES)
if(TARGET port_allocator_sim)
  target_link_options(port_allocator_sim PRIVATE "$<TARGET_OBJECTS:confman_simulator>")
endif()
foreach(suite IN LISTS confman_suites)
  get_target_property(libraries ${suite} LINK_LIBRARIES)
  if("confman::sim" IN_LIST libraries)
    target_link_options(${suite} PRIVATE "$<TARGET_OBJECTS:confman_simulator>")
  endif()
  if("confman_partition_worlds" IN_LIST libraries)
    target_link_options(${suite} PRIVATE "$<TARGET_OBJECTS:confman_partition_worlds>")
  endif()
  if("confman::check" IN_LIST libraries)
    target_link_options(${suite} PRIVATE "$<TARGET_OBJECTS:confman_checker>")
  endif()
  if("confman::confman" IN_LIST libraries)
    target_link_options(${suite} PRIVATE "$<FILTER:$<TARGET_OBJECTS:confman>,INCLUDE,${confman_first}>")
  endif()
endforeach()
