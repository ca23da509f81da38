// A process uses this clock to decide whether its own leases are still valid.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/platform/time_since_boot.hpp"

namespace confman::detail {

// Returns a time that nobody can set and that advances while the machine sleeps. Any thread may call it.
[[nodiscard]] inline boot_time boot_now() noexcept {
  return time_since_boot();
}

// Returns this process's live_options::relied_on_until for a data directory. Directories may share a value,
// which only delays the end of a lease. Any thread may call it.
[[nodiscard]] inline std::atomic<std::int64_t>& relied_on_until(incarnation_id directory) noexcept {
  static std::array<std::atomic<std::int64_t>, 509> all{};
  return all[static_cast<std::size_t>(directory.value() % all.size())];
}

}  // namespace confman::detail
