# confmand, a standalone member with an HTTP API. The demo needs it, and CONFMAN_DAEMON installs it.

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "confman: CONFMAN_DAEMON is ON, but confmand runs only on Linux: switch the option off")
endif()
include(http.cmake)
if(NOT TARGET confman_http)
  list(JOIN CONFMAND_MISSING " " missing)
  if(CONFMAN_DAEMON)
    message(FATAL_ERROR "confman: CONFMAN_DAEMON is ON and some of confmand's dependencies were not found. "
                        "Install them (Debian: ${missing}).")
  endif()
  message(STATUS "confman: confmand is not built. Install what it needs (Debian: ${missing}).")
  return()
endif()

add_executable(confmand confmand.cpp log.cpp member_store.cpp settings.cpp surroundings.cpp wording.cpp)
set_target_properties(confmand PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_link_libraries(confmand PRIVATE confman_http confman::node)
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
