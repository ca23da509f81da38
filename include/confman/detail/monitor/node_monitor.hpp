// The monitor inspects a group after each turn of the event loop, publishes its metrics, and logs changes. No
// class in this file does I/O or reads a clock: the caller passes the time.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/progress.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/monitor/lag_times.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// An alarm turns repeated checks of a condition into reports that it has begun, continues or has ended.
class alarm {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;
  enum class news : std::uint8_t { none, began, goes_on, ended };

  static constexpr std::chrono::minutes reminder{10};

  // The alarm ends when the condition has been absent for `quiet_period`.
  explicit alarm(duration quiet_period) noexcept : quiet_period_(quiet_period) {}

  [[nodiscard]] news update(time_point now, bool wrong) noexcept {
    if (!wrong) {
      if (!raised_ || now - last_wrong_ < quiet_period_) return news::none;
      raised_ = false;
      return news::ended;
    }
    last_wrong_ = now;
    if (raised_ && now - reported_at_ < reminder) return news::none;
    reported_at_ = now;
    return std::exchange(raised_, true) ? news::goes_on : news::began;
  }
  [[nodiscard]] bool raised() const noexcept { return raised_; }
  // Ends the alarm without a report.
  void forget() noexcept { raised_ = false; }

 private:
  duration quiet_period_;
  time_point last_wrong_, reported_at_;
  bool raised_ = false;
};

// This class limits the rate of events that supersede each other, such as leader changes. It passes a burst,
// and then one event a minute. The latest event always passes eventually, so the log never ends out of date.
class event_limiter {
 public:
  using time_point = alarm::time_point;

  static constexpr int burst = 10;
  static constexpr std::chrono::minutes interval{1};

  void offer(event latest) noexcept {
    if (held_) ++suppressed_;
    held_ = std::move(latest);
  }
  // Returns the event that may be emitted now, if any.
  [[nodiscard]] std::optional<event> take(time_point now) {
    if (!held_ || now + (burst - 1) * interval < refilled_at_) return std::nullopt;
    refilled_at_ = std::max(refilled_at_, now) + interval;
    if (suppressed_ != 0)
      held_->what += " (similar earlier events suppressed: " + std::to_string(suppressed_) + ")";
    suppressed_ = 0;
    return std::exchange(held_, std::nullopt);
  }

 private:
  std::optional<event> held_;
  std::uint64_t suppressed_ = 0;
  time_point refilled_at_;  // From this time on, a whole burst may pass again.
};

// This class times one heartbeat at a time. A response does not identify its heartbeat, but a connection
// preserves their order, so the class skips the responses to earlier heartbeats.
class round_trips {
 public:
  using time_point = alarm::time_point;

  void asked(time_point now) noexcept {
    ++open_;
    if (until_timed_ != 0) return;
    until_timed_ = open_;
    asked_at_ = now;
  }
  void answered(time_point now, histogram& into) noexcept {
    if (open_ == 0) return;
    --open_;
    if (until_timed_ == 0) return;
    if (--until_timed_ == 0) into.add(now - asked_at_);
  }
  // The caller resets the counts if heartbeats or responses may have been lost.
  void forget() noexcept { open_ = until_timed_ = 0; }

 private:
  std::uint64_t open_ = 0;
  std::uint64_t until_timed_ = 0;  // The responses up to the timed one, or 0 if none is being timed.
  time_point asked_at_;
};

class follower_monitor {
 public:
  using time_point = alarm::time_point;

  // A follower is lagging from a lag of this many election timeouts until its lag has stayed below one
  // election timeout for two election timeouts.
  static constexpr int lagging_from = 10;

  follower_monitor(node_id id, alarm::duration election_timeout, std::uint32_t election_ticks) noexcept
      : election_timeout_(election_timeout), election_ticks_(election_ticks), alarm_(2 * election_timeout) {
    stats_.id = id;
  }

  [[nodiscard]] const peer_metrics& stats() const noexcept { return stats_; }
  [[nodiscard]] bool answers() const noexcept { return answers_; }
  void set_voter(bool voter) noexcept { stats_.voter = voter; }

  // Records that a message from the follower was accepted.
  void heard(time_point now) noexcept { heard_at_ = now; }
  // These functions record a heartbeat that expects a response, and that response.
  void asked(time_point now) noexcept { trips_.asked(now); }
  void answered(time_point now) noexcept { trips_.answered(now, stats_.round_trip); }

  // Updates the metrics from the leader's `known` progress in `term`. The result says whether to report lag.
  [[nodiscard]] alarm::news lead(time_point now, term_t term, log_index commit, const progress& known) {
    if (term != term_) {
      stop_leading();
      term_ = term;
      heard_at_ = now;
    }
    answers_ = known.heard && known.unanswered_ticks < election_ticks_;
    if (!answers_) trips_.forget();
    const alarm::duration silence = now - heard_at_;
    alarm::duration lag = times_.lag(now, commit, known.match);
    if (!answers_) lag = std::max(lag, silence);
    const alarm::news news =
        alarm_.update(now, lag >= (alarm_.raised() ? 1 : lagging_from) * election_timeout_);
    stats_.lagging = alarm_.raised();
    stats_.healthy = answers_ && !stats_.lagging;
    stats_.needs_snapshot = known.state == progress_state::snapshot;
    stats_.match = known.match;
    stats_.lag_entries = commit > known.match ? commit - known.match : 0;
    stats_.lag = std::chrono::duration_cast<std::chrono::milliseconds>(lag);
    stats_.silence = std::chrono::duration_cast<std::chrono::milliseconds>(silence);
    return news;
  }

  void stop_leading() noexcept {
    if (!term_) return;
    term_ = {};
    times_.clear();
    trips_.forget();
    alarm_.forget();
    peer_metrics kept;
    kept.id = stats_.id;
    kept.voter = stats_.voter;
    kept.round_trip = stats_.round_trip;
    stats_ = kept;
  }

 private:
  alarm::duration election_timeout_;
  std::uint32_t election_ticks_;
  term_t term_;  // It is 0 unless this member is the leader.
  time_point heard_at_;
  bool answers_ = false;
  commit_times times_;
  round_trips trips_;
  alarm alarm_;
  peer_metrics stats_;
};

// The monitor never changes the group and has no timer: it emits due events in the member's next turn. A turn
// without events allocates no memory.
// Thread safety: any thread may call read() and mailbox_was_full(). The rest runs on the Raft thread.
class node_monitor {
 public:
  using time_point = alarm::time_point;

  // The alarm for a slow disk or a full queue ends after this many election timeouts without the condition.
  static constexpr int quiet_timeouts = 100;
  // A faster write never counts as slow, however short the election timeout is.
  static constexpr std::chrono::milliseconds quick_write{100};

  // `sink` must neither throw nor call the monitor.
  CONFMAN_DECL node_monitor(const group_options& options, std::chrono::milliseconds tick,
                            std::size_t mailbox_capacity, std::function<void(event)> sink);

  // Sets the time for the following calls.
  void set_time(time_point now) noexcept { now_ = now; }

  // Logs the start. `snapshot_time` is the time of the snapshot that the group has loaded.
  CONFMAN_DECL void started(const group& g, const std::string& directory, std::chrono::seconds snapshot_time);
  // Logs a clean stop. A failure has its own event.
  CONFMAN_DECL void stopped() noexcept;
  CONFMAN_DECL void members(const configuration& members);

  CONFMAN_DECL void sent(const message& m) noexcept;
  // Records a message that the group has accepted.
  CONFMAN_DECL void received(node_id from, bool answers_heartbeat) noexcept;
  void mailbox_was_full() noexcept { mailbox_full_.store(true, std::memory_order_relaxed); }
  // Call this before the group works, because that work empties its queues.
  CONFMAN_DECL void look_at_queues(const group& g) noexcept;
  // Call this before the group learns that its write is done.
  CONFMAN_DECL void look_at_disk(const group& g) noexcept;

  // Call this after the group has worked. `wall` gives the Unix time. If memory runs out, it skips events.
  CONFMAN_DECL void end_turn(const group& g, const map_state& map, bool running,
                             const group_owner& wall) noexcept;

  // Returns the metrics as of the last end_turn(). The node adds those that other threads count.
  [[nodiscard]] CONFMAN_DECL metrics read() const;

 private:
  struct follower {
    follower_monitor monitor;
    std::string name;
    event_limiter limiter;
  };
  struct bounded_queue {
    queue_kind kind;
    const char* holds;
    const char* option;
    alarm full;
    bool was_full = false;  // The queue has been full since the last turn.
  };

  [[nodiscard]] CONFMAN_DECL follower* find(node_id id) noexcept;
  [[nodiscard]] CONFMAN_DECL static std::uint64_t used(queue_kind kind, const group& g) noexcept;
  CONFMAN_DECL void follow_elections(const raft_core& core) noexcept;
  CONFMAN_DECL void follow_leader(const raft_core& core);
  CONFMAN_DECL void follow_followers(const raft_core& core, bool running);
  CONFMAN_DECL void follow_disk();
  CONFMAN_DECL void follow_queues();
  CONFMAN_DECL void follow_snapshots(const group& g, const group_owner& wall);
  CONFMAN_DECL void emit_due(event_limiter& limiter);
  [[nodiscard]] CONFMAN_DECL std::int64_t failure_tolerance(const configuration& members) noexcept;
  CONFMAN_DECL void publish(const group& g, const map_state& map, bool running) noexcept;

  const node_id self_;
  const std::chrono::milliseconds tick_;
  const std::uint32_t election_ticks_;
  const alarm::duration election_timeout_;
  const std::function<void(event)> sink_;
  time_point now_;
  bool started_ = false;

  std::vector<follower> followers_;  // All other members, sorted by id.
  std::string reported_members_;
  event_limiter members_limiter_;

  term_t candidate_term_;  // The term of this member's undecided election, if any.
  term_t led_term_;        // The latest term in which a leader was seen.
  std::uint64_t leader_changes_ = 0, elections_won_ = 0, elections_lost_ = 0;
  node_id reported_leader_;
  term_t reported_term_;
  time_point leader_seen_;
  alarm leaderless_{alarm::duration(0)};
  event_limiter leader_limiter_;

  std::chrono::milliseconds slow_write_{0};  // The longest slow write since the last turn, or 0.
  alarm slow_disk_;
  std::atomic<bool> mailbox_full_{false};
  std::array<bounded_queue, 5> queues_;

  snapshot_file snapshot_;
  std::chrono::seconds snapshot_time_{0};
  event_limiter snapshot_limiter_;

  mutable std::mutex mutex_;  // It guards published_, except for the limits, which never change.
  metrics published_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/node_monitor.ipp"
#endif
