// A manual_loop is an event_loop in virtual time, which runs only when a test tells it to.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <stdexcept>
#include <utility>

#include "confman/detail/transport/event_loop.hpp"

namespace confman_test {

// Only one thread may use it, and it must outlive its timers. Override make_stream() to offer connections.
class manual_loop : public confman::detail::event_loop {
 public:
  using time_point = confman::detail::loop_time;

  explicit manual_loop(std::uint64_t seed = 1) : random_(seed) {}

  // Runs the posted work and the timers that are due, until nothing is left to do now.
  void run() { pass({}); }
  // Advances the clocks, and runs each timer at its own time.
  void pass(std::chrono::nanoseconds time) {
    const time_point end = now_ + time;
    for (;;) {
      std::function<void()> work;
      if (!posted_.empty()) {
        work = std::move(posted_.front());
        posted_.pop_front();
      } else if (!timers_.empty() && timers_.begin()->first <= end) {
        now_ = std::max(now_, timers_.begin()->first);
        work = timers_.begin()->second->expire();
        ++timers_fired_;
      } else {
        break;
      }
      work();
    }
    now_ = end;
  }
  // Advances only boot_now(), as a suspension of the machine does.
  void suspend(std::chrono::nanoseconds time) { suspended_ += time; }
  [[nodiscard]] std::uint64_t timers_fired() const noexcept { return timers_fired_; }

  [[nodiscard]] time_point now() const noexcept override { return now_; }
  [[nodiscard]] std::chrono::nanoseconds boot_now() const noexcept override {
    return now_.time_since_epoch() + suspended_;
  }
  bool post(std::function<void()> work) noexcept override {
    posted_.push_back(std::move(work));
    return true;
  }
  [[nodiscard]] std::chrono::nanoseconds cpu_time() const noexcept override { return {}; }
  [[nodiscard]] std::uint64_t random() override { return random_(); }
  [[nodiscard]] std::unique_ptr<confman::detail::loop_timer> make_timer(std::function<void()> due) override {
    return std::make_unique<timer>(timers_, std::move(due));
  }
  [[nodiscard]] std::unique_ptr<confman::detail::byte_stream> make_stream() override {
    throw std::logic_error("a manual_loop has no connections");
  }

 private:
  class timer;
  using schedule = std::multimap<time_point, timer*>;

  class timer final : public confman::detail::loop_timer {
   public:
    timer(schedule& all, std::function<void()> due) : all_(all), due_(std::move(due)) {}
    ~timer() override { cancel(); }

    void set(time_point when) override {
      cancel();
      entry_ = all_.emplace(when, this);
    }
    void cancel() noexcept override {
      if (entry_) all_.erase(*entry_);
      entry_.reset();
    }
    // Returns a copy of the function, which may therefore destroy the timer.
    [[nodiscard]] std::function<void()> expire() {
      cancel();
      return due_;
    }

   private:
    schedule& all_;
    const std::function<void()> due_;
    std::optional<schedule::iterator> entry_;
  };

  time_point now_{std::chrono::hours(1)};
  std::chrono::nanoseconds suspended_{};
  std::uint64_t timers_fired_ = 0;
  std::mt19937_64 random_;
  schedule timers_;
  std::deque<std::function<void()>> posted_;  // It is destroyed first, because work may own timers.
};

}  // namespace confman_test
