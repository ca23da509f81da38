# Runs part PART of PARTS of the doctest program SUITE. A part without test cases fails.

execute_process(COMMAND ${SUITE} --dt-count OUTPUT_VARIABLE listing COMMAND_ERROR_IS_FATAL ANY)
if(NOT listing MATCHES "filters: ([0-9]+)" OR CMAKE_MATCH_1 LESS PARTS)
  message(FATAL_ERROR "${SUITE} has too few test cases: ${listing}")
endif()
math(EXPR first "${CMAKE_MATCH_1} * (${PART} - 1) / ${PARTS} + 1")
math(EXPR last "${CMAKE_MATCH_1} * ${PART} / ${PARTS}")
if(PARTS GREATER 1)
  # The order is mixed, because long test cases are neighbours in the files.
  list(APPEND SUITE --dt-order-by=rand --dt-rand-seed=1 --dt-first=${first} --dt-last=${last})
endif()
execute_process(COMMAND ${SUITE} COMMAND_ERROR_IS_FATAL ANY)
math(EXPR count "${last} - ${first} + 1")
message("${count} passed, 0 failed")  # doctest also counts the cases of the other parts.
