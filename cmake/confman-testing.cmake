# confman::sim and confman::check, which no server links: they are for tests, and take longer to compile than
# the library. Used by confman's own build and, installed beside confmanConfig.cmake, by projects whose
# confman was installed without them: there each is compiled once, if something links it.

include_guard(GLOBAL)

# RapidJSON is optional, and no header but confman/check/history_file.hpp needs it: the copy that comes with
# upstream cereal, or the package. Sets CONFMAN_HAS_RAPIDJSON and RAPIDJSON_INCLUDE_DIR in the caller.
function(confman_find_rapidjson)
  set(CONFMAN_HAS_RAPIDJSON FALSE PARENT_SCOPE)
  if(CONFMAN_RAPIDJSON STREQUAL "OFF")
    return()
  endif()
  find_path(RAPIDJSON_INCLUDE_DIR NAMES rapidjson/document.h cereal/external/rapidjson/document.h
            DOC "Directory that holds rapidjson/document.h")
  if(RAPIDJSON_INCLUDE_DIR)
    set(CONFMAN_HAS_RAPIDJSON TRUE PARENT_SCOPE)
  elseif(CONFMAN_RAPIDJSON STREQUAL "ON")
    message(FATAL_ERROR "confman: CONFMAN_RAPIDJSON is ON and RapidJSON was not found. Install it (Debian: "
                        "rapidjson-dev), or name its place: -DRAPIDJSON_INCLUDE_DIR=...")
  endif()
endfunction()

# Sets `sources` in the caller. Those of an installed package (EXCLUDE_FROM_ALL) don't change: no build of its
# users looks for new ones.
function(_confman_sources directory)
  set(watch CONFIGURE_DEPENDS)
  if("EXCLUDE_FROM_ALL" IN_LIST ARGN)
    set(watch)
  endif()
  file(GLOB found ${watch} "${directory}/*.cpp")
  set(sources "${found}" PARENT_SCOPE)
endfunction()

# The simulator, from its sources in `directory`. (confman_sim is the suite that drives it.) Most of the time
# of each file would go into the headers that all read: some are compiled together.
function(confman_add_simulator directory)  # [EXCLUDE_FROM_ALL]
  _confman_sources("${directory}" ${ARGN})
  add_library(confman_simulator STATIC ${ARGN} ${sources})
  set_target_properties(confman_simulator PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 9)
  add_library(confman::sim ALIAS confman_simulator)
  target_link_libraries(confman_simulator PUBLIC confman::confman)
  set_target_properties(confman_simulator PROPERTIES
    EXPORT_NAME sim
    OUTPUT_NAME confman_sim
    POSITION_INDEPENDENT_CODE ON)
endfunction()

# For a source that includes rapidjson/document.h. In RapidJSON's release 1.1.0 a function that nobody calls
# assigns to a constant. Newer compilers refuse that, unless they check templates only when used.
function(confman_allow_released_rapidjson target source)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
    # A source with its own flags would leave its batch.
    target_compile_options(${target} PRIVATE -Wno-template-body)
  elseif((CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 19) OR
         (CMAKE_CXX_COMPILER_ID STREQUAL "AppleClang" AND
          CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 17))
    set_property(SOURCE "${source}" APPEND PROPERTY COMPILE_OPTIONS
                 -fdelayed-template-parsing -Wno-delayed-template-parsing-in-cxx20)
  endif()
endfunction()

# The checkers of histories, from their sources in `directory`. (confman_check is the program.) Histories as
# values can be judged without RapidJSON, files can't be read.
function(confman_add_checker directory)  # [EXCLUDE_FROM_ALL]
  _confman_sources("${directory}" ${ARGN})
  if(NOT CONFMAN_HAS_RAPIDJSON)
    list(FILTER sources EXCLUDE REGEX "/history_file\\.cpp$")
  endif()
  add_library(confman_checker STATIC ${ARGN} ${sources})
  add_library(confman::check ALIAS confman_checker)
  target_link_libraries(confman_checker PUBLIC confman::confman)
  set_target_properties(confman_checker PROPERTIES
    EXPORT_NAME check
    OUTPUT_NAME confman_check
    POSITION_INDEPENDENT_CODE ON)
  if(CONFMAN_HAS_RAPIDJSON)
    target_include_directories(confman_checker SYSTEM PRIVATE "${RAPIDJSON_INCLUDE_DIR}")
    confman_allow_released_rapidjson(confman_checker "${directory}/history_file.cpp")
  endif()
endfunction()

# For confmanConfig.cmake: those of the two that the package doesn't bring compiled, from `directory`.
# `rapidjson` is what CONFMAN_RAPIDJSON was when the package was built: OFF stays off.
function(confman_add_from_source directory rapidjson)
  get_property(languages GLOBAL PROPERTY ENABLED_LANGUAGES)
  if(NOT "CXX" IN_LIST languages)
    return()  # a project without C++ can only look at the package
  endif()
  if(NOT TARGET confman::sim)
    confman_add_simulator("${directory}/sim" EXCLUDE_FROM_ALL)
    if(CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang")
      # Without any optimisation a simulation takes minutes.
      target_compile_options(confman_simulator PRIVATE
                             $<$<NOT:$<CONFIG:Release,RelWithDebInfo,MinSizeRel>>:-O1>)
    endif()
  endif()
  if(NOT TARGET confman::check)
    set(CONFMAN_RAPIDJSON "${rapidjson}")
    if(CONFMAN_RAPIDJSON STREQUAL "ON")
      set(CONFMAN_RAPIDJSON AUTO)  # whoever links no confman::check needs none
    endif()
    confman_find_rapidjson()
    confman_add_checker("${directory}/check" EXCLUDE_FROM_ALL)
  endif()
endfunction()
