// What a group does for live sessions: keeps those of this process alive, confirms those of others while it
// leads, and ends them.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <system_error>
#include <vector>

#include "confman/config.hpp"
#include "confman/core/raft_core.hpp"
#include "confman/group/group_owner.hpp"
#include "confman/group/group_writes.hpp"
#include "confman/group/keep_alive.hpp"
#include "confman/group/live_times.hpp"
#include "confman/group/read_waiters.hpp"

namespace confman {

// A keep-alive is no entry of the log. The leader confirms it as it confirms a linearizable read: by a round
// of heartbeats begun after it has arrived. So no leader that was deposed unawares makes a process believe in
// what another leader has ended. Free of I/O; belongs to a group and follows its rules.
class live_sessions {
 public:
  live_sessions(raft_core& core, group_owner& owner, const map_state& map, read_waiters& reads,
                group_writes& writes, const live_options& options)
      : core_(core),
        owner_(owner),
        reads_(reads),
        writes_(writes),
        own_(core, owner, map, options),
        times_(core, owner, map, options),
        map_(map) {}

  // A session of this process is being opened: returns the command that does it.
  [[nodiscard]] CONFMAN_DECL shared_bytes begin(const std::shared_ptr<detail::live_claim>& claim);
  void give_up_all() { own_.give_up_all(); }
  void stop() { own_.stop(); }
  [[nodiscard]] bool any_given_up() const { return own_.any_given_up(); }

  // A live_request or live_response.
  CONFMAN_DECL std::error_code receive(const message& m, tick_count now);
  // Call it after each input, when reads were answered, and at each tick.
  CONFMAN_DECL void proceed(tick_count now);
  CONFMAN_DECL void leadership(bool leads, tick_count now);
  [[nodiscard]] tick_count next_in(tick_count now) const noexcept {
    return std::min(own_.next_in(now), times_.next_in());
  }

 private:
  struct asked {
    node_id from;
    incarnation_id directory;
    std::uint64_t number = 0;
  };
  class confirmation;
  class revocation;

  void ask(const asked& by, tick_count now);
  void revoke(std::uint64_t id, tick_count now);
  void watch_leaders(tick_count now);

  raft_core& core_;
  group_owner& owner_;
  read_waiters& reads_;
  group_writes& writes_;
  keep_alive own_;
  live_times times_;
  std::vector<asked> waiting_;        // there was no room for their reads
  std::vector<asked> confirmed_;      // to be answered
  std::set<std::uint64_t> revoking_;  // sessions whose revocation is in flight
  const map_state& map_;
  tick_count led_since_ = 0;       // when the latest leader became known
  tick_count restless_since_ = 0;  // no leader has led for long since then
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/group/impl/live_sessions.ipp"
#endif
