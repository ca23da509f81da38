# CONFMAN_REDUCE_SIZE: the flags that keep programs small and builds short. They are empty without it.

set(confman_small_code "")
set(confman_quick_build "")
set(confman_less_inlining "")
set(confman_sections "")
if(CONFMAN_REDUCE_SIZE AND NOT CONFMAN_SANITIZE AND CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang" AND NOT MSVC)
  set(confman_small_code $<$<CONFIG:Release,RelWithDebInfo>:-Os>)
  # This is for code that spends its time in other units.
  set(confman_quick_build $<$<CONFIG:Release,RelWithDebInfo>:-Og>)
  # By default g++ inlines until a unit has grown by 40%, and begins with the most profitable calls.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(confman_less_inlining --param=inline-unit-growth=10 -fno-reorder-blocks-and-partition)
  endif()
  # With one section per function, --gc-sections drops the functions that a program never calls. The program
  # must choose that flag itself, because it also applies to the program's own sections.
  if(LINUX)
    set(confman_sections -ffunction-sections -fdata-sections)
  endif()
endif()
