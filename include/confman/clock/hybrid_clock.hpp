// A hybrid logical clock (Kulkarni and others, 2014) issues timestamps that are close to the time of day, and
// order causes before their effects regardless of clock skew.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

// A hybrid clock's timestamp counts microseconds since 1970 (UTC). Two clocks may return equal timestamps;
// break ties by server id. Threads and lifetime: it is a plain value, like an integer.
class hybrid_time {
 public:
  constexpr hybrid_time() noexcept = default;
  // Wraps a number that micros() or a timestamp() function returned.
  constexpr explicit hybrid_time(std::int64_t micros) noexcept : micros_(micros) {}

  // Returns the microseconds since 1970.
  [[nodiscard]] constexpr std::int64_t micros() const noexcept { return micros_; }
  // Returns the nearest representable time_point. With nanosecond resolution, the range ends in 2262.
  [[nodiscard]] constexpr std::chrono::system_clock::time_point time_point() const noexcept {
    using point = std::chrono::system_clock::time_point;
    constexpr auto micros_of = [](point p) {
      return std::chrono::duration_cast<std::chrono::microseconds>(p.time_since_epoch()).count();
    };
    return point(std::chrono::microseconds(
        std::clamp<std::int64_t>(micros_, micros_of(point::min()), micros_of(point::max()))));
  }

  friend constexpr auto operator<=>(hybrid_time, hybrid_time) noexcept = default;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(micros_);
  }

 private:
  std::int64_t micros_ = 0;
};

// Formats a timestamp as "2026-12-23T06:10:24.000001Z", or as microseconds outside the years 0 to 9999.
[[nodiscard]] CONFMAN_DECL std::string to_text(hybrid_time stamp);

// A hybrid_clock timestamps the events of one server. Call now() for each event, and attach the send event's
// timestamp to each message. The receiver passes it to observe(). An event then has a later timestamp than
// all its causes.
//
// Timestamps follow the machine's clock. They run ahead of it while a peer's clock is ahead, after the
// machine's clock is set back, and while now() is called more than a million times a second.
//
// Thread safety: any thread may call any function, and none takes a lock. Lifetime: timestamps may outlive
// the clock, and whatever `machine` refers to must outlive it.
class hybrid_clock {
 public:
  // Returns the time since 1970. Every thread that uses the hybrid clock calls it. It must not throw.
  using machine_clock = std::function<std::chrono::microseconds()>;

  // Uses the system clock and a `max_ahead` of 500 ms.
  hybrid_clock() : hybrid_clock(std::chrono::milliseconds(500)) {}
  // Creates a clock that accepts timestamps up to `max_ahead` ahead of this server's time, so a wrong clock
  // elsewhere moves it by at most that much. Choose more than the largest clock skew between the servers. If
  // `machine` is empty, the system clock is used.
  explicit hybrid_clock(std::chrono::microseconds max_ahead, machine_clock machine = {})
      : max_ahead_(std::clamp<std::int64_t>(max_ahead.count(), 0, limit)), machine_(std::move(machine)) {}

  // Returns the timestamp closest to the time of day that is later than all returned or observed ones.
  [[nodiscard]] hybrid_time now() noexcept {
    const std::int64_t time = time_of_day();
    std::int64_t last = last_.load(std::memory_order_relaxed);
    std::int64_t next = 0;
    do {
      next = std::max(time, last + 1);
    } while (!last_.compare_exchange_weak(last, next, std::memory_order_relaxed));
    return hybrid_time(next);
  }

  // Records the timestamp of a received message, so that now() returns later ones. Errors: clock_ahead if
  // `stamp` is more than `max_ahead` ahead of this server's time. The clock is then unchanged, and the caller
  // decides whether to use the message.
  [[nodiscard]] CONFMAN_DECL failure observe(hybrid_time stamp);

  // Makes now() return timestamps after `bound`, however far ahead that is. Call it after a restart, before
  // the first now(), with a stored upper bound of all timestamps that were returned before.
  void start_after(hybrid_time bound) noexcept { raise(std::min(bound.micros(), limit)); }

  // Sets the offset that is added to the machine's clock, replacing the previous one. Pass the distance from
  // that clock to the median of all machines' uncorrected clocks. Timestamps never go back.
  void correct(std::chrono::microseconds correction) noexcept {
    correction_.store(std::clamp<std::int64_t>(correction.count(), -limit, limit), std::memory_order_relaxed);
  }

 private:
  // The limit is about 36,000 years, so that no external number makes a sum overflow.
  static constexpr std::int64_t limit = std::int64_t{1} << 60;

  [[nodiscard]] std::int64_t time_of_day() const noexcept {
    const auto time = machine_ ? machine_()
                               : std::chrono::floor<std::chrono::microseconds>(
                                     std::chrono::system_clock::now().time_since_epoch());
    return time.count() + correction_.load(std::memory_order_relaxed);
  }
  void raise(std::int64_t least) noexcept {
    std::int64_t last = last_.load(std::memory_order_relaxed);
    while (last < least && !last_.compare_exchange_weak(last, least, std::memory_order_relaxed)) {
    }
  }

  // Relaxed order is enough for both atomics: stamps depend on the sequence of changes of last_ alone.
  const std::int64_t max_ahead_;
  const machine_clock machine_;
  std::atomic<std::int64_t> correction_{0};
  std::atomic<std::int64_t> last_{0};  // It holds the latest timestamp that was returned or observed.
};

// Returns the lower median of simultaneous clock readings that share an epoch, or 0 if there are none. Given
// each clock's offset from this machine's clock, including 0 for itself, it returns the argument for
// correct(). Of two clocks it picks the one that is behind, so a fast clock has no effect. With three or
// more, no single wrong clock can move the result outside the range of the others.
[[nodiscard]] CONFMAN_DECL std::chrono::microseconds lower_median(
    std::span<const std::chrono::microseconds> readings);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/clock/impl/hybrid_clock.ipp"
#endif
