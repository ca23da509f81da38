// Draws the settings in which the members of a cluster may differ: limits, disks and speed.
#pragma once

#include "confman/sim/detail/dice.hpp"
#include "confman/sim/scenario.hpp"

namespace confman::sim::detail {

// The scenario as one node sees it, the next time it starts: with scenario::mixed its limits are drawn anew.
// What all must agree on (ticks, the members' names) stays.
[[nodiscard]] scenario draw_settings(const scenario& plan, dice& d);

// A node on a machine ten times slower. Its disk stays fast enough for elections: one that takes about as
// long as the election timeout has no right to be in a cluster.
[[nodiscard]] scenario slowed(scenario plan);

// Whether a member far behind needs so many round trips to catch up that nobody else can be served.
[[nodiscard]] inline bool is_narrow(const scenario& s) noexcept {
  const std::size_t per_append = s.max_append_bytes < 2000 ? 1 : s.max_append_entries;
  const std::size_t appends = s.max_window_bytes < 5000 ? 1 : s.max_window_appends;
  return per_append * appends < 64;
}
// Returns whether a small window or a low rate limit slows snapshots so much that checks must wait longer.
[[nodiscard]] inline bool sends_crumbs(const scenario& s) noexcept {
  constexpr std::size_t few_bytes = 4000;
  return s.piece_bytes * s.piece_window < few_bytes ||
         (s.transfer_bytes_per_tick != 0 && s.transfer_bytes_per_tick < few_bytes);
}

}  // namespace confman::sim::detail
