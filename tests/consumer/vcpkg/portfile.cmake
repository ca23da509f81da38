# This file replaces the registry's port of one dependency. It installs the files that
# tests/lib/registry_packages.sh has prepared, and the CMake targets of the real port that confman looks for.
file(COPY "${CURRENT_PORT_DIR}/files/" DESTINATION "${CURRENT_PACKAGES_DIR}")
if(EXISTS "${CURRENT_PACKAGES_DIR}/lib" AND NOT VCPKG_BUILD_TYPE)
  file(COPY "${CURRENT_PACKAGES_DIR}/lib" DESTINATION "${CURRENT_PACKAGES_DIR}/debug")
endif()
set(share "${CURRENT_PACKAGES_DIR}/share/${PORT}")
file(WRITE "${share}/copyright" "See the package in conda-forge.\n")

function(export_target target kind)  # properties...
  list(JOIN ARGN " " properties)
  file(APPEND "${share}/${PORT}-config.cmake" "
    if(NOT TARGET ${target})
      get_filename_component(_prefix \"\${CMAKE_CURRENT_LIST_DIR}/../..\" ABSOLUTE)
      add_library(${target} ${kind} IMPORTED)
      set_target_properties(${target} PROPERTIES ${properties}
                            INTERFACE_INCLUDE_DIRECTORIES \"\${_prefix}/include\")
    endif()")
endfunction()

if(PORT STREQUAL "asio" OR PORT STREQUAL "cereal")
  export_target(${PORT}::${PORT} INTERFACE)
elseif(PORT STREQUAL "fmt")
  export_target(fmt::fmt STATIC IMPORTED_LOCATION [["${_prefix}/lib/libfmt.a"]])
  export_target(fmt::fmt-header-only INTERFACE INTERFACE_COMPILE_DEFINITIONS FMT_HEADER_ONLY=1)
endif()
