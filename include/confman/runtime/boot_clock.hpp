// The clock by which a process judges its own live sessions.
#pragma once

#include <chrono>

#include "confman/group/live_claim.hpp"
#include "confman/platform/time_since_boot.hpp"

namespace confman::detail {

// Nobody sets it, and it goes on while the machine sleeps, as the cluster does. Thread safety: any thread.
[[nodiscard]] inline boot_time boot_now() noexcept {
  return time_since_boot();
}

}  // namespace confman::detail
