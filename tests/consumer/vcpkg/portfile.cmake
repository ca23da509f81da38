# Stands for a port of the registry: packs Debian's headers of one library that confman needs.
file(GLOB headers "/usr/include/${PORT}" "/usr/include/${PORT}.hpp")
file(COPY ${headers} DESTINATION "${CURRENT_PACKAGES_DIR}/include")
file(WRITE "${CURRENT_PACKAGES_DIR}/share/${PORT}/copyright" "See /usr/share/doc/lib${PORT}-dev.\n")
if(PORT STREQUAL "fmt")
  file(WRITE "${CURRENT_PACKAGES_DIR}/share/fmt/fmt-config.cmake" [[
    add_library(fmt::fmt-header-only INTERFACE IMPORTED)
    target_include_directories(fmt::fmt-header-only INTERFACE "${CMAKE_CURRENT_LIST_DIR}/../../include")
    target_compile_definitions(fmt::fmt-header-only INTERFACE FMT_HEADER_ONLY=1)]])
  file(WRITE "${CURRENT_PACKAGES_DIR}/lib/pkgconfig/fmt.pc"
       "Name: fmt\nDescription: fmt\nVersion: 9.1.0\nCflags: -DFMT_HEADER_ONLY=1\n")
endif()
