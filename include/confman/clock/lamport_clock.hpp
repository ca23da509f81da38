// A Lamport clock (1978) is a counter that orders causes before their effects, without the time of day.
#pragma once

#include <atomic>
#include <cstdint>

#include "confman/config.hpp"

namespace confman {

// A lamport_clock numbers the events of one server. Call tick() for each event, and attach the send event's
// number to each message. The receiver passes it to observe(). An event then has a higher number than all its
// causes. The converse does not hold, and two servers may return equal numbers; break ties by server id.
//
// Thread safety: any thread may call any function, and none takes a lock. Lifetime: keep one clock for as
// long as the server runs, because a new one counts from the start.
class lamport_clock {
 public:
  lamport_clock() noexcept = default;  // The first tick() returns 1.
  // Resumes after a restart. `last` is the highest number that was returned before.
  explicit lamport_clock(std::uint64_t last) noexcept : last_(last) {}

  // Returns a number that is higher than every number returned or observed so far.
  [[nodiscard]] std::uint64_t tick() noexcept { return last_.fetch_add(1, std::memory_order_relaxed) + 1; }

  // Records the number of a received message, without validating it.
  void observe(std::uint64_t number) noexcept {
    std::uint64_t last = last_.load(std::memory_order_relaxed);
    while (last < number && !last_.compare_exchange_weak(last, number, std::memory_order_relaxed)) {
    }
  }

 private:
  std::atomic<std::uint64_t> last_{0};
};

}  // namespace confman
