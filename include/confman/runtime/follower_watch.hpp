// How far one follower is behind its leader, and how soon it answers. Free of I/O and clocks.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "confman/core/progress.hpp"
#include "confman/metrics.hpp"
#include "confman/runtime/alarm.hpp"

namespace confman::detail {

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

class follower_watch {
 public:
  using time_point = alarm::time_point;

  // A follower is lagging from a lag of so many election timeouts on, until it has stayed within one for two.
  static constexpr int lagging_from = 10;

  follower_watch(node_id id, alarm::duration election_timeout, std::uint32_t election_ticks) noexcept
      : election_timeout_(election_timeout), election_ticks_(election_ticks), alarm_(2 * election_timeout) {
    figures_.id = id;
  }

  [[nodiscard]] const peer_metrics& figures() const noexcept { return figures_; }
  [[nodiscard]] bool answers() const noexcept { return answers_; }
  void set_voter(bool voter) noexcept { figures_.voter = voter; }

  // Any message of it was accepted.
  void heard(time_point now) noexcept { heard_at_ = now; }
  // A heartbeat that wants an answer was sent, or an answer came.
  void asked(time_point now) noexcept { trips_.asked(now); }
  void answered(time_point now) noexcept { trips_.answered(now, figures_.round_trip); }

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
    figures_.lagging = alarm_.raised();
    figures_.healthy = answers_ && !figures_.lagging;
    figures_.needs_snapshot = known.state == progress_state::snapshot;
    figures_.match = known.match;
    figures_.lag_entries = commit > known.match ? commit - known.match : 0;
    figures_.lag = std::chrono::duration_cast<std::chrono::milliseconds>(lag);
    figures_.silence = std::chrono::duration_cast<std::chrono::milliseconds>(silence);
    return news;
  }

  void stop_leading() noexcept {
    if (!term_) return;
    term_ = {};
    times_.clear();
    trips_.forget();
    alarm_.forget();
    peer_metrics kept;
    kept.id = figures_.id;
    kept.voter = figures_.voter;
    kept.round_trip = figures_.round_trip;
    figures_ = kept;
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
  peer_metrics figures_;
};

}  // namespace confman::detail
