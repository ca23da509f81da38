#pragma once

#include <variant>
#include <vector>

#include "confman/api/map/command.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/detail/group/cluster_clock.hpp"

namespace confman::detail {

CONFMAN_DECL void cluster_clock::restart() noexcept {
  next_ = 0;
}

// All clocks are compared with the one that nobody sets: if this machine's is put forward, the cluster's time
// isn't, as long as most others go on. The way that a message takes makes a clock look late, by much less
// than clocks are apart where it matters.
inline std::int64_t cluster_clock::steady() const {
  return std::chrono::duration_cast<std::chrono::microseconds>(owner_.boot_time()).count();
}

CONFMAN_DECL void cluster_clock::heard(const message& m) {
  std::int64_t clock = 0;
  if (const auto* beat = std::get_if<heartbeat>(&m.body)) {
    if (beat->clock != 0 && m.from == core_.leader() && owner_.wall_time() != 0)
      owner_.on_time(std::chrono::microseconds(beat->clock - owner_.wall_time()));
  } else if (const auto* answer = std::get_if<heartbeat_response>(&m.body)) {
    clock = answer->clock;
  } else if (const auto* vote = std::get_if<vote_response>(&m.body)) {
    clock = vote->clock;
  }
  if (clock != 0) distances_[m.from] = clock - steady();
}

CONFMAN_DECL void cluster_clock::tell(message& m) {
  if (auto* beat = std::get_if<heartbeat>(&m.body))
    beat->clock = time().value_or(0);
  else if (auto* answer = std::get_if<heartbeat_response>(&m.body))
    answer->clock = owner_.wall_time();
  else if (auto* vote = std::get_if<vote_response>(&m.body))
    vote->clock = owner_.wall_time();
}

CONFMAN_DECL std::optional<std::int64_t> cluster_clock::time() {
  const std::int64_t wall = owner_.wall_time();
  if (wall == 0) return std::nullopt;
  std::vector<std::chrono::microseconds> known;
  const std::vector<member>& voters = core_.members().incoming;
  known.reserve(voters.size());
  for (const member& m : voters)
    if (m.id == core_.options().self)
      known.emplace_back(wall - steady());
    else if (const auto d = distances_.find(m.id); d != distances_.end())
      known.emplace_back(d->second);
  if (2 * known.size() <= voters.size()) return std::nullopt;
  const std::int64_t now = steady() + lower_median(known).count();
  owner_.on_time(std::chrono::microseconds(now - wall));
  return now;
}

// Whether the log takes this entry and, after it, the write that it goes before.
inline bool cluster_clock::has_room() const {
  constexpr std::size_t enough = 4096;
  const raft_options& o = core_.options();
  return core_.uncommitted_bytes() + enough < o.max_uncommitted_bytes &&
         core_.log().last_index() - core_.commit() + 2 < o.max_uncommitted_entries;
}

CONFMAN_DECL void cluster_clock::propose() {
  const std::optional<std::int64_t> now = time();
  if (!now || !has_room()) return;
  command_view stamp;
  stamp.kind = command_kind::time;
  stamp.author = core_.options().self;
  stamp.timestamp = *now;
  if (!core_.propose(encode(stamp)).code) next_ = now_ + period_;
}

}  // namespace confman::detail
