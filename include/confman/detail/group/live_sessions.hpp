// What a group does for live sessions: keeps those of this process alive, confirms those of others while it
// leads, and ends them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <system_error>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/group/keep_alive.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/group/read_waiters.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

// The leader's side of live sessions: when those of a silent process end.

// A session ends by an entry that the leader proposes, after its time to live, stretched by what two clocks
// may be apart, has passed since its process was heard. A leader that has stood still has counted no ticks,
// so it hears first what has arrived meanwhile. A new leader has heard nobody, and gives each the whole time
// again. Free of I/O; belongs to a group and follows its rules.
class lease_expiry {
 public:
  lease_expiry(raft_core& core, const group_owner& owner, const map_state& map, const live_options& options)
      : core_(core), owner_(owner), map_(map), options_(options) {}

  CONFMAN_DECL void lead();
  CONFMAN_DECL void lose_leadership() noexcept;

  // A process has spoken, and gives up some of its sessions.
  CONFMAN_DECL void heard(incarnation_id incarnation, const std::vector<std::uint64_t>& given_up);
  // Those of its sessions that are certainly there. Precondition: since it has spoken, a majority has
  // confirmed that this node leads, and all of the log that was committed then is applied.
  [[nodiscard]] CONFMAN_DECL std::vector<std::uint64_t> alive(incarnation_id incarnation) const;

  // Proposes the end of those that are due. Call it after each input, and so at least at each heartbeat.
  CONFMAN_DECL void end_due();
  // In how many ticks some may be due, at least 1.
  [[nodiscard]] CONFMAN_DECL tick_count next_in() const noexcept;

  // How many ticks after the last word of its process a session ends.
  [[nodiscard]] CONFMAN_DECL tick_count timeout(std::uint64_t time_to_live_ms) const noexcept;

 private:
  static constexpr tick_count never = ~tick_count{0};

  // The time in ticks, without that in which this process stood still. The group's ticks won't do: on a busy
  // machine it counts less of them than pass.
  [[nodiscard]] tick_count read_clock();
  [[nodiscard]] tick_count time_at(detail::boot_time when) const noexcept {
    return static_cast<tick_count>((when - stood_still_) / options_.tick);
  }
  // Catches up with the sessions that the log has opened, revoked and ended.
  void follow(tick_count now);
  [[nodiscard]] tick_count last_heard(const detail::live_session_row& s) const;
  [[nodiscard]] bool propose(const std::vector<std::uint64_t>& ids);

  raft_core& core_;
  const group_owner& owner_;
  const map_state& map_;
  const live_options options_;
  detail::boot_time looked_at_{};    // when read_clock() ran last
  detail::boot_time stood_still_{};  // the sum of all pauses of this process
  bool leads_ = false;
  tick_count leads_since_ = 0;
  std::map<incarnation_id, tick_count> heard_;
  std::map<std::uint64_t, tick_count> revoked_;  // since when, by id
  std::set<std::uint64_t> given_up_;
  std::set<std::uint64_t> ending_;  // their end is in the log
  std::uint64_t newest_ = 0;        // the last session that was seen
  std::uint64_t seen_ = 0;          // live_table::changes() when follow() ran last
  tick_count next_ = never;
};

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
        expiry_(core, owner, map, options),
        map_(map) {}

  // A session of this process is being opened: returns the command that does it.
  [[nodiscard]] CONFMAN_DECL shared_bytes begin(const std::shared_ptr<detail::lease_state>& lease);
  void give_up_all() { own_.give_up_all(); }
  void stop() { own_.stop(); }
  [[nodiscard]] bool any_given_up() const { return own_.any_given_up(); }

  // A live_request or live_response.
  CONFMAN_DECL std::error_code receive(const message& m, tick_count now);
  // Call it after each input, when reads were answered, and at each tick.
  CONFMAN_DECL void proceed(tick_count now);
  CONFMAN_DECL void leadership(bool leads, tick_count now);
  [[nodiscard]] tick_count next_in(tick_count now) const noexcept {
    return std::min(own_.next_in(now), expiry_.next_in());
  }

 private:
  struct asked {
    node_id from;
    incarnation_id incarnation;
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
  lease_expiry expiry_;
  std::vector<asked> waiting_;        // there was no room for their reads
  std::vector<asked> confirmed_;      // to be answered
  std::set<std::uint64_t> revoking_;  // sessions whose revocation is in flight
  const map_state& map_;
  tick_count led_since_ = 0;       // when the latest leader became known
  tick_count unstable_since_ = 0;  // no leader has led for long since then
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/live_sessions.ipp"
#endif
