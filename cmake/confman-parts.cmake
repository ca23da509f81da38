# Tells a project why a part of confman that it asks for isn't there. Used by confman's own build, for
# projects that take it in as a subdirectory, and, installed beside confmanConfig.cmake, by those that find
# it.

include_guard(GLOBAL)

function(_confman_warn_where_linked directory target reason)
  get_property(users DIRECTORY "${directory}" PROPERTY BUILDSYSTEM_TARGETS)
  foreach(user IN LISTS users)
    get_property(links TARGET ${user} PROPERTY LINK_LIBRARIES)
    if(target IN_LIST links)
      message(WARNING "${user} links ${target}, but ${reason}")
    endif()
  endforeach()
  get_property(below DIRECTORY "${directory}" PROPERTY SUBDIRECTORIES)
  foreach(each IN LISTS below)
    _confman_warn_where_linked("${each}" ${target} "${reason}")
  endforeach()
endfunction()

function(_confman_explain_links part)
  if(NOT TARGET confman::${part})
    get_property(reason GLOBAL PROPERTY CONFMAN_WITHOUT_${part})
    _confman_warn_where_linked("${CMAKE_SOURCE_DIR}" confman::${part} "${reason}")
  endif()
endfunction()

# Of a link to a missing target CMake says only that its name may be mistyped. This puts the reason before
# that error. A stand-in target could say it, too, but would mislead projects that ask
# if(TARGET confman::tls).
function(_confman_note_missing part reason)
  get_property(noted GLOBAL PROPERTY CONFMAN_WITHOUT_${part} SET)
  set_property(GLOBAL PROPERTY CONFMAN_WITHOUT_${part} "${reason}")
  if(NOT noted AND CMAKE_VERSION VERSION_GREATER_EQUAL 3.19)
    cmake_language(EVAL CODE
      "cmake_language(DEFER DIRECTORY [[${CMAKE_SOURCE_DIR}]] CALL _confman_explain_links ${part})")
  endif()
endfunction()

# For confman's own build, once it has made its targets.
function(confman_note_parts_left_out)
  foreach(part tls files sim check c isolated)
    string(TOUPPER "CONFMAN_${part}" option)
    if(NOT ${option})
      _confman_note_missing(${part} "confman is built without it: put set(${option} ON) before \
add_subdirectory() or FetchContent_MakeAvailable(), or configure with -D${option}=ON.")
    endif()
  endforeach()
endfunction()

# Each of these two finds what its part links, or sets `lacks` in the caller.
function(_confman_find_for_tls)
  find_package(OpenSSL 3.0 QUIET)
  if(NOT OpenSSL_FOUND)
    set(lacks "OpenSSL 3 was not found: install it (Debian: libssl-dev), or name its place with \
-DOPENSSL_ROOT_DIR=..." PARENT_SCOPE)
  endif()
endfunction()

function(_confman_find_for_files)
  find_library(YAML_LIBRARY yaml DOC "The library libyaml")
  if(NOT YAML_LIBRARY)
    set(lacks "libyaml was not found: install it (Debian: libyaml-dev), or name it with -DYAML_LIBRARY=..."
        PARENT_SCOPE)
  elseif(NOT TARGET confman::libyaml)
    add_library(confman::libyaml INTERFACE IMPORTED)
    target_link_libraries(confman::libyaml INTERFACE "${YAML_LIBRARY}")
    # confman::files refers to this target only if it was built with GNU libiconv.
    get_filename_component(beside_yaml "${YAML_LIBRARY}" DIRECTORY)
    find_library(CONFMAN_ICONV_LIBRARY iconv HINTS "${beside_yaml}" DOC "The library libiconv")
    if(CONFMAN_ICONV_LIBRARY)
      add_library(confman::libiconv INTERFACE IMPORTED)
      target_link_libraries(confman::libiconv INTERFACE "${CONFMAN_ICONV_LIBRARY}")
    endif()
  endif()
endfunction()

# For confmanConfig.cmake: confman::tls and confman::files, if they are installed in `directory`. A project
# that links neither needs no OpenSSL and no libyaml.
function(confman_import_parts directory)
  foreach(part tls files)
    string(TOUPPER "CONFMAN_${part}" option)
    set(lacks "")
    if(NOT EXISTS "${directory}/confman-${part}.cmake")
      set(lacks "the confman in ${directory} was installed without it: build and install it with \
-D${option}=ON (Conan: the option with_${part}=True, vcpkg: confman[${part}]).")
    elseif(part STREQUAL "tls")
      _confman_find_for_tls()
    else()
      _confman_find_for_files()
    endif()
    if(lacks)
      _confman_note_missing(${part} "${lacks}")
    else()
      include("${directory}/confman-${part}.cmake")
    endif()
  endforeach()
endfunction()

# For confmanConfig.cmake: confman::node, if the parts that it was built with are there.
function(confman_import_node directory)  # part...
  foreach(part IN LISTS ARGN)
    if(NOT TARGET confman::${part})
      get_property(reason GLOBAL PROPERTY CONFMAN_WITHOUT_${part})
      _confman_note_missing(node "it needs confman::${part}, and ${reason}")
      return()
    endif()
  endforeach()
  if(EXISTS "${directory}/confman-node.cmake")
    include("${directory}/confman-node.cmake")
  else()
    _confman_note_missing(node "the confman in ${directory} was installed without the component `node`.")
  endif()
endfunction()

# For confmanConfig.cmake: confman::isolated.
function(confman_import_isolated directory)
  include("${directory}/confman-isolated.cmake" OPTIONAL RESULT_VARIABLE found)
  if(NOT found)
    _confman_note_missing(isolated "the confman in ${directory} was installed without it: build and install \
it on Linux with -DCONFMAN_ISOLATED=ON.")
  endif()
endfunction()

function(_confman_has_dependencies out)
  foreach(package fmt asio cereal)
    find_package(${package} CONFIG QUIET)
  endforeach()
  find_path(ASIO_INCLUDE_DIR asio/version.hpp DOC "Directory that holds asio.hpp (standalone Asio)")
  find_path(CEREAL_INCLUDE_DIR cereal/cereal.hpp DOC "Directory that holds cereal/cereal.hpp")
  if(fmt_FOUND AND (TARGET asio::asio OR ASIO_INCLUDE_DIR) AND
     (TARGET cereal::cereal OR TARGET cereal OR CEREAL_INCLUDE_DIR))
    set(${out} TRUE PARENT_SCOPE)
  else()
    set(${out} FALSE PARENT_SCOPE)
  endif()
endfunction()

# For confmanConfig.cmake: confman::c. Sets `alone` in the caller to whether the project gets nothing else,
# and so needs neither Asio nor fmt nor cereal.
function(confman_import_c directory alone)
  set(${alone} FALSE PARENT_SCOPE)
  if(NOT EXISTS "${directory}/confman-c.cmake")
    _confman_note_missing(c "the confman in ${directory} was installed without it: build and install it with \
-DCONFMAN_C=ON.")
    return()
  endif()
  include("${directory}/confman-c.cmake")
  if(NOT EXISTS "${directory}/confmanTargets.cmake")
    set(reason "the confman in ${directory} has only the C API: also install the component `library`.")
  elseif("${confman_FIND_COMPONENTS}" STREQUAL "c")
    set(reason "find_package(confman) names only the component c: remove its COMPONENTS.")
  else()
    # A project may enable C++ later, so it gets the C++ targets whenever their dependencies are there.
    get_property(languages GLOBAL PROPERTY ENABLED_LANGUAGES)
    if("CXX" IN_LIST languages)
      return()
    endif()
    _confman_has_dependencies(found)
    if(found)
      return()
    endif()
    set(reason "Asio, fmt or cereal is missing (Debian: libasio-dev, libfmt-dev, libcereal-dev).")
  endif()
  foreach(part IN ITEMS confman header_only tls files node sim check)
    _confman_note_missing(${part} "${reason}")
  endforeach()
  set(${alone} TRUE PARENT_SCOPE)
endfunction()

# For confmanConfig.cmake: answers find_package(confman COMPONENTS ...). A component is a target's name.
function(confman_check_components)
  foreach(part IN ITEMS confman header_only tls files node sim check c ${confman_FIND_COMPONENTS})
    if(TARGET confman::${part})
      set(confman_${part}_FOUND TRUE PARENT_SCOPE)
      continue()
    endif()
    set(confman_${part}_FOUND FALSE PARENT_SCOPE)
    get_property(reason GLOBAL PROPERTY CONFMAN_WITHOUT_${part})
    if(part MATCHES "^(cli|daemon)$")
      set(reason "that is a program, not a component: use find_program() with the name confman or confmand.")
    elseif(NOT reason)
      set(reason "there is no such part: the components are tls, files, node, isolated, c, sim, check and \
header_only.")
    endif()
    if(confman_FIND_REQUIRED_${part})
      set(confman_FOUND FALSE PARENT_SCOPE)
      set(confman_NOT_FOUND_MESSAGE "The project asks for confman::${part}, but ${reason}" PARENT_SCOPE)
    endif()
  endforeach()
endfunction()
