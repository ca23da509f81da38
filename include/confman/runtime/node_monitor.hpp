// Looks at a group after each turn: keeps its figures for other threads, and tells a log what has changed.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/group/group.hpp"
#include "confman/metrics.hpp"
#include "confman/runtime/alarm.hpp"
#include "confman/runtime/follower_watch.hpp"

namespace confman::detail {

// Changes nothing in the group, and has neither I/O nor a clock nor a timer: what is due is told in the next
// turn that the member has anyway. A turn in which nothing is told takes no memory.
// Thread safety: read() and mailbox_was_full() may be called from any thread, the others on the node's queue.
class node_monitor {
 public:
  using time_point = alarm::time_point;

  // A slow disk and a full queue are over after so many election timeouts without them.
  static constexpr int calm_timeouts = 100;
  // A quicker write is never slow, however short the election timeout is.
  static constexpr std::chrono::milliseconds quick_write{100};

  // `tell` must not throw, nor call this.
  CONFMAN_DECL node_monitor(const group_options& options, std::chrono::milliseconds tick,
                            std::size_t mailbox_capacity, std::function<void(event)> tell);

  // The time of all that follows.
  void set_time(time_point now) noexcept { now_ = now; }

  // `snapshot_time`: of the snapshot that the group began with.
  CONFMAN_DECL void started(const group& g, const std::string& directory, std::chrono::seconds snapshot_time);
  // In good order; a failure has its own event.
  CONFMAN_DECL void stopped() noexcept;
  CONFMAN_DECL void members(const configuration& members);

  CONFMAN_DECL void sent(const message& m) noexcept;
  // The group has accepted a message.
  CONFMAN_DECL void received(node_id from, bool answers_heartbeat) noexcept;
  void mailbox_was_full() noexcept { mailbox_full_.store(true, std::memory_order_relaxed); }
  // Before the group works, which empties its queues.
  CONFMAN_DECL void look_at_queues(const group& g) noexcept;
  // Before the group hears that its write is done.
  CONFMAN_DECL void look_at_disk(const group& g) noexcept;

  // After the group has worked. `wall`: gives microseconds since 1970. Without memory it does less this time.
  CONFMAN_DECL void end_turn(const group& g, const map_state& map, bool running,
                             const group_owner& wall) noexcept;

  // What end_turn() has seen; the node adds what other threads count.
  [[nodiscard]] CONFMAN_DECL metrics read() const;

 private:
  struct follower {
    follower_watch watch;
    std::string name;
    event_pace pace;
  };
  struct bounded_queue {
    queue_kind kind;
    const char* holds;
    const char* option;
    alarm full;
    bool was_full = false;  // since the last turn
  };

  [[nodiscard]] CONFMAN_DECL follower* find(node_id id) noexcept;
  [[nodiscard]] CONFMAN_DECL static std::uint64_t used(queue_kind kind, const group& g) noexcept;
  CONFMAN_DECL void follow_elections(const raft_core& core) noexcept;
  CONFMAN_DECL void follow_leader(const raft_core& core);
  CONFMAN_DECL void follow_followers(const raft_core& core, bool running);
  CONFMAN_DECL void follow_disk();
  CONFMAN_DECL void follow_queues();
  CONFMAN_DECL void follow_snapshots(const group& g, const group_owner& wall);
  CONFMAN_DECL void tell_due(event_pace& pace);
  [[nodiscard]] CONFMAN_DECL std::int64_t failure_tolerance(const configuration& members) noexcept;
  CONFMAN_DECL void show(const group& g, const map_state& map, bool running) noexcept;

  const node_id self_;
  const std::chrono::milliseconds tick_;
  const std::uint32_t election_ticks_;
  const alarm::duration election_timeout_;
  const std::function<void(event)> tell_;
  time_point now_;
  bool started_ = false;

  std::vector<follower> followers_;  // all other members, by id
  std::string members_told_;
  event_pace members_pace_;

  term_t stood_in_;  // an election that isn't decided
  term_t led_term_;  // the latest in which a leader was seen
  std::uint64_t leader_changes_ = 0, elections_won_ = 0, elections_lost_ = 0;
  node_id leader_told_;
  term_t term_told_;
  time_point leader_seen_;
  alarm leaderless_{alarm::duration(0)};
  event_pace leader_pace_;

  std::chrono::milliseconds slow_write_{0};  // the longest since the last turn; 0: none was slow
  alarm slow_disk_;
  std::atomic<bool> mailbox_full_{false};
  std::array<bounded_queue, 5> queues_;

  snapshot_file snapshot_;
  std::chrono::seconds snapshot_time_{0};
  event_pace snapshot_pace_;

  mutable std::mutex mutex_;  // guards shown_; the queue reads its bounds without, since they never change
  metrics shown_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/runtime/impl/node_monitor.ipp"
#endif
