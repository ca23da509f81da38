# confman, the command line (CONFMAN_CLI). It needs confman::files and CLI11, and uses confman::tls if that is
# built.

if(NOT TARGET confman::files)
  message(FATAL_ERROR "confman: CONFMAN_CLI needs CONFMAN_FILES: add -DCONFMAN_FILES=ON")
endif()
find_path(CLI11_INCLUDE_DIR CLI/App.hpp DOC "Directory that holds CLI/App.hpp (CLI11)")
if(NOT CLI11_INCLUDE_DIR)
  message(FATAL_ERROR "confman: CONFMAN_CLI is ON and CLI11 was not found (Debian: libcli11-dev)")
endif()

foreach(shell bash zsh fish)
  file(READ completions/confman.${shell} ${shell}_script)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS completions/confman.${shell})
endforeach()
configure_file(completion_scripts.hpp.in completion_scripts.hpp @ONLY)

# What does no I/O, for the tests, too.
add_library(confman_cli_parts STATIC
  arguments.cpp completion.cpp exit_code.cpp invocation.cpp usage.cpp
  changes/fleet_health.cpp changes/fleet_views.cpp changes/rollout_views.cpp changes/secrets.cpp
  changes/settings_views.cpp
  cluster/health.cpp cluster/member_views.cpp cluster/open_ports.cpp
  files/dump.cpp files/layout_records.cpp files/layouts.cpp files/sync_schedule.cpp
  hosts/host_health.cpp hosts/host_views.cpp hosts/spaces.cpp
  keys/entries.cpp keys/key_views.cpp keys/plan.cpp keys/txn_text.cpp
  locks/lease_views.cpp
  system/command_text.cpp
  text/amounts.cpp text/json.cpp text/text.cpp text/wording.cpp)
target_link_libraries(confman_cli_parts PUBLIC confman::confman confman::files)
include(../common/json_writer.cmake)
confman_link_json_writer(confman_cli_parts "${RAPIDJSON_INCLUDE_DIR}")
target_include_directories(confman_cli_parts PUBLIC . PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_include_directories(confman_cli_parts SYSTEM PRIVATE "${CLI11_INCLUDE_DIR}" "${RAPIDJSON_INCLUDE_DIR}")
confman_allow_released_rapidjson(confman_cli_parts files/dump.cpp)
if(CONFMAN_SANITIZE MATCHES "undefined")
  # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
  target_compile_options(confman_cli_parts PRIVATE -fno-sanitize=pointer-overflow)
endif()

add_executable(confman_cli
  main.cpp
  changes/catalogs.cpp changes/change_commands.cpp changes/gate.cpp changes/rollouts.cpp
  changes/settings_commands.cpp changes/undone_changes.cpp
  cluster/backup_command.cpp cluster/backup_file.cpp cluster/cluster.cpp cluster/connection.cpp
  cluster/member_commands.cpp cluster/metrics_command.cpp cluster/restore_commands.cpp
  cluster/secret_commands.cpp cluster/surveys.cpp
  files/file_commands.cpp files/layout_store.cpp files/map_settings.cpp files/saved_state.cpp
  files/sync_command.cpp files/synced_file.cpp
  hosts/host_commands.cpp hosts/space_hints.cpp
  keys/key_commands.cpp keys/watch_command.cpp keys/writer.cpp
  locks/lease_commands.cpp locks/lock_command.cpp
  system/terminal.cpp)
if(WIN32)
  target_sources(confman_cli PRIVATE system/child_windows.cpp system/system_windows.cpp)
  target_link_libraries(confman_cli PRIVATE shell32)
elseif(APPLE)
  target_sources(confman_cli PRIVATE system/child_posix.cpp system/processes_macos.cpp
                                     system/system_posix.cpp)
else()
  target_sources(confman_cli PRIVATE system/child_posix.cpp system/processes_linux.cpp
                                     system/system_posix.cpp)
endif()
set_target_properties(confman_cli PROPERTIES OUTPUT_NAME confman)
target_link_libraries(confman_cli PRIVATE confman_cli_parts confman::node)
if(LINUX)
  include(../confmand/http.cmake)
endif()
if(TARGET confman_http)
  # The routes' names would clash with those of the commands in one batch.
  add_library(confman_cli_web OBJECT web/client_store.cpp web/servers.cpp)
  target_link_libraries(confman_cli_web PUBLIC confman_cli_parts confman_http)
  target_link_libraries(confman_cli PRIVATE confman_cli_web)
  set(web_target confman_cli_web)
else()
  message(STATUS "confman: `confman ui` and `confman metrics --http` are not built. They need Linux, "
                 "Boost.Beast and uriparser (Debian: libboost-dev liburiparser-dev).")
  target_sources(confman_cli PRIVATE web/no_servers.cpp)
endif()
if(TARGET confman::tls)
  target_link_libraries(confman_cli PRIVATE confman::tls)
  target_compile_definitions(confman_cli PRIVATE CONFMAN_CLI_TLS)
endif()

foreach(target confman_cli_parts confman_cli ${web_target})
  confman_own_target(${target})
  target_compile_options(${target} PRIVATE ${confman_quick_build})
  # Most of the time of each file would go into the headers that all read.
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
endforeach()
# It runs once, on a few words; optimising CLI11 takes long.
set_source_files_properties(arguments.cpp PROPERTIES
                            COMPILE_OPTIONS $<$<CXX_COMPILER_ID:GNU,Clang>:${confman_unoptimised}>)

# A component of its own: cmake --install BUILD --component cli
if(CONFMAN_INSTALL)
  install(TARGETS confman_cli COMPONENT cli)
  install(FILES completions/confman.bash DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions"
          RENAME confman COMPONENT cli)
  install(FILES completions/confman.zsh DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/site-functions"
          RENAME _confman COMPONENT cli)
  install(FILES completions/confman.fish DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d"
          COMPONENT cli)
endif()
