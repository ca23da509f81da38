// The two ways in which a process loses its other threads: in the child of a fork, and when Windows ends it.
#pragma once

#include "confman/config.hpp"

namespace confman::detail {

// Has each fork call these, as pthread_atfork() does; any may be null. Windows has no fork.
CONFMAN_DECL void call_around_forks(void (*before)(), void (*in_parent)(), void (*in_child)()) noexcept;

// Whether the system has ended all other threads, wherever they were. Windows does so when the process exits,
// before it destroys the static objects of DLLs. Thread safety: any thread.
#if defined(_WIN32)
[[nodiscard]] CONFMAN_DECL bool exit_has_ended_threads() noexcept;
#else
[[nodiscard]] constexpr bool exit_has_ended_threads() noexcept {
  return false;
}
#endif

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/lost_threads.ipp"
#endif
