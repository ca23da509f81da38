// This class decides when the callbacks of a map's settings run. It has no threads and reads no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

namespace confman::detail {

class followed_call;

// A callback that has run for this long counts as hung. Neither updates nor other callbacks then wait for it.
inline constexpr std::chrono::seconds hung_callback_limit{2};

// Jobs run in order and one at a time, except that a hung job no longer counts, and problems then come first.
// A callback is queued at most once, and never overlaps with itself. Thread safety: the caller must serialize
// all calls.
class callback_queue {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr std::size_t max_events = 1024;

  // A job calls a callback, or else reports a problem.
  struct job {
    std::shared_ptr<followed_call> call;
    std::string problem{};
    std::uint64_t id = 0;
  };

  void add(const std::shared_ptr<followed_call>& call) {
    if (queued_.contains(call.get())) return;
    due_.push_back({call});
    queued_.insert(call.get());
  }
  // Drops the problem if max_events are waiting.
  void add(std::string problem) {
    if (due_.size() - queued_.size() < max_events) due_.push_back({nullptr, std::move(problem)});
  }

  [[nodiscard]] std::size_t size() const noexcept { return due_.size(); }
  [[nodiscard]] std::size_t hung_jobs() const noexcept { return hung_.size(); }
  [[nodiscard]] bool can_start() const noexcept { return !current_ && first_ready() != due_.end(); }
  // Returns when the running job will count as hung, or nothing if only hung jobs are running.
  [[nodiscard]] std::optional<time_point> deadline() const noexcept {
    return current_ ? std::optional(current_->hangs_at) : std::nullopt;
  }

  // Returns the next job if it may start. Pass its id to finish() afterwards.
  [[nodiscard]] std::optional<job> start(time_point now) {
    if (!can_start()) return std::nullopt;
    hung_.reserve(hung_.size() + 1);  // expire() must not fail.
    const auto first = due_.begin() + (first_ready() - due_.cbegin());
    job next = std::move(*first);
    due_.erase(first);
    queued_.erase(next.call.get());
    next.id = ++last_id_;
    current_ = running_job{next.id, next.call.get(), next.call, now + hung_callback_limit};
    return next;
  }
  void finish(std::uint64_t id) noexcept {
    if (current_ && current_->id == id) current_.reset();
    std::erase_if(hung_, [id](const running_job& hung) { return hung.id == id; });
  }
  // Returns the running job if it has reached its deadline. It counts as hung from then on.
  [[nodiscard]] std::optional<job> expire(time_point now) {
    if (!current_ || now < current_->hangs_at) return std::nullopt;
    hung_.push_back(std::move(*current_));
    current_.reset();
    return job{hung_.back().weak_call.lock(), {}, hung_.back().id};
  }

 private:
  // It does not own the callback, whose destructor must not run under the lock of the queue's owner.
  struct running_job {
    std::uint64_t id;
    const followed_call* call;
    std::weak_ptr<followed_call> weak_call;
    time_point hangs_at;
  };

  [[nodiscard]] std::deque<job>::const_iterator first_ready() const noexcept {
    // The next callbacks may hang for the same reason, and would then keep the report out of the log.
    if (!hung_.empty() && due_.size() != queued_.size())
      return std::find_if(due_.begin(), due_.end(), [](const job& next) { return !next.call; });
    return std::find_if(due_.begin(), due_.end(), [this](const job& next) {
      const auto is_same = [&](const running_job& hung) { return hung.call == next.call.get(); };
      return !next.call || std::none_of(hung_.begin(), hung_.end(), is_same);
    });
  }

  std::deque<job> due_;
  std::unordered_set<const followed_call*> queued_;  // the callbacks in due_
  std::optional<running_job> current_;
  std::vector<running_job> hung_;
  std::uint64_t last_id_ = 0;
};

}  // namespace confman::detail
