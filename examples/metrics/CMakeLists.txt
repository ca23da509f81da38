# A map's events and metrics in other libraries (docs/operate/monitoring.md). Each example is built if its
# library is found.

function(metrics_example name output)  # then libraries
  add_executable(${name} ${name}.cpp)
  target_link_libraries(${name} PRIVATE confman::confman ${ARGN})
  confman_own_target(${name})
  if(CONFMAN_BUILD_TESTS AND NOT WIN32 AND NOT CMAKE_CROSSCOMPILING)  # a shell starts it
    add_test(NAME example_${name} COMMAND sh -c "rm -rf data/${name} && \"$0\" </dev/null"
                                          "$<TARGET_FILE:${name}>")
    set_tests_properties(example_${name} PROPERTIES TIMEOUT 120 LABELS "ci;program"
                         RESOURCE_LOCK port_of_examples
                         PASS_REGULAR_EXPRESSION "${output}")
  endif()
endfunction()

find_package(spdlog CONFIG QUIET)
if(spdlog_FOUND)
  metrics_example(with_spdlog "info. life: node 1 has started.*leads in term.*has stopped" spdlog::spdlog)
else()
  message(STATUS "confman: with_spdlog is not built. Install spdlog (Debian: libspdlog-dev).")
endif()

find_package(prometheus-cpp CONFIG QUIET)
if(TARGET prometheus-cpp::pull)
  metrics_example(with_prometheus_cpp "outcome=.ok.} 1\n.*confman_write_duration_seconds_count 1\n"
                  prometheus-cpp::pull)
else()
  message(STATUS "confman: with_prometheus_cpp is not built. Install it (Debian: prometheus-cpp-dev).")
endif()

find_package(opentelemetry-cpp CONFIG QUIET COMPONENTS exporters_ostream)
if(TARGET opentelemetry-cpp::ostream_metrics_exporter)
  metrics_example(with_opentelemetry "confman_write_duration_seconds_bucket"
                  opentelemetry-cpp::ostream_metrics_exporter)
else()
  message(STATUS "confman: with_opentelemetry is not built, since opentelemetry-cpp was not found.")
endif()
