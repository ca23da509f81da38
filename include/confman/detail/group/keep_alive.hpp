// The process's side of live sessions: one message keeps all of them alive.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

struct live_options {
  std::chrono::microseconds tick{10'000};  // the length of a tick
  // By how much the clock of any member may go faster or slower than true time, in thousandths; the same on
  // all. chrony corrects a clock by up to 83.
  std::uint32_t drift = 100;
  // Passes a boot_time from one run of a data directory to the next in the same process. Until that time, the
  // application may rely on the earlier run's sessions. It is null if each run has its own process.
  std::atomic<std::int64_t>* relied_on_until = nullptr;

  // Return the upper and lower bound of the duration `time` on another member's clock, given `drift`.
  template <class Time>
  [[nodiscard]] constexpr Time longest(Time time) const {
    return time * (1000 + drift) / (1000 - drift);
  }
  template <class Time>
  [[nodiscard]] constexpr Time shortest(Time time) const {
    return time * (1000 - drift) / (1000 + drift);
  }
};

// The lease that a member may promise a client while its own lasts for `left`. The member's clock may be fast
// and the client's slow.
[[nodiscard]] constexpr std::chrono::milliseconds client_lease_within(boot_time left) {
  return std::chrono::floor<std::chrono::milliseconds>(live_options{}.shortest(left));
}

// Every fifth of the shortest time to live the leader is told that this process is there, and which of its
// sessions nobody here wants any more: those that were given up, or lost, or left by an earlier run of this
// data directory. A session is listed only after its holder has stopped relying on it. Free of I/O; belongs
// to a group and follows its rules.
class keep_alive {
 public:
  CONFMAN_DECL keep_alive(const raft_core& core, const group_owner& owner, const map_state& map,
                          const live_options& options);

  // A session of this process is being opened. Before its command is submitted.
  CONFMAN_DECL void add(std::shared_ptr<detail::lease_state> lease);
  // Gives up all sessions but those under which work runs. Returns whether the application has such work.
  CONFMAN_DECL bool give_up_all();
  // After give_up_all(): the cluster has yet to end or to revoke a session of this process.
  [[nodiscard]] CONFMAN_DECL bool any_given_up() const;
  // The run is over: calls give_up_all(), and sets live_options::relied_on_until.
  CONFMAN_DECL void stop();
  // The sessions that next() has found to need a revocation.
  [[nodiscard]] std::vector<std::uint64_t> take_revocations() { return std::exchange(to_revoke_, {}); }

  // The message for the leader, if one is due. Call it after each input and at each tick.
  [[nodiscard]] CONFMAN_DECL std::optional<live_request> next(tick_count now);
  CONFMAN_DECL void answered(const live_response& answer, tick_count now);
  // In how many ticks one may be due, at least 1.
  [[nodiscard]] CONFMAN_DECL tick_count next_in(tick_count now) const noexcept;

 private:
  struct question {
    detail::boot_time sent;
    tick_count at;
    bool for_all = true;  // no session was opened since
  };
  static constexpr tick_count never = ~tick_count{0};
  static constexpr std::size_t most_questions = 16;  // unanswered keep-alives that are remembered

  // Returns the duration, in ticks, of the slowest opening that has ended since the last call.
  tick_count settle();
  void schedule_in(tick_count ticks, tick_count now) noexcept;
  [[nodiscard]] detail::boot_time longest_tick() const noexcept;
  void hurry_after_pause(tick_count now);
  // Lists this process's sessions that nobody relies on. True: the list has changed and isn't empty.
  [[nodiscard]] bool find_unwanted(tick_count now);
  // Returns whether the holder of a session that is not in `open_` may still rely on it.
  [[nodiscard]] bool is_relied_on(const detail::live_session_row& s) const;
  [[nodiscard]] bool may_be_a_clients(const detail::live_session_row& s) const;
  [[nodiscard]] bool needs_revocation_at_stop(const detail::live_session_row& s) const noexcept;
  [[nodiscard]] tick_count period() const noexcept;

  const raft_core& core_;
  const group_owner& owner_;
  const map_state& map_;
  const live_options options_;
  const log_index recovered_;  // the end of the log that the earlier runs have left
  const std::shared_ptr<std::atomic<bool>> news_ = std::make_shared<std::atomic<bool>>(true);
  struct begun {
    std::shared_ptr<detail::lease_state> lease;
    std::uint64_t after;  // its id will be above this
  };
  std::vector<begun> opening_;
  std::map<std::uint64_t, std::shared_ptr<detail::lease_state>> open_;
  std::map<std::uint64_t, detail::boot_time> lost_;  // lease_state::relied_on_until() of this run's sessions
  std::vector<std::uint64_t> unwanted_;
  std::vector<std::uint64_t> to_revoke_;
  std::optional<detail::boot_time> started_;  // the earlier runs were over at this time
  tick_count check_again_ = never;            // set while a session outside `open_` is relied on
  bool stopping_ = false;
  std::uint64_t seen_ = 0;  // changes of the table when `unwanted_` was made
  std::uint64_t number_;
  std::map<std::uint64_t, question> asked_;
  tick_count next_ = never;
  // The time of the next keep-alive on the leases' clock, because ticks stop while the process is paused.
  detail::boot_time renew_by_{};
  tick_count looked_at_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/keep_alive.ipp"
#endif
