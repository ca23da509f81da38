// This constant limits waits that the caller intends to last forever.
#pragma once

#include <chrono>

namespace confman::detail {

// A caller may pass milliseconds::max(), which would overflow when it is added to a clock's time.
inline constexpr std::chrono::milliseconds longest_wait = std::chrono::hours(24 * 365 * 100);

}  // namespace confman::detail
