// A group renews the leases of this process and of its clients. As leader, it confirms and expires all
// leases.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <system_error>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/cluster_format.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/group/keep_alive.hpp"
#include "confman/detail/group/lease_renewals.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/group/read_waiters.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

// Expires leases on the leader, which proposes a session's end when its process has been silent for the time
// to live plus an allowance for clock drift. The leader's own pauses do not count, so it first reads the
// keep-alives that arrived meanwhile. A new leader restarts every timer, so frequent failovers would keep a
// dead lease. Each member therefore adds up the silence over its own terms, and revokes a lease that exceeds
// its time. A revoked lease's timer survives failovers. The class belongs to a group and does no I/O.
class lease_expiry {
 public:
  lease_expiry(raft_core& core, const group_owner& owner, const map_state& map, const live_options& options)
      : core_(core), owner_(owner), map_(map), options_(options) {}

  // Returns the leases that this member should revoke.
  [[nodiscard]] CONFMAN_DECL std::vector<std::uint64_t> lead();
  CONFMAN_DECL void lose_leadership();
  // Call this at each change of the leader, before lead().
  CONFMAN_DECL void follow(bool has_other_leader);

  // These three report the entries that change a lease, as each one is applied.
  CONFMAN_DECL void opened(std::uint64_t id);
  CONFMAN_DECL void revoked(std::uint64_t id);
  CONFMAN_DECL void ended(std::uint64_t id);

  // Records a keep-alive from a process, which gives up the listed sessions.
  CONFMAN_DECL void heard(incarnation_id incarnation, const std::vector<std::uint64_t>& given_up);
  // Returns the process's sessions that are certainly alive. Precondition: since its keep-alive arrived, a
  // majority has confirmed this leader, and all entries that were committed then are applied.
  [[nodiscard]] CONFMAN_DECL std::vector<std::uint64_t> alive(incarnation_id incarnation) const;
  // Renews those of these clients' leases that are alive and have the right verifier, and returns a 1 for
  // each of them and a 0 for each other one. The precondition is that of alive().
  [[nodiscard]] CONFMAN_DECL std::vector<std::uint8_t> renew(const std::vector<lease_proof>& leases);

  // Proposes the end of the expired sessions. Call it after each input, and so at least at each heartbeat.
  CONFMAN_DECL void end_due();
  // Returns the number of ticks until a session may expire, at least 1.
  [[nodiscard]] CONFMAN_DECL tick_count next_in() const noexcept;

  // Returns the number of ticks from a process's last keep-alive to the end of its session.
  [[nodiscard]] CONFMAN_DECL tick_count timeout(std::uint64_t time_to_live_ms) const noexcept;

 private:
  static constexpr tick_count never = ~tick_count{0};
  // A renewal changes only `heard`. The check then finds that it is early, and is scheduled again.
  struct timer {
    tick_count heard = 0;  // the time of the last keep-alive, or of the revocation
    tick_count check_at = never;
    bool revoked = false;
    bool given_up = false;
    bool ending = false;  // The session's end is in the log.
  };

  // Returns the time in ticks, without this process's pauses. The group's own count is unsuitable, because it
  // misses ticks on a busy machine.
  [[nodiscard]] tick_count read_clock();
  [[nodiscard]] tick_count time_at(detail::boot_time when) const noexcept {
    return static_cast<tick_count>((when - stood_still_) / options_.tick);
  }
  void start_timer(const detail::live_session_row& s, tick_count now);
  void renew(std::uint64_t id, timer& t, tick_count now);
  void schedule(std::uint64_t id, timer& t, tick_count at);
  [[nodiscard]] bool is_alive(const detail::live_session_row& s) const;
  void propose(const std::vector<std::uint64_t>& ids);

  raft_core& core_;
  const group_owner& owner_;
  const map_state& map_;
  const live_options options_;
  detail::boot_time looked_at_{};    // when read_clock() ran last
  detail::boot_time stood_still_{};  // the sum of all pauses of this process
  bool leads_ = false;
  std::unordered_map<std::uint64_t, timer> timers_;        // A leader has one for each session.
  std::set<std::pair<tick_count, std::uint64_t>> checks_;  // timer::check_at, and the session
  tick_count paused_until_ = 0;
  tick_count led_since_ = 0;
  std::optional<detail::boot_time> follows_since_;
  std::unordered_map<std::uint64_t, tick_count> silence_;            // It covers this member's earlier terms.
  std::unordered_map<std::uint64_t, detail::boot_time> revoked_at_;  // This member knew of it by then.
};

// A keep-alive is not a log entry. The leader confirms it like a linearizable read, by a heartbeat round that
// begins after its arrival. So a deposed leader cannot confirm a session that its successor has ended. The
// class belongs to a group and does no I/O.
class live_sessions {
 public:
  live_sessions(raft_core& core, group_owner& owner, const map_state& map, read_waiters& reads,
                group_writes& writes, const cluster_format& formats, const live_options& options)
      : core_(core),
        owner_(owner),
        reads_(reads),
        writes_(writes),
        formats_(formats),
        own_(core, owner, map, options),
        of_clients_(core, options.tick),
        expiry_(core, owner, map, options),
        map_(map) {}

  // Registers a new session of this process, and returns the command that opens it.
  [[nodiscard]] CONFMAN_DECL shared_bytes begin(const std::shared_ptr<detail::lease_state>& lease);
  bool give_up_all() { return own_.give_up_all(); }
  void stop() { own_.stop(); }
  [[nodiscard]] bool any_given_up() const { return own_.any_given_up(); }

  [[nodiscard]] lease_renewals& of_clients() noexcept { return of_clients_; }
  [[nodiscard]] bool renewals_wait() const noexcept { return of_clients_.waits(); }

  // Call it with each entry, right after the entry is applied.
  void applied(const entry& e) {
    if (seen_ != map_.live().changes()) follow(e);
  }
  // Handles a live_request, a lease_renewal_request, or the response to one.
  CONFMAN_DECL std::error_code receive(const message& m, tick_count now);
  // Call it after each input, when reads were answered, and at each tick.
  CONFMAN_DECL void proceed(tick_count now);
  CONFMAN_DECL void leadership(bool leads);
  [[nodiscard]] tick_count next_in(tick_count now) const noexcept {
    return of_clients_.waits() ? 1 : std::min(own_.next_in(now), expiry_.next_in());
  }

 private:
  struct asked {
    node_id from;
    incarnation_id incarnation;
    std::uint64_t number = 0;
    std::vector<lease_proof> of_clients{};  // It is empty in a member's own keep-alive.
  };
  class confirmation;
  class revocation;
  static constexpr std::size_t max_revocations =
      64;  // in flight, which leaves room for the application's writes

  CONFMAN_DECL void follow(const entry& e);
  void ask(const asked& by, tick_count now);
  void answer(const asked& by, tick_count now);
  void revoke(std::uint64_t id, tick_count now);

  raft_core& core_;
  group_owner& owner_;
  read_waiters& reads_;
  group_writes& writes_;
  const cluster_format& formats_;
  keep_alive own_;
  lease_renewals of_clients_;
  lease_expiry expiry_;
  std::vector<asked> waiting_;        // the keep-alives for which the read queue had no room
  std::vector<asked> confirmed_;      // the keep-alives that are ready to be answered
  std::set<std::uint64_t> revoking_;  // sessions whose revocation is in flight
  const map_state& map_;
  std::uint64_t seen_ = 0;             // live_table::changes() when follow() ran last
  std::vector<std::uint64_t> silent_;  // The leader revokes these at its next step.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/live_sessions.ipp"
#endif
