#pragma once

#include <time.h>

#include "confman/detail/platform/time_since_boot.hpp"
#include "confman/detail/platform/windows.hpp"

namespace confman::detail {

#if defined(_WIN32)

// The performance counter includes standby and hibernation ("Acquiring high-resolution time stamps").
CONFMAN_DECL std::chrono::nanoseconds time_since_boot() noexcept {
  LARGE_INTEGER count{}, per_second{};
  (void)::QueryPerformanceCounter(&count);
  (void)::QueryPerformanceFrequency(&per_second);
  return std::chrono::seconds(count.QuadPart / per_second.QuadPart) +
         std::chrono::nanoseconds(count.QuadPart % per_second.QuadPart * 1'000'000'000 / per_second.QuadPart);
}

#else

CONFMAN_DECL std::chrono::nanoseconds time_since_boot() noexcept {
  timespec now{};
#if defined(__APPLE__)
  (void)::clock_gettime(CLOCK_MONOTONIC_RAW, &now);  // there it is mach_continuous_time()
#else
  (void)::clock_gettime(CLOCK_BOOTTIME, &now);
#endif
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

#endif

}  // namespace confman::detail
