// This file measures how long a follower has lagged, and formats such times.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// Formats a duration as in "350 ms", "12 s" or "3 min".
[[nodiscard]] inline std::string rough_time(std::chrono::steady_clock::duration time) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
  if (ms < 2'000) return std::to_string(ms) + " ms";
  if (ms < 120'000) return std::to_string(ms / 1'000) + " s";
  return std::to_string(ms / 60'000) + " min";
}

// This class records when the entries that a follower lacks were committed. Entries within 1/32 of the lag
// share a timestamp, so a follower that is down for a year needs fewer than a thousand timestamps.
class commit_times {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = time_point::duration;

  // Returns the age of the first committed entry after `match`, counted from the first call that showed it.
  [[nodiscard]] duration lag(time_point now, log_index commit, log_index match) {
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
  [[nodiscard]] duration step(time_point now) const noexcept {
    return std::max<duration>((now - runs_.front().began) / 32, std::chrono::milliseconds(1));
  }

  std::vector<run> runs_;
};

}  // namespace confman::detail
