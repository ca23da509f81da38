// These functions convert exceptions on the library's threads into failures.
#pragma once

#include <exception>
#include <new>
#include <string>
#include <system_error>
#include <utility>

#include "confman/api/core/ids.hpp"
#include "confman/detail/platform/remedies.hpp"
#include "confman/error.hpp"

namespace confman::detail {

[[nodiscard]] inline failure no_more_threads() {
  return {
      std::make_error_code(std::errc::resource_unavailable_try_again),
      std::string("this process can create no more threads; raise its limits (") + remedy.thread_limit + ")"};
}

// Returns work(), or its exception as a failure. `task` describes the work for the message, as in "to write
// to the log". std::bad_alloc becomes std::errc::not_enough_memory.
template <class Work>
[[nodiscard]] auto caught(const char* task, Work&& work) -> decltype(work()) {
  try {
    return std::forward<Work>(work)();
  } catch (const std::bad_alloc&) {
    return failure(std::make_error_code(std::errc::not_enough_memory),
                   std::string("there was not enough memory ") + task +
                       "; give the process more memory (check its limits: " + remedy.memory_limit +
                       "), then start it again");
  } catch (const std::exception& e) {
    return failure(errc::storage_failed, std::string("an attempt ") + task + " failed: " + e.what());
  }
}

// Converts the exception that is being handled into the reason why the node has stopped.
[[nodiscard]] inline failure what_was_thrown(node_id self) {
  const auto say = [self](std::errc code, const std::string& why) {
    return failure(std::make_error_code(code),
                   "node " + std::to_string(self.value()) + " has stopped: " + why);
  };
  try {
    throw;
  } catch (const std::bad_alloc&) {
    return say(std::errc::not_enough_memory, "out of memory; give the process more memory and restart it");
  } catch (const std::exception& e) {
    const auto* const error = dynamic_cast<const std::system_error*>(&e);
    if (error && error->code() == std::errc::resource_unavailable_try_again)
      return say(std::errc::resource_unavailable_try_again, no_more_threads().what);
    return say(std::errc::state_not_recoverable, e.what());
  }
}

}  // namespace confman::detail
