# confman_http has the HTTP server, the routes and the page, for confmand and for `confman ui`. It exists only
# if its dependencies are found; CONFMAND_MISSING lists the others.

include("${PROJECT_SOURCE_DIR}/cmake/confman-server-libraries.cmake")
if(TARGET confman_http OR NOT TARGET confmand_libraries)
  return()
endif()

set(folder "${CMAKE_CURRENT_LIST_DIR}")
file(GLOB page CONFIGURE_DEPENDS "${folder}/page/*.html" "${folder}/page/*.css" "${folder}/page/*.js")
add_custom_command(OUTPUT page_files.cpp DEPENDS ${page} "${folder}/embed_page.cmake" VERBATIM
  COMMAND "${CMAKE_COMMAND}" "-DFILES=${page}" -DOUTPUT=page_files.cpp -P "${folder}/embed_page.cmake")

# Most of the time of each of these would go into the headers of Asio and the map: they are compiled together.
set(handlers http_access http_admin http_api http_past http_read http_rollouts http_settings http_write
             repeated_write write_checks)
set(others ask_leader http_server watch_stream)
set(small change_list http_request json percent precondition problem)
add_library(confman_http STATIC "${folder}/http_wire.cpp" page_files.cpp)
set_target_properties(confman_http PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
foreach(group handlers others small)
  list(TRANSFORM ${group} REPLACE ".+" "${folder}/\\0.cpp")
  target_sources(confman_http PRIVATE ${${group}})
  set_source_files_properties(${${group}} PROPERTIES UNITY_GROUP ${group})
endforeach()
target_include_directories(confman_http PRIVATE "${folder}")
target_link_libraries(confman_http PUBLIC confman::confman PRIVATE confmand_libraries)
include("${folder}/../common/json_writer.cmake")
confman_link_json_writer(confman_http "${CONFMAND_RAPIDJSON_INCLUDE_DIR}")
confman_allow_released_rapidjson(confman_http "${folder}/change_list.cpp")
# Without confmand, it serves only one person's browser.
if(NOT CONFMAN_DAEMON AND NOT CONFMAN_BUILD_EXAMPLES)
  target_compile_options(confman_http PRIVATE $<$<CXX_COMPILER_ID:GNU,Clang>:${confman_unoptimised}>)
endif()
confman_own_target(confman_http)
