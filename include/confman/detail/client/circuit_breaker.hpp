// Backoff and the circuit breaker decide when a client retries a member. They use no I/O and no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "confman/detail/core/random.hpp"

namespace confman::detail {

using client_time = std::chrono::steady_clock::time_point;

// Pauses that double, each drawn from the upper half of its range: clients that fail together come back
// apart.
class backoff {
 public:
  backoff(std::chrono::milliseconds least, std::chrono::milliseconds most, std::uint64_t seed) noexcept
      : least_(least), configured_(most), most_(most), random_(seed) {}

  // Replaces the previous limit. No later pause exceeds it.
  void limit(std::chrono::microseconds most) noexcept { most_ = std::min(most, configured_); }

  // After so many failures in a row, at least one.
  [[nodiscard]] std::chrono::microseconds pause(unsigned failures) noexcept {
    std::chrono::microseconds range = least_;
    for (; failures > 1 && range < most_; --failures) range *= 2;
    return jitter(std::min(range, most_));
  }
  [[nodiscard]] std::chrono::microseconds longest_pause() noexcept { return jitter(most_); }

 private:
  [[nodiscard]] std::chrono::microseconds jitter(std::chrono::microseconds range) noexcept {
    const auto less = random_.below(static_cast<std::uint64_t>(range.count() / 2 + 1));
    return range - std::chrono::microseconds(static_cast<std::int64_t>(less));
  }

  std::chrono::microseconds least_;
  std::chrono::microseconds configured_;
  std::chrono::microseconds most_;
  random_source random_;
};

// Closed: the member is used, but for a pause after each failure. Open: nobody waits for it. Half open: its
// pause is over, and one request at a time finds out how it is.
class circuit_breaker {
 public:
  explicit circuit_breaker(unsigned threshold) noexcept : threshold_(threshold) {}

  [[nodiscard]] bool closed() const noexcept { return failures_ < threshold_; }
  [[nodiscard]] bool open(client_time now) const noexcept { return !closed() && pauses(now); }
  [[nodiscard]] bool pauses(client_time now) const noexcept { return now < pause_ends_; }
  [[nodiscard]] client_time pause_ends() const noexcept { return pause_ends_; }
  [[nodiscard]] unsigned failures() const noexcept { return failures_; }

  // Failures during a pause are of requests that were sent before it, and don't count: a hundred that fail
  // together are one failure.
  void failed(client_time now, backoff& times) noexcept {
    if (pauses(now)) return;
    failures_ = std::min(failures_ + 1, threshold_);
    pause_ends_ = now + (closed() ? times.pause(failures_) : times.longest_pause());
  }
  // After a failure that no further try cures.
  void trip(client_time now, backoff& times) noexcept {
    failures_ = threshold_;
    pause_ends_ = now + times.longest_pause();
  }
  void end_pause_by(client_time latest) noexcept { pause_ends_ = std::min(pause_ends_, latest); }
  // A pause goes on: a member that serves some requests and refuses others is overloaded.
  void succeeded() noexcept { failures_ = 0; }

 private:
  unsigned threshold_;
  unsigned failures_ = 0;
  client_time pause_ends_{};
};

}  // namespace confman::detail
