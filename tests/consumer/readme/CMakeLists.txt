cmake_minimum_required(VERSION 3.25)
project(confman_readme_snippets LANGUAGES CXX)

# Compiles the programs that tests/readme.py extracted from README.md and the guides into SNIPPETS.
find_package(confman 0.1 REQUIRED)
file(GLOB snippets "${SNIPPETS}/*.cpp")
foreach(snippet IN LISTS snippets)
  get_filename_component(name "${snippet}" NAME_WE)
  add_executable(${name} "${snippet}")
  target_link_libraries(${name} PRIVATE confman::confman confman::node confman::tls)
endforeach()
