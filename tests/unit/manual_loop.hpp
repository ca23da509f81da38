// A manual_loop is an event_loop in virtual time, which runs only when a test tells it to.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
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
      } else if (!scheduled_.empty() && scheduled_.begin()->first <= end) {
        const auto next = scheduled_.extract(scheduled_.begin());
        now_ = std::max(now_, next.key());
        work = std::move(next.mapped());
      } else {
        break;
      }
      work();
    }
    now_ = std::max(now_, end);
  }
  // Advances the clocks without running anything.
  void advance(std::chrono::nanoseconds time) { now_ += time; }
  // Schedules work among the timers. In contrast, posted work runs before any timer.
  void at(time_point when, std::function<void()> work) { scheduled_.emplace(when, std::move(work)); }
  // Destroys the pending work.
  void clear() {
    (void)std::exchange(posted_, {});
    (void)std::exchange(scheduled_, {});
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
    return std::make_unique<timer>(*this, std::move(due));
  }
  [[nodiscard]] std::unique_ptr<confman::detail::byte_stream> make_stream() override {
    throw std::logic_error("a manual_loop has no connections");
  }

 private:
  class timer final : public confman::detail::loop_timer {
   public:
    timer(manual_loop& loop, std::function<void()> due) : loop_(loop), due_(std::move(due)) {}

    void set(time_point when) override {
      armed_ = std::make_shared<char>();
      // The work calls a copy of the function, which may therefore destroy the timer.
      loop_.at(when, [this, armed = std::weak_ptr(armed_)] {
        if (armed.expired()) return;
        ++loop_.timers_fired_;
        const std::function<void()> due = due_;
        due();
      });
    }
    void cancel() noexcept override { armed_.reset(); }

   private:
    manual_loop& loop_;
    const std::function<void()> due_;
    std::shared_ptr<char> armed_;
  };

  time_point now_{std::chrono::hours(1)};
  std::chrono::nanoseconds suspended_{};
  std::uint64_t timers_fired_ = 0;
  std::mt19937_64 random_;
  std::multimap<time_point, std::function<void()>> scheduled_;
  std::deque<std::function<void()>> posted_;
};

// This is the base of a scripted stream at a client's end of a connection without TLS.
class client_stream : public confman::detail::byte_stream {
 public:
  [[nodiscard]] const confman::tls_identity* peer() const noexcept override { return nullptr; }
  void abort() noexcept override { close(); }

  // A client uses none of these.
  void async_accept(std::shared_ptr<confman::security>, open_handler) override {}
  [[nodiscard]] bool writable() const noexcept override { return true; }
  [[nodiscard]] bool has_unread_bytes() override { return false; }
  void async_wait_readable(handler) override {}
  [[nodiscard]] std::size_t read_now(std::span<char>, std::error_code&) override { return 0; }
  [[nodiscard]] bool write_now(std::string_view&, std::error_code&) override { return false; }
  void async_finish(handler) override {}
};

}  // namespace confman_test
