# confman::node, which reads options from outside and runs a member or a reader. It is always built, and uses
# confman::tls and confman::files if they are.

include_guard(GLOBAL)

file(GLOB confman_node_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/startup/*.cpp")
add_library(confman_node STATIC ${confman_node_sources})
add_library(confman::node ALIAS confman_node)
target_link_libraries(confman_node PUBLIC confman::confman)
set_target_properties(confman_node PROPERTIES EXPORT_NAME node POSITION_INDEPENDENT_CODE ON)
set(confman_node_needs)
if(CONFMAN_TLS)
  list(APPEND confman_node_needs tls)
  target_link_libraries(confman_node PRIVATE confman::tls)
  target_compile_definitions(confman_node PRIVATE CONFMAN_NODE_HAS_TLS)
endif()
if(CONFMAN_FILES)
  list(APPEND confman_node_needs files)
  target_link_libraries(confman_node PRIVATE confman::files)
  target_compile_definitions(confman_node PRIVATE CONFMAN_NODE_HAS_TOML)
endif()
# Compiling the common headers once for each file would take most of the time. confmand links only the first
# batch, and so neither a reader nor a local_map.
set_target_properties(confman_node PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
set_source_files_properties(${confman_node_sources} PROPERTIES UNITY_GROUP node)
foreach(name config_file given_options member_options this_host unknown_variables)
  set_source_files_properties(src/startup/${name}.cpp PROPERTIES UNITY_GROUP options)
endforeach()
target_compile_options(confman_node PRIVATE ${confman_small_code} ${confman_sections})
confman_own_target(confman_node)

# Gives confman::node the TOML parser even without the rest of confman::files.
function(confman_node_read_toml)
  if(NOT TARGET confman::files)
    include("${PROJECT_SOURCE_DIR}/cmake/confman-files.cmake")
    confman_add_toml_parser(confman_node)
    target_compile_definitions(confman_node PRIVATE CONFMAN_NODE_HAS_TOML)
  endif()
endfunction()
