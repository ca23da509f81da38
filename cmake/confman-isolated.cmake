# confman::isolated (CONFMAN_ISOLATED) is confman::node as one shared library that exports nothing of Asio. A
# server can therefore use another version of Asio. It needs no further compilation.

add_library(confman_isolated SHARED $<TARGET_OBJECTS:confman_node>)
add_library(confman::isolated ALIAS confman_isolated)
if(BUILD_SHARED_LIBS)
  target_sources(confman_isolated PRIVATE $<TARGET_OBJECTS:confman>)
endif()
target_link_libraries(confman_isolated PRIVATE confman::node)
target_compile_features(confman_isolated INTERFACE cxx_std_20)
target_compile_definitions(confman_isolated INTERFACE CONFMAN_COMPILED CONFMAN_ISOLATED)
target_include_directories(confman_isolated INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                                      $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
set_target_properties(confman_isolated PROPERTIES EXPORT_NAME isolated VERSION ${PROJECT_VERSION}
                      SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
file(CONFIGURE OUTPUT isolated.map CONTENT "{ local: *asio*; };\n")
target_link_options(confman_isolated PRIVATE "LINKER:--version-script=${PROJECT_BINARY_DIR}/isolated.map"
                                             LINKER:-z,nodelete LINKER:--as-needed)
