# confman::files, which reads and writes configuration files (CONFMAN_FILES). It needs RapidJSON, toml++ and
# libyaml. Only the last is a library to link: whoever uses the installed confman::files needs that one, and
# libiconv where iconv is not part of the C library.

include_guard(GLOBAL)
include(CheckCXXSourceCompiles)

# The prefix of a dependency can also hold GNU libiconv, whose header then hides that of the C library.
function(_confman_link_iconv)  # include directory...
  set(CMAKE_REQUIRED_INCLUDES ${ARGN} ${ASIO_INCLUDE_DIR} ${CEREAL_INCLUDE_DIR})
  check_cxx_source_compiles("#include <iconv.h>
    int main() { return iconv_close(iconv_open(\"UTF-8\", \"UTF-16\")); }" CONFMAN_ICONV_IN_LIBC)
  if(NOT CONFMAN_ICONV_IN_LIBC)
    list(TRANSFORM CMAKE_REQUIRED_INCLUDES APPEND /../lib OUTPUT_VARIABLE hints)
    find_library(CONFMAN_ICONV_LIBRARY iconv HINTS ${hints} REQUIRED DOC "The library libiconv")
    target_link_libraries(confman_files PRIVATE $<BUILD_INTERFACE:${CONFMAN_ICONV_LIBRARY}>
                                                $<INSTALL_INTERFACE:confman::libiconv>)
  endif()
endfunction()

# The last of these files defines a macro `toml`, so no other may follow it in a batch.
set(confman_toml_sources document.cpp text.cpp toml_limits.cpp read_toml.cpp)
list(TRANSFORM confman_toml_sources PREPEND "${PROJECT_SOURCE_DIR}/src/files/")

# The TOML parser is a batch of its own, because confman::node links no other format.
function(confman_add_toml_parser target)
  target_sources(${target} PRIVATE ${confman_toml_sources})
  set_source_files_properties(${confman_toml_sources} TARGET_DIRECTORY ${target} PROPERTIES UNITY_GROUP toml)
  target_include_directories(${target} SYSTEM PRIVATE "${TOMLPLUSPLUS_INCLUDE_DIR}")
  if(NOT EXISTS "${TOMLPLUSPLUS_INCLUDE_DIR}/toml++/toml.hpp")
    target_compile_definitions(${target} PRIVATE CONFMAN_TOML_3_3)
  endif()
endfunction()

function(confman_add_files directory)
  set(CONFMAN_RAPIDJSON AUTO)  # OFF is meant for confman::check, which can do without
  confman_find_rapidjson()
  find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h DOC "Directory that holds toml++/toml.h")
  find_path(YAML_INCLUDE_DIR yaml.h DOC "Directory that holds yaml.h (libyaml)")
  find_library(YAML_LIBRARY yaml DOC "The library libyaml")
  set(missing)
  foreach(what "CONFMAN_HAS_RAPIDJSON;RapidJSON (Debian: rapidjson-dev)"
               "TOMLPLUSPLUS_INCLUDE_DIR;toml++ (Debian: libtomlplusplus-dev)"
               "YAML_INCLUDE_DIR;libyaml (Debian: libyaml-dev)" "YAML_LIBRARY;libyaml (Debian: libyaml-dev)")
    list(GET what 0 found)
    list(GET what 1 name)
    if(NOT ${found})
      list(APPEND missing "${name}")
    endif()
  endforeach()
  if(missing)
    list(REMOVE_DUPLICATES missing)
    list(JOIN missing ", " missing)
    message(FATAL_ERROR "confman: CONFMAN_FILES is ON and these were not found: ${missing}")
  endif()

  file(GLOB sources CONFIGURE_DEPENDS "${directory}/*.cpp")
  if(WIN32)
    list(FILTER sources EXCLUDE REGEX "_posix\\.cpp$")
  else()
    list(FILTER sources EXCLUDE REGEX "_windows\\.cpp$")
  endif()
  list(REMOVE_ITEM sources ${confman_toml_sources})
  add_library(confman_files STATIC ${sources})
  add_library(confman::files ALIAS confman_files)
  target_link_libraries(confman_files PUBLIC confman::confman
                                      PRIVATE $<BUILD_INTERFACE:${YAML_LIBRARY}>
                                              $<INSTALL_INTERFACE:confman::libyaml>)
  set(includes "${RAPIDJSON_INCLUDE_DIR}" "${TOMLPLUSPLUS_INCLUDE_DIR}" "${YAML_INCLUDE_DIR}")
  if(APPLE)
    find_package(Iconv REQUIRED)
    target_link_libraries(confman_files PRIVATE $<BUILD_INTERFACE:Iconv::Iconv> $<INSTALL_INTERFACE:iconv>)
  elseif(NOT WIN32)
    _confman_link_iconv(${includes})
  endif()
  target_include_directories(confman_files SYSTEM PRIVATE ${includes})
  # Compiling the common headers once for each file would take most of the time.
  set_target_properties(confman_files PROPERTIES EXPORT_NAME files POSITION_INDEPENDENT_CODE ON
                                                 UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  set_source_files_properties(${sources} PROPERTIES UNITY_GROUP formats)
  confman_add_toml_parser(confman_files)
  target_compile_options(confman_files PRIVATE ${confman_small_code} ${confman_sections})
  if(CONFMAN_SANITIZE MATCHES "undefined")
    # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
    target_compile_options(confman_files PRIVATE -fno-sanitize=pointer-overflow)
  endif()
  confman_own_target(confman_files)
endfunction()

function(confman_install_files)
  if(APPLE OR CONFMAN_ICONV_LIBRARY)
    set(iconv iconv)
  endif()
  confman_install_part(files "Configuration files for confman: JSON, YAML, TOML and others" yaml-0.1 ${iconv})
endfunction()
