# The programs that test_mixed.py runs on each platform. Not part of `all`: tests/platforms.sh names them.

add_executable(confman_platform_member EXCLUDE_FROM_ALL member.cpp)
confman_own_target(confman_platform_member)

# As tests/promises has it, without this project's warnings: the program stays as it was written.
add_executable(confman_platform_open_data EXCLUDE_FROM_ALL ../promises/tools/open_data.cpp)
add_executable(confman_platform_write_data EXCLUDE_FROM_ALL ../promises/tools/write_data.cpp)
foreach(program open_data write_data)
  if(TARGET confman::tls)
    target_link_libraries(confman_platform_${program} PRIVATE confman::tls)
  else()
    target_compile_definitions(confman_platform_${program} PRIVATE PROMISES_WITHOUT_TLS)
  endif()
endforeach()

foreach(program member open_data write_data)
  target_link_libraries(confman_platform_${program} PRIVATE confman::confman)
  # Optimising them takes longer than all their runs.
  if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT MSVC)
    target_compile_options(confman_platform_${program} PRIVATE ${confman_unoptimised})
  endif()
endforeach()
