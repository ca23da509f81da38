# The member or reader that tests/net/rollouts_test.sh starts.
add_executable(confman_rollout_process net/rollouts/process.cpp)
target_link_libraries(confman_rollout_process PRIVATE confman::confman)
confman_own_target(confman_rollout_process)
