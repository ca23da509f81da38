// The bound of waits that a caller means to last for ever.
#pragma once

#include <chrono>

namespace confman::detail {

// A caller may pass milliseconds::max() for "for ever", which would overflow when added to a clock's time.
inline constexpr std::chrono::milliseconds longest_wait = std::chrono::hours(24 * 365 * 100);

}  // namespace confman::detail
