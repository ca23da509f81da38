// A monotonic clock that keeps running while the machine sleeps.
#pragma once

#include <chrono>

#include "confman/config.hpp"

namespace confman::detail {

// Unlike steady_clock, which stands still during a sleep on some systems. Thread safety: any thread.
[[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds time_since_boot() noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/time_since_boot.ipp"
#endif
