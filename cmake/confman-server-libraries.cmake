# Makes confmand_libraries, what confmand needs beside confman, for the directory that includes this.
# If something isn't there, CONFMAND_MISSING lists it instead.

if(NOT TARGET confmand_libraries)
  find_path(BEAST_INCLUDE_DIR boost/beast/http/basic_parser.hpp DOC "Directory that holds boost/beast")
  find_path(CONFMAND_RAPIDJSON_INCLUDE_DIR rapidjson/writer.h DOC "Directory that holds rapidjson/writer.h")
  find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h DOC "Directory that holds toml++/toml.h")
  find_path(URIPARSER_INCLUDE_DIR uriparser/Uri.h DOC "Directory that holds uriparser/Uri.h")
  find_library(URIPARSER_LIBRARY uriparser DOC "The library uriparser")
  set(CONFMAND_MISSING)
  foreach(what "BEAST_INCLUDE_DIR;libboost-dev" "CONFMAND_RAPIDJSON_INCLUDE_DIR;rapidjson-dev"
               "TOMLPLUSPLUS_INCLUDE_DIR;libtomlplusplus-dev" "URIPARSER_INCLUDE_DIR;liburiparser-dev"
               "URIPARSER_LIBRARY;liburiparser-dev")
    list(GET what 0 found)
    list(GET what 1 package)
    if(NOT ${found} AND NOT package IN_LIST CONFMAND_MISSING)
      list(APPEND CONFMAND_MISSING ${package})
    endif()
  endforeach()

  if(NOT CONFMAND_MISSING)
    add_library(confmand_libraries INTERFACE IMPORTED)
    target_include_directories(confmand_libraries INTERFACE "${BEAST_INCLUDE_DIR}"
      "${CONFMAND_RAPIDJSON_INCLUDE_DIR}" "${TOMLPLUSPLUS_INCLUDE_DIR}" "${URIPARSER_INCLUDE_DIR}")
    target_link_libraries(confmand_libraries INTERFACE "${URIPARSER_LIBRARY}")
    if(CONFMAN_SANITIZE MATCHES "undefined")
      # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
      target_compile_options(confmand_libraries INTERFACE -fno-sanitize=pointer-overflow)
    endif()
  endif()
endif()
