# The command line and the HTTP routes share this library, so that a program with both has only one copy.
function(confman_link_json_writer target rapidjson_folder)
  if(NOT TARGET confman_json_writer)
    add_library(confman_json_writer STATIC "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/json_writer.cpp")
    target_link_libraries(confman_json_writer PRIVATE confman::confman)
    target_include_directories(confman_json_writer SYSTEM PRIVATE "${rapidjson_folder}")
    if(CONFMAN_SANITIZE MATCHES "undefined")
      # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
      target_compile_options(confman_json_writer PRIVATE -fno-sanitize=pointer-overflow)
    endif()
    confman_own_target(confman_json_writer)
  endif()
  target_link_libraries(${target} PUBLIC confman_json_writer)
endfunction()
