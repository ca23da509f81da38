# How confman builds its own targets. Nothing here reaches a consumer: no flag is PUBLIC or INTERFACE.

get_property(confman_multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
get_directory_property(confman_inherited_options COMPILE_OPTIONS)
if(NOT confman_multi_config AND NOT CMAKE_BUILD_TYPE AND
   NOT " ${CMAKE_CXX_FLAGS} ${confman_inherited_options}" MATCHES "[ ;:][-/]O")
  message(WARNING "confman is compiled without optimisation, because CMAKE_BUILD_TYPE is empty. It will be "
                  "several times slower and larger. Configure with -DCMAKE_BUILD_TYPE=Release, or with "
                  "-DCMAKE_BUILD_TYPE=Debug if you intend this.")
endif()

if(CONFMAN_CCACHE)
  find_program(CONFMAN_CCACHE_PROGRAM ccache)
  if(CONFMAN_CCACHE_PROGRAM)
    # With relative paths, all checkouts of a machine share what any of them has compiled.
    set(confman_ccache_settings "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1)
    if(CONFMAN_PCH)
      # A precompiled header contains absolute paths, so another checkout must not get it.
      set(confman_ccache_settings --unset=CCACHE_BASEDIR CCACHE_SLOPPINESS=pch_defines,time_macros)
      add_compile_options("$<$<CXX_COMPILER_ID:Clang,AppleClang>:SHELL:-Xclang -fno-pch-timestamp>")
    endif()
    # The depend mode saves a run of the preprocessor for each file that is not in the cache.
    set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env ${confman_ccache_settings} CCACHE_DEPEND=1
                                    "${CONFMAN_CCACHE_PROGRAM}")
  endif()
endif()

# The default linker takes seconds per program for the sections of unoptimised templates.
if(PROJECT_IS_TOP_LEVEL AND CONFMAN_BUILD_TESTS AND LINUX AND NOT CMAKE_CROSSCOMPILING AND
   NOT "${CMAKE_CXX_FLAGS} ${CMAKE_EXE_LINKER_FLAGS}" MATCHES "-fuse-ld" AND NOT CMAKE_LINKER_TYPE)
  include(CheckLinkerFlag)
  foreach(linker mold gold)
    check_linker_flag(CXX -fuse-ld=${linker} CONFMAN_HAS_LINKER_${linker})
    if(CONFMAN_HAS_LINKER_${linker})
      add_link_options(-fuse-ld=${linker})
      break()
    endif()
  endforeach()
endif()

if(CONFMAN_SANITIZE)
  add_compile_options(-fsanitize=${CONFMAN_SANITIZE} -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${CONFMAN_SANITIZE})
  if(CONFMAN_SANITIZE MATCHES "undefined")
    add_compile_options(-fno-sanitize-recover=all)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 15)
      add_compile_options(-fno-sanitize=function)  # with this check, clang 14 cannot compile a coroutine
    endif()
  endif()
  if(CONFMAN_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # gcc warns that it does not instrument the fences in Asio 1.22.
    add_compile_options(-Wno-tsan)
  endif()
endif()

# Flags for code that isn't worth optimising. Under mingw-w64 each function that isn't inlined takes three
# sections, whose names may have 10 MB in all ("file too big"). -Og leaves a fifth of them, in half the time.
set(confman_unoptimised -O0)
if(MINGW AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(confman_unoptimised -Og)
  add_compile_options($<$<NOT:$<CONFIG:Release,RelWithDebInfo,MinSizeRel>>:-Og>)
endif()

# Warnings for a target of this project. In a consumer's build the library compiles with the consumer's own
# flags. An installation goes without them, because they cost 3% of its time.
function(confman_own_target target)
  if(PROJECT_IS_TOP_LEVEL AND (CONFMAN_BUILD_TESTS OR CONFMAN_WARNINGS_AS_ERRORS) AND
     CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang")
    target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wshadow -Wconversion)
    if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
      # In clang -Wconversion includes it, in gcc not.
      target_compile_options(${target} PRIVATE -Wno-sign-conversion)
    endif()
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
      target_compile_options(${target} PRIVATE -Wno-c2y-extensions)  # doctest's macros use __COUNTER__
    endif()
    if(CONFMAN_WARNINGS_AS_ERRORS)
      target_compile_options(${target} PRIVATE -Werror)
    endif()
  endif()
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:MSVC>:/utf-8>)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF)
  set_property(GLOBAL APPEND PROPERTY CONFMAN_OWN_TARGETS ${target})
endfunction()
