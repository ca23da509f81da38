// A forked child that reads a setting without a node of its own is told so, once.
#pragma once

#include <functional>

#include "confman/event.hpp"

namespace confman::detail::startup {

// While this object exists, each child of the process passes a warning to `on_log` at its first read of a
// setting. Thread safety: any thread may create or destroy one.
class fork_warning {
 public:
  explicit fork_warning(std::function<void(const event&)> on_log);
  fork_warning(const fork_warning&) = delete;
  fork_warning& operator=(const fork_warning&) = delete;
  ~fork_warning() { withdraw(); }

  // In a child, this also cancels the warning that is due.
  void withdraw() noexcept;

 private:
  struct registry;

  const std::function<void(const event&)> on_log_;
};

}  // namespace confman::detail::startup
