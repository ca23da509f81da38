// How map_state applies the commands of leases (live sessions).
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

CONFMAN_DECL void map_state::apply_live(const command_view& command, apply_result& answer) {
  switch (command.kind) {
    case command_kind::live_open:
      return open_live(command, answer);
    case command_kind::live_end:
      return end_live(command);
    default: {
      const std::uint64_t id = detail::packed_number(command.value, 0);
      if (live_.find(id))
        live_.revoke(id);
      else
        answer.code = make_error_code(errc::session_expired);
    }
  }
}

// A cluster that was made of a backup counts its fences anew, before anybody can hold a lock there: the first
// is the time, by the log's stamp or the opener's wall clock, whichever is later. A log grows by less than an
// entry a microsecond, so no earlier cluster of the same origin has come that far if its clocks and ours were
// right. Nothing here can check that. If the time is behind even what the backup knows, the base grows by
// 2^40: beyond the cluster that made the backup, but not beyond others that were made of it. See
// ADR 18.
CONFMAN_DECL void map_state::open_live(const command_view& command, apply_result& answer) {
  if (live_.size() >= max_live_sessions) {
    answer.code = make_error_code(errc::busy);
    return;
  }
  const cluster_id here(detail::packed_number(command.value, 1));
  if (extra_.fenced_in != here) {
    constexpr std::uint64_t beyond_all_indices = std::uint64_t{1} << 40;
    // After a restore the log's timestamp may be old, so use the command's if that is later.
    const std::int64_t stamp = extra_.stamps.started() ? extra_.stamps.at(answer.revision) : 0;
    const auto now = static_cast<std::uint64_t>(std::max({stamp, command.timestamp, std::int64_t{0}}));
    const std::uint64_t known = extra_.fence_base + answer.revision;
    extra_.fence_base = now > known ? now - answer.revision : extra_.fence_base + beyond_all_indices;
    extra_.fenced_in = here;
  }
  live_.open({answer.revision, command.author, incarnation_id(detail::packed_number(command.value, 0)),
              command.time_to_live_ms});
  answer.previous_revision = extra_.fence_base;
  answer.existed = true;
}

// Whoever has ended one before has won: that is no error.
CONFMAN_DECL void map_state::end_live(const command_view& command) {
  std::set<std::uint64_t> ended;
  map_entry erasure;
  for (std::size_t i = 0; i < detail::count_packed(command.value); ++i) {
    const std::uint64_t id = detail::packed_number(command.value, i);
    if (!live_.find(id) || !ended.insert(id).second) continue;
    const detail::live_table::keys all = live_.keys_of(id);  // a copy: each erase takes one out
    for (const std::string& key : all) {
      if (!erasure) erasure = make_erasure(command, {});
      erase(core_->tree.seek(key), erasure);
    }
  }
  live_.close(ended);
}

}  // namespace confman::detail
