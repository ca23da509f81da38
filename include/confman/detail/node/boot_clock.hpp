// The clock by which a process judges its own live sessions.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/platform/time_since_boot.hpp"

namespace confman::detail {

// Nobody sets it, and it goes on while the machine sleeps, as the cluster does. Thread safety: any thread.
[[nodiscard]] inline boot_time boot_now() noexcept {
  return time_since_boot();
}

// This process's live_options::relied_on_until for a data directory. Directories may share a value, which
// only delays the end of a session. Thread safety: any thread.
[[nodiscard]] inline std::atomic<std::int64_t>& relied_on_until(incarnation_id directory) noexcept {
  static std::array<std::atomic<std::int64_t>, 509> all{};
  return all[static_cast<std::size_t>(directory.value() % all.size())];
}

}  // namespace confman::detail
