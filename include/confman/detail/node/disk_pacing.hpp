// This policy lets callers that write again at once share one sync of a slow disk.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "confman/detail/node/batching_queue.hpp"
#include "confman/detail/platform/timer_step.hpp"

namespace confman::detail {

// Blocking callers tend to split into two sets, each of which writes again just after the other's sync has
// begun, so every write waits for two syncs. To *gather* the callers in one set, writes must wait for the end
// of the round, and then for the round's callers. On a slow disk a needless wait is expensive, so the class
// first only checks that each answer is soon followed by one write, and that no other writes arrive. It
// gathers the callers once that has held for several syncs. It stops if they do not write again, or if rounds
// take more than 1.5 syncs.
//
// At all other times `Policy` decides. The class has the interface of group_commit, and no clock (ADR 20).
template <class Policy>
class disk_pacing {
 public:
  using time_point = group_commit::time_point;
  using duration = group_commit::duration;

  // Longer syncs count as this long, which limits every wait.
  static constexpr std::chrono::milliseconds longest_sync{100};

  // `lateness` is the timer's delay. It must be small compared to a sync, or no callers are gathered.
  explicit disk_pacing(duration lateness = timer_step) noexcept
      : usual_(lateness), slow_sync_(std::max<duration>(group_commit::longest_round, 4 * lateness)) {}

  // Reports how long the disk's latest write and sync took. Call it before observe().
  void set_sync_time(duration time) noexcept { last_sync_ = std::min<duration>(time, longest_sync); }

  void observe(time_point now, std::size_t open, std::size_t queued) noexcept {
    if (!gathers_) usual_.observe(now, open, queued);
    peak_ = std::max(peak_, open + queued);
    const std::size_t answered = open_ - std::min(open_, open);
    open_ = open;
    if (answered == 0) return;
    sync_ += (last_sync_ - sync_) / 4;
    if (gathers_ ? open == 0 : absent_ == 0) {
      slow_round_ = now >= round_due_;
      deadline_ = now + sync_ / 2;
    }
    absent_ += answered;
  }

  [[nodiscard]] std::size_t wanted(time_point now) const noexcept {
    if (!gathers_) return usual_.wanted(now);
    if (now >= deadline_) return 0;
    return open_ != 0 ? std::max(callers_, smallest_burst) : next_batch();
  }
  [[nodiscard]] time_point deadline() const noexcept { return gathers_ ? deadline_ : usual_.deadline(); }
  [[nodiscard]] bool in_round() const noexcept { return gathers_ ? open_ != 0 : usual_.in_round(); }
  // Returns true if this class decides, and not `Policy`. Only took() changes the result.
  [[nodiscard]] bool gathers() const noexcept { return gathers_; }

  void took(time_point now, std::size_t open, bool cut_short) noexcept {
    const bool suits = last_sync_ > slow_sync_ && open > 1 && open <= group_commit::full_batch;
    if (!suits || !(gathers_ ? count_round(open) : count_returns(now, open))) start_over(now);
    if (gathers_) {
      // Gathering gains little if a round takes over 1.5 syncs, not counting one that has already begun.
      deadline_ = now + sync_ * 5 / 2;
      round_due_ = open_ == 0 ? deadline_ - sync_ : deadline_;
    } else {
      usual_.took(now, open, cut_short);
    }
    open_ = peak_ = batch_ = open;
  }

 private:
  // Each attempt to gather doubles the cycles that must precede the next. Reaching full_credit resets that.
  static constexpr int fewest_cycles = 2, most_cycles = 128;
  // A good round earns one point and a bad one costs three, which tolerates an occasional late caller.
  static constexpr int bad_round_cost = 3, full_credit = 8;
  static constexpr int most_crowded_rounds = 8;
  // A burst of as many writes as there are callers, and at least this many, does not wait for the round.
  static constexpr std::size_t smallest_burst = 8;
  // With one leader the callers form two sets, or three if the network splits one. More sets indicate several
  // leaders, whose appends would not share a sync even if their callers were gathered.
  static constexpr int most_sets = 3;

  // Writes beyond those of the regular callers are occasional, so their callers are not expected to return.
  [[nodiscard]] std::size_t next_batch() const noexcept {
    return peak_ - (batch_ - std::min(batch_, callers_));
  }

  // Counts new writes before gathering begins. It returns false if they do not follow the answers, or if a
  // cycle takes longer than 2.5 syncs, because gathering does not shorten the network's delay.
  [[nodiscard]] bool count_returns(time_point now, std::size_t open) noexcept {
    const std::size_t taken = open - std::min(open, open_);
    if (taken > absent_ || now >= deadline_ || now - cycle_began_ > sync_ * 5 / 2) return false;
    absent_ -= taken;
    returned_ += taken;
    if (absent_ != 0) return true;
    if (returned_ < open) return ++sets_ < most_sets;
    returned_ = 0;
    sets_ = 0;
    cycle_began_ = now;
    if (++cycles_ < needed_cycles_) return true;
    gathers_ = true;
    callers_ = open;
    credit_ = bad_round_cost;
    needed_cycles_ = std::min(2 * needed_cycles_, most_cycles);
    return true;
  }
  // Judges the last round and the wait after it. It returns false if too many rounds were bad, or if the
  // callers must be counted again.
  [[nodiscard]] bool count_round(std::size_t open) noexcept {
    const bool good = open_ == 0 && !slow_round_ && open >= next_batch();
    credit_ = good ? std::min(credit_ + 1, full_credit) : credit_ - bad_round_cost;
    if (credit_ == full_credit) needed_cycles_ = fewest_cycles;
    crowded_rounds_ = peak_ > callers_ ? crowded_rounds_ + 1 : 0;
    return credit_ >= 0 && 2 * open >= callers_ && crowded_rounds_ <= most_crowded_rounds;
  }
  void start_over(time_point now) noexcept {
    gathers_ = false;
    absent_ = returned_ = 0;
    sets_ = cycles_ = crowded_rounds_ = 0;
    cycle_began_ = now;
  }

  Policy usual_;
  duration slow_sync_;  // `Policy` suffices for syncs up to this time.
  duration last_sync_{};
  duration sync_{};       // The moving average of last_sync_.
  time_point deadline_;   // The wait for a round, or else for the answered callers, ends at this time.
  std::size_t open_ = 0;  // The writes that are taken and not answered.
  bool gathers_ = false;

  // These fields apply before gathering begins. In a *cycle*, each caller writes once.
  std::size_t absent_ = 0;    // The callers that have an answer and have not written again.
  std::size_t returned_ = 0;  // The callers that have written again in this cycle.
  time_point cycle_began_;
  int sets_ = 0;  // The sets in which they have returned.
  int cycles_ = 0;
  int needed_cycles_ = fewest_cycles;

  // These fields apply while gathering.
  std::size_t callers_ = 0;  // The regular callers, as counted in the last cycle.
  std::size_t batch_ = 0;    // The open writes when the round began.
  std::size_t peak_ = 0;     // The most concurrent writes since then.
  int credit_ = 0;
  int crowded_rounds_ = 0;  // The consecutive rounds that had more writes than regular callers.
  time_point round_due_;
  bool slow_round_ = false;  // The last round has ended after round_due_.
};

}  // namespace confman::detail
