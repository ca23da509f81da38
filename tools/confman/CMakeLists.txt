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
add_library(confman_cli_parts STATIC amounts.cpp arguments.cpp command_text.cpp completion.cpp dump.cpp
            entries.cpp exit_code.cpp fleet_health.cpp fleet_views.cpp health.cpp host_health.cpp
            host_views.cpp invocation.cpp json.cpp key_views.cpp layout_records.cpp layouts.cpp
            lease_views.cpp member_views.cpp plan.cpp rollout_views.cpp secrets.cpp settings_views.cpp
            spaces.cpp sync_schedule.cpp text.cpp txn_text.cpp usage.cpp wording.cpp)
target_link_libraries(confman_cli_parts PUBLIC confman::confman confman::files)
target_include_directories(confman_cli_parts PUBLIC . PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_include_directories(confman_cli_parts SYSTEM PRIVATE "${CLI11_INCLUDE_DIR}" "${RAPIDJSON_INCLUDE_DIR}")
confman_allow_released_rapidjson(dump.cpp)
if(CONFMAN_SANITIZE MATCHES "undefined")
  # RapidJSON 1.1 adds to a null pointer where its stack has no room yet.
  target_compile_options(confman_cli_parts PRIVATE -fno-sanitize=pointer-overflow)
endif()

add_executable(confman_cli backup_command.cpp backup_file.cpp catalogs.cpp change_commands.cpp cluster.cpp
               file_commands.cpp gate.cpp host_commands.cpp key_commands.cpp layout_store.cpp
               lease_commands.cpp lock_command.cpp main.cpp member_commands.cpp rollouts.cpp
               settings_commands.cpp space_hints.cpp surveys.cpp sync_command.cpp synced_file.cpp
               terminal.cpp watch_command.cpp writer.cpp)
if(WIN32)
  target_sources(confman_cli PRIVATE child_windows.cpp system_windows.cpp)
  target_link_libraries(confman_cli PRIVATE shell32)
elseif(APPLE)
  target_sources(confman_cli PRIVATE child_posix.cpp processes_macos.cpp system_posix.cpp)
else()
  target_sources(confman_cli PRIVATE child_posix.cpp processes_linux.cpp system_posix.cpp)
endif()
set_target_properties(confman_cli PROPERTIES OUTPUT_NAME confman)
target_link_libraries(confman_cli PRIVATE confman_cli_parts)
if(TARGET confman::tls)
  target_link_libraries(confman_cli PRIVATE confman::tls)
  target_compile_definitions(confman_cli PRIVATE CONFMAN_CLI_TLS)
endif()

foreach(target confman_cli_parts confman_cli)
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
