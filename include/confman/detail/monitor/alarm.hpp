// When a state of affairs is worth a line in a log. Free of clocks: the caller says what time it is.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "confman/event.hpp"

namespace confman::detail {

// Turns many looks at something that may be wrong into three kinds of news.
class alarm {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;
  enum class news : std::uint8_t { none, began, goes_on, ended };

  static constexpr std::chrono::minutes reminder{10};

  // `calm`: it ends when nothing has been wrong for so long.
  explicit alarm(duration calm) noexcept : calm_(calm) {}

  [[nodiscard]] news update(time_point now, bool wrong) noexcept {
    if (!wrong) {
      if (!raised_ || now - last_wrong_ < calm_) return news::none;
      raised_ = false;
      return news::ended;
    }
    last_wrong_ = now;
    if (raised_ && now - told_ < reminder) return news::none;
    told_ = now;
    return std::exchange(raised_, true) ? news::goes_on : news::began;
  }
  [[nodiscard]] bool raised() const noexcept { return raised_; }
  // Ends it without news.
  void forget() noexcept { raised_ = false; }

 private:
  duration calm_;
  time_point last_wrong_, told_;
  bool raised_ = false;
};

// For events of which each replaces the one before, such as who leads. A burst passes at once, then one a
// minute. The latest one always comes, so that a log never ends with what is no longer true.
class event_pace {
 public:
  using time_point = alarm::time_point;

  static constexpr int burst = 10;
  static constexpr std::chrono::minutes interval{1};

  void offer(event latest) noexcept {
    if (held_) ++left_out_;
    held_ = std::move(latest);
  }
  // The event to tell now, if any.
  [[nodiscard]] std::optional<event> take(time_point now) {
    if (!held_ || now + (burst - 1) * interval < rested_at_) return std::nullopt;
    rested_at_ = std::max(rested_at_, now) + interval;
    if (left_out_ != 0)
      held_->what += " (similar earlier events suppressed: " + std::to_string(left_out_) + ")";
    left_out_ = 0;
    return std::exchange(held_, std::nullopt);
  }

 private:
  std::optional<event> held_;
  std::uint64_t left_out_ = 0;
  time_point rested_at_;  // from then on a whole burst may pass again
};

}  // namespace confman::detail
