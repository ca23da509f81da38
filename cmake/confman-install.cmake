# Installs the libraries, the headers, a CMake package and a pkg-config file. The component `testing` is
# confman::sim and confman::check, compiled; without it the CMake package has their sources. The components
# `tls` and `files` are the optional parts, and `node` is confman::node. The C API is `c_runtime`, which
# programs load, and `c`, with which they are built.

include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)
set(confman_package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/confman")

install(TARGETS confman confman_header_only EXPORT confmanTargets)
install(EXPORT confmanTargets NAMESPACE confman:: DESTINATION "${confman_package_dir}")
install(DIRECTORY include/confman compat/confman DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
        FILES_MATCHING PATTERN "*.hpp" PATTERN "*.ipp"
        REGEX "/include/confman/(files|tls\\.hpp)$" EXCLUDE)

# What an older version left in the same place would be linked with this library.
install(CODE "set(directory \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${confman_package_dir}\")")
install(CODE [[
  file(GLOB old "${directory}/confmanConfig.cmake"
                "${directory}/confman-sim*.cmake" "${directory}/confman-check*.cmake"
                "${directory}/confman-files*.cmake" "${directory}/confman-tls*.cmake"
                "${directory}/confman-node*.cmake" "${directory}/../../pkgconfig/confman-node.pc"
                "${directory}/confman-isolated*.cmake" "${directory}/../../pkgconfig/confman-isolated.pc"
                "${directory}/confman-c.cmake" "${directory}/confman-c-*.cmake"
                "${directory}/../../pkgconfig/confman-c.pc"
                "${directory}/../../pkgconfig/confman-files.pc" "${directory}/../../pkgconfig/confman-tls.pc")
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

# As _confman_add_platform() in confman-dependencies.cmake.
if(WIN32)
  set(confman_pc_system "-lws2_32 -lmswsock -lsynchronization -ladvapi32")
  if(MSVC)
    set(confman_pc_flags "-D_WIN32_WINNT=0x0A00 -bigobj")
  else()
    set(confman_pc_flags "-D_WIN32_WINNT=0x0A00 -DASIO_HAS_PTHREADS=1 -Wa,-mbig-obj -pthread")
    string(APPEND confman_pc_system " -pthread")
  endif()
else()
  set(confman_pc_flags "-DASIO_HAS_STD_ALIGNED_ALLOC=1 -pthread")
  set(confman_pc_system "-pthread")
endif()

# A program must see the Asio that the library was built with.
if(ASIO_INCLUDE_DIR AND NOT ASIO_INCLUDE_DIR IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
  string(APPEND confman_pc_flags " -isystem \"${ASIO_INCLUDE_DIR}\"")
endif()
configure_package_config_file(cmake/confmanConfig.cmake.in confmanConfig.cmake
                              INSTALL_DESTINATION "${confman_package_dir}" NO_CHECK_REQUIRED_COMPONENTS_MACRO)
# What was written against a version compiles with every later one: tests/promises.
write_basic_package_version_file(confmanConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
set(confman_package_files "${CMAKE_CURRENT_BINARY_DIR}/confmanConfig.cmake"
                          "${CMAKE_CURRENT_BINARY_DIR}/confmanConfigVersion.cmake" cmake/confman-parts.cmake)
install(FILES ${confman_package_files} cmake/confman-dependencies.cmake cmake/confman-testing.cmake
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

# The headers of an optional part. If it isn't built, each is one that says so: the real one would compile,
# and leave its user with a linker's error.
function(_confman_install_headers part pattern)
  string(TOUPPER "CONFMAN_${part}" option)
  file(GLOB headers RELATIVE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}/include/${pattern}")
  get_filename_component(directory "${CMAKE_INSTALL_INCLUDEDIR}/${pattern}" DIRECTORY)
  foreach(header IN LISTS headers)
    set(source "${PROJECT_SOURCE_DIR}/include/${header}")
    set(component ${part})
    if(NOT ${option})
      set(source "${CMAKE_CURRENT_BINARY_DIR}/missing/${header}")
      set(component library)
      configure_file(cmake/missing-part.hpp.in "${source}" @ONLY)
    endif()
    # CMake leaves an installed file alone if its time is within a second of the new one's, whatever it holds.
    install(CODE "set(header \"${CMAKE_INSTALL_INCLUDEDIR}/${header}\")" CODE [[
      get_filename_component(header "${header}" ABSOLUTE BASE_DIR "${CMAKE_INSTALL_PREFIX}")
      file(REMOVE "$ENV{DESTDIR}${header}")]] COMPONENT ${component})
    install(FILES "${source}" DESTINATION "${directory}" COMPONENT ${component})
  endforeach()
endfunction()
_confman_install_headers(tls confman/tls.hpp)
_confman_install_headers(files confman/files/*.hpp)

# The library of an optional part. It is static, so its users link the pkg-config packages `requires`, too,
# and the libraries of the system that follow.
function(confman_install_part part description requires)
  list(TRANSFORM ARGN PREPEND " -l" OUTPUT_VARIABLE system_libraries)
  list(JOIN system_libraries "" system_libraries)
  install(TARGETS confman_${part} EXPORT confman-${part} COMPONENT ${part})
  install(EXPORT confman-${part} NAMESPACE confman:: DESTINATION "${confman_package_dir}" COMPONENT ${part})
  configure_file(cmake/confman-part.pc.in confman-${part}.pc @ONLY)
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/confman-${part}.pc"
          DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT ${part})
endfunction()

if(CONFMAN_TLS)
  confman_install_part(tls "TLS for confman's members and clients" "libssl >= 3, libcrypto >= 3"
                       ${CMAKE_DL_LIBS})
  install(PROGRAMS tools/make-certificates.sh TYPE BIN RENAME confman-make-certificates COMPONENT tls)
endif()

list(TRANSFORM confman_node_needs PREPEND confman- OUTPUT_VARIABLE confman_node_requires)
list(APPEND confman_node_requires fmt)
list(JOIN confman_node_requires ", " confman_node_requires)
confman_install_part(node "A member or reader of confman with options from flags, variables or a file"
                     "${confman_node_requires}")

if(TARGET confman_isolated)
  install(TARGETS confman_isolated EXPORT confman-isolated COMPONENT isolated)
  install(EXPORT confman-isolated NAMESPACE confman::
          DESTINATION "${confman_package_dir}" COMPONENT isolated)
  configure_file(cmake/confman-isolated.pc.in confman-isolated.pc @ONLY)
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/confman-isolated.pc"
          DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT isolated)
endif()

if(CONFMAN_C)
  install(TARGETS confman_c EXPORT confman-c RUNTIME COMPONENT c_runtime ARCHIVE COMPONENT c
          LIBRARY COMPONENT c_runtime NAMELINK_COMPONENT c)
  install(FILES include/confman/confman.h DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/confman" COMPONENT c)
  install(EXPORT confman-c NAMESPACE confman:: DESTINATION "${confman_package_dir}" COMPONENT c)
  # With these, find_package() also works where the C++ library is not installed.
  install(FILES ${confman_package_files} DESTINATION "${confman_package_dir}" COMPONENT c)
  configure_file(cmake/confman-c.pc.in confman-c.pc @ONLY)
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/confman-c.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig"
          COMPONENT c)
endif()
