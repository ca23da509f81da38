// A node takes part in how its process reacts to SIGTERM and SIGINT.
#pragma once

namespace confman::detail::startup {

// Returns whether wait_for_stop_signal() has returned in this process.
[[nodiscard]] bool has_got_stop_signal() noexcept;

// Linux discards the signals that process 1 does not handle (pid_namespaces(7)). While this object lives, an
// unhandled SIGTERM or SIGINT ends a container's first process as it ends any other.
class stoppable_start {
 public:
  stoppable_start() noexcept;
  stoppable_start(const stoppable_start&) = delete;
  stoppable_start& operator=(const stoppable_start&) = delete;
  ~stoppable_start();
};

}  // namespace confman::detail::startup
