# The fuzz targets: all of them in one program that replays the corpus (confman_fuzz, made by confman_suite),
# and with CONFMAN_FUZZ, which needs clang, one program per target with libFuzzer.

# confman_fuzzer(name source...): source is the file of the target.
function(confman_fuzzer name)
  add_executable(confman_fuzz_${name} EXCLUDE_FROM_ALL engine/libfuzzer.cpp ${ARGN})
  target_include_directories(confman_fuzz_${name} PRIVATE "${PROJECT_SOURCE_DIR}/tests")
  target_compile_definitions(confman_fuzz_${name} PRIVATE FUZZ_NAME="${name}")
  # Header-only: each program compiles, and libFuzzer measures, what its target uses and nothing else.
  target_link_libraries(confman_fuzz_${name} PRIVATE confman::header_only)
  target_compile_options(confman_fuzz_${name} PRIVATE -fsanitize=fuzzer-no-link)
  target_link_options(confman_fuzz_${name} PRIVATE -fsanitize=fuzzer)
  confman_own_target(confman_fuzz_${name})
  add_dependencies(confman_fuzzers confman_fuzz_${name})
endfunction()

add_custom_target(confman_fuzzers)
confman_fuzzer(message message.cpp)
confman_fuzzer(records message.cpp)
confman_fuzzer(frames frames.cpp)
confman_fuzzer(clients clients.cpp)
confman_fuzzer(commands commands.cpp)
confman_fuzzer(map_model map_model.cpp)
confman_fuzzer(map_snapshot map_snapshot.cpp)
confman_fuzzer(log_image log_image.cpp)
confman_fuzzer(log_damage log_damage.cpp)
confman_fuzzer(snapshot_file snapshot_file.cpp)
confman_fuzzer(core core.cpp)
if(TARGET confmand_libraries)
  list(TRANSFORM confman_fuzz_http PREPEND "../" REGEX "^fuzz/")
  confman_fuzzer(http ${confman_fuzz_http})
  target_include_directories(confman_fuzz_http PRIVATE "${PROJECT_SOURCE_DIR}/examples")
  target_link_libraries(confman_fuzz_http PRIVATE confmand_libraries)
endif()
