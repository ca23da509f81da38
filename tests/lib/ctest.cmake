# Registers the tests of one build with CTest. tests/stages runs them by their labels.

# confman_test(NAME LABEL [TIER tier] [BUILDS target] COMMAND word...)
# The default tier is `ci`. BUILDS names a target that is not part of `all`.
function(confman_test name label)
  cmake_parse_arguments(PARSE_ARGV 2 test "" "TIER;BUILDS" COMMAND)
  if(NOT test_TIER)
    set(test_TIER ci)
  endif()
  set(seconds 1500)
  if(CMAKE_CROSSCOMPILING)
    set(seconds 5400)  # An emulator may need half an hour for one suite.
  elseif(label STREQUAL process)
    set(seconds 900)
  endif()
  add_test(NAME ${name} COMMAND ${test_COMMAND} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
  set_tests_properties(${name} PROPERTIES LABELS "${test_TIER};${label}" TIMEOUT ${seconds}
                       ENVIRONMENT "BUILD_DIR=${PROJECT_BINARY_DIR};NO_BUILD=1")
  if(test_BUILDS)
    add_test(NAME build_${name}
             COMMAND "${CMAKE_COMMAND}" --build "${PROJECT_BINARY_DIR}" --target ${test_BUILDS})
    set_tests_properties(build_${name} PROPERTIES FIXTURES_SETUP build_${name} RUN_SERIAL ON)
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED build_${name})
  endif()
endfunction()

# confman_doctest(TARGET LABEL [PARTS number] [options of confman_test])
# A long suite runs in parts, which are named TARGET.1, TARGET.2 and so on.
function(confman_doctest target label)
  cmake_parse_arguments(PARSE_ARGV 2 suite "" PARTS "")
  if(NOT suite_PARTS)
    set(suite_PARTS 1)
  endif()
  set(words ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${target}>)
  # The sanitizer ends a forked child that starts threads if the parent has some, such as Asio's own. The file
  # that forks therefore runs only in confman_platform.
  if(CONFMAN_SANITIZE MATCHES thread AND target STREQUAL confman_net)
    list(APPEND words --dt-source-file-exclude=*platform_threads.cpp)
  endif()
  list(JOIN words $<SEMICOLON> words)
  foreach(part RANGE 1 ${suite_PARTS})
    set(name ${target})
    if(suite_PARTS GREATER 1)
      string(APPEND name .${part})
    endif()
    confman_test(${name} ${label} ${suite_UNPARSED_ARGUMENTS}
                 COMMAND "${CMAKE_COMMAND}" -DSUITE=${words} -DPART=${part} -DPARTS=${suite_PARTS}
                         -P tests/lib/doctest_part.cmake)
    set_tests_properties(${name} PROPERTIES COST ${suite_PARTS})  # CTest starts the long ones first.
  endforeach()
endfunction()
