// Looks at a group after each turn: keeps its figures for other threads, and tells a log what has changed.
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
#include "confman/event.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// Turns many looks at something that may be wrong into three kinds of news.
class alarm {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;
  enum class news : std::uint8_t { none, began, goes_on, ended };

  static constexpr std::chrono::minutes reminder{10};

  // `calm`: it ends when nothing has been wrong for so long.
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
  // Ends it without news.
  void forget() noexcept { raised_ = false; }

 private:
  duration quiet_period_;
  time_point last_wrong_, reported_at_;
  bool raised_ = false;
};

// For events of which each replaces the one before, such as who leads. A burst passes at once, then one a
// minute. The latest one always comes, so that a log never ends with what is no longer true.
class event_limiter {
 public:
  using time_point = alarm::time_point;

  static constexpr int burst = 10;
  static constexpr std::chrono::minutes interval{1};

  void offer(event latest) noexcept {
    if (held_) ++suppressed_;
    held_ = std::move(latest);
  }
  // The event to tell now, if any.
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
  time_point refilled_at_;  // from then on a whole burst may pass again
};

// When the entries that a follower lacks were committed. Entries that come within a 32nd of the lag share a
// time, so a follower that is away for a year costs less than a thousand of them.
class commit_times {
 public:
  using time_point = alarm::time_point;

  // The age of the oldest committed entry behind `match`. An entry's age begins with the first call that
  // shows it committed.
  [[nodiscard]] alarm::duration lag(time_point now, log_index commit, log_index match) {
    runs_.erase(runs_.begin(),
                std::find_if(runs_.begin(), runs_.end(), [match](const run& r) { return r.last > match; }));
    if (match >= commit) return {};
    if (runs_.empty() || (runs_.back().last < commit && now - runs_.back().began >= step(now)))
      runs_.push_back({commit, now});
    runs_.back().last = commit;
    return now - runs_.front().began;
  }
  void clear() noexcept { runs_.clear(); }
  [[nodiscard]] std::size_t size() const noexcept { return runs_.size(); }

 private:
  struct run {
    log_index last;
    time_point began;
  };
  [[nodiscard]] alarm::duration step(time_point now) const noexcept {
    return std::max<alarm::duration>((now - runs_.front().began) / 32, std::chrono::milliseconds(1));
  }

  std::vector<run> runs_;
};

// Times one heartbeat after the other. An answer doesn't name its heartbeat, but a connection keeps their
// order: so the answers to earlier ones are counted off.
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
  // Heartbeats or their answers may have been lost.
  void forget() noexcept { open_ = until_timed_ = 0; }

 private:
  std::uint64_t open_ = 0;
  std::uint64_t until_timed_ = 0;  // answers; 0: no heartbeat is being timed
  time_point asked_at_;
};

class follower_monitor {
 public:
  using time_point = alarm::time_point;

  // A follower is lagging from a lag of so many election timeouts on, until it has stayed within one for two.
  static constexpr int lagging_from = 10;

  follower_monitor(node_id id, alarm::duration election_timeout, std::uint32_t election_ticks) noexcept
      : election_timeout_(election_timeout), election_ticks_(election_ticks), alarm_(2 * election_timeout) {
    stats_.id = id;
  }

  [[nodiscard]] const peer_metrics& stats() const noexcept { return stats_; }
  [[nodiscard]] bool answers() const noexcept { return answers_; }
  void set_voter(bool voter) noexcept { stats_.voter = voter; }

  // Any message of it was accepted.
  void heard(time_point now) noexcept { heard_at_ = now; }
  // A heartbeat that wants an answer was sent, or an answer came.
  void asked(time_point now) noexcept { trips_.asked(now); }
  void answered(time_point now) noexcept { trips_.answered(now, stats_.round_trip); }

  // This member leads in `term`, and knows that of the follower. The news is about its lagging.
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
  term_t term_;  // 0: this member doesn't lead
  time_point heard_at_;
  bool answers_ = false;
  commit_times times_;
  round_trips trips_;
  alarm alarm_;
  peer_metrics stats_;
};

// Changes nothing in the group, and has neither I/O nor a clock nor a timer: what is due is told in the next
// turn that the member has anyway. A turn in which nothing is told takes no memory.
// Thread safety: read() and mailbox_was_full() may be called from any thread, the others on the node's queue.
class node_monitor {
 public:
  using time_point = alarm::time_point;

  // A slow disk and a full queue are over after so many election timeouts without them.
  static constexpr int quiet_timeouts = 100;
  // A quicker write is never slow, however short the election timeout is.
  static constexpr std::chrono::milliseconds quick_write{100};

  // `tell` must not throw, nor call this.
  CONFMAN_DECL node_monitor(const group_options& options, std::chrono::milliseconds tick,
                            std::size_t mailbox_capacity, std::function<void(event)> emit);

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
    follower_monitor monitor;
    std::string name;
    event_limiter limiter;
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
  CONFMAN_DECL void emit_due(event_limiter& limiter);
  [[nodiscard]] CONFMAN_DECL std::int64_t failure_tolerance(const configuration& members) noexcept;
  CONFMAN_DECL void publish(const group& g, const map_state& map, bool running) noexcept;

  const node_id self_;
  const std::chrono::milliseconds tick_;
  const std::uint32_t election_ticks_;
  const alarm::duration election_timeout_;
  const std::function<void(event)> emit_;
  time_point now_;
  bool started_ = false;

  std::vector<follower> followers_;  // all other members, by id
  std::string reported_members_;
  event_limiter members_limiter_;

  term_t candidate_term_;  // an election that isn't decided
  term_t led_term_;        // the latest in which a leader was seen
  std::uint64_t leader_changes_ = 0, elections_won_ = 0, elections_lost_ = 0;
  node_id reported_leader_;
  term_t reported_term_;
  time_point leader_seen_;
  alarm leaderless_{alarm::duration(0)};
  event_limiter leader_limiter_;

  std::chrono::milliseconds slow_write_{0};  // the longest since the last turn; 0: none was slow
  alarm slow_disk_;
  std::atomic<bool> mailbox_full_{false};
  std::array<bounded_queue, 5> queues_;

  snapshot_file snapshot_;
  std::chrono::seconds snapshot_time_{0};
  event_limiter snapshot_limiter_;

  mutable std::mutex
      mutex_;  // guards published_; the queue reads its bounds without, since they never change
  metrics published_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/node_monitor.ipp"
#endif
