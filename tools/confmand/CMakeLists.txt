# confmand, a standalone member with an HTTP API. The demo needs it, and CONFMAN_DAEMON installs it.

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "confman: CONFMAN_DAEMON is ON, but confmand runs only on Linux: switch the option off")
endif()
include("${PROJECT_SOURCE_DIR}/cmake/confman-server-libraries.cmake")
if(NOT TARGET confmand_libraries)
  list(JOIN CONFMAND_MISSING " " missing)
  if(CONFMAN_DAEMON)
    message(FATAL_ERROR "confman: CONFMAN_DAEMON is ON and some of confmand's dependencies were not found. "
                        "Install them (Debian: ${missing}).")
  endif()
  message(STATUS "confman: confmand is not built. Install what it needs (Debian: ${missing}).")
  return()
endif()

file(GLOB page CONFIGURE_DEPENDS page/*.html page/*.css page/*.js)
add_custom_command(OUTPUT page_files.cpp DEPENDS ${page} embed_page.cmake VERBATIM
  COMMAND "${CMAKE_COMMAND}" "-DFILES=${page}" -DOUTPUT=page_files.cpp
          -P "${CMAKE_CURRENT_SOURCE_DIR}/embed_page.cmake")

# Most of the time of each of these would go into the headers of Asio and the map: they are compiled together.
set(handlers http_admin.cpp http_api.cpp http_past.cpp http_read.cpp http_rollouts.cpp http_settings.cpp
             http_write.cpp repeated_write.cpp write_checks.cpp)
set(others ask_leader.cpp confmand.cpp http_server.cpp watch_stream.cpp)
set(small change_list.cpp http_request.cpp json.cpp log.cpp percent.cpp precondition.cpp problem.cpp
          settings.cpp surroundings.cpp wording.cpp)
add_executable(confmand ${handlers} ${others} ${small} ../common/json_writer.cpp http_wire.cpp
                        page_files.cpp)
set_target_properties(confmand PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
foreach(group handlers others small)
  set_source_files_properties(${${group}} PROPERTIES UNITY_GROUP ${group})
endforeach()
target_include_directories(confmand PRIVATE .)
target_link_libraries(confmand PRIVATE confman::confman confman::node confmand_libraries)
confman_node_read_toml()  # confmand always takes --config.
confman_own_target(confmand)

# Scripts for the releases up to 0.3.0 find the program at this path.
set(old_folder "${PROJECT_BINARY_DIR}/examples/cluster")
add_custom_command(TARGET confmand POST_BUILD VERBATIM COMMAND mkdir -p "${old_folder}"
                   COMMAND ln -sfr $<TARGET_FILE:confmand> "${old_folder}")

# The sample configuration stays outside /etc, so an installation never replaces an operator's file.
if(CONFMAN_DAEMON AND CONFMAN_INSTALL)
  install(TARGETS confmand COMPONENT daemon)
  install(FILES confmand.toml DESTINATION "${CMAKE_INSTALL_DATADIR}/confman" COMPONENT daemon)
  install(FILES confmand.sysusers DESTINATION lib/sysusers.d RENAME confmand.conf COMPONENT daemon)
  install(CODE "set(confmand_bindir [[${CMAKE_INSTALL_BINDIR}]])"
          CODE "set(confmand_unit [[${CMAKE_CURRENT_BINARY_DIR}/confmand.service]])"
          SCRIPT install_unit.cmake COMPONENT daemon)
endif()
