# Installs the libraries, the headers, a CMake package and a pkg-config file. The component `testing` is
# confman::sim and confman::check, compiled; without it the CMake package has their sources.

include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)
set(confman_package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/confman")

install(TARGETS confman confman_header_only EXPORT confmanTargets)
install(EXPORT confmanTargets NAMESPACE confman:: DESTINATION "${confman_package_dir}")
install(DIRECTORY include/confman DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
        FILES_MATCHING PATTERN "*.hpp" PATTERN "*.ipp")

# What an older version left in the same place would be linked with this library.
install(CODE "set(directory \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${confman_package_dir}\")")
install(CODE [[
  file(GLOB old "${directory}/confman-sim*.cmake" "${directory}/confman-check*.cmake"
                "${directory}/confman-files*.cmake" "${directory}/confman-tls*.cmake")
  if(old)
    file(REMOVE ${old})
  endif()
  file(REMOVE_RECURSE "${directory}/src")]])
install(DIRECTORY src/sim src/check DESTINATION "${confman_package_dir}/src")

foreach(part sim check)
  string(TOUPPER "${part}" option)
  if(CONFMAN_${option})
    get_target_property(target confman::${part} ALIASED_TARGET)
    install(TARGETS ${target} EXPORT confman-${part} COMPONENT testing)
    install(EXPORT confman-${part} NAMESPACE confman:: DESTINATION "${confman_package_dir}" COMPONENT testing)
  endif()
endforeach()

if(CONFMAN_HAS_ZSTD)
  set(confman_built_with_zstd ON)
  set(confman_pc_zstd " -lzstd")
else()
  set(confman_built_with_zstd OFF)
  set(confman_pc_zstd "")
endif()

configure_package_config_file(cmake/confmanConfig.cmake.in confmanConfig.cmake
                              INSTALL_DESTINATION "${confman_package_dir}")
# What was written against a version compiles with every later one: tests/promises.
write_basic_package_version_file(confmanConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/confmanConfig.cmake"
              "${CMAKE_CURRENT_BINARY_DIR}/confmanConfigVersion.cmake"
              cmake/confman-dependencies.cmake
              cmake/confman-testing.cmake
        DESTINATION "${confman_package_dir}")

# The prefix is found from where the .pc file lies, so that an installed tree can be moved.
file(RELATIVE_PATH confman_pc_prefix "${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig" "${CMAKE_INSTALL_PREFIX}")
foreach(kind LIB INCLUDE)
  string(TOLOWER "confman_pc_${kind}dir" name)
  set(${name} "${CMAKE_INSTALL_${kind}DIR}")
  if(NOT IS_ABSOLUTE "${${name}}")
    string(PREPEND ${name} "\${prefix}/")
  endif()
endforeach()
configure_file(cmake/confman.pc.in confman.pc @ONLY)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/confman.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
