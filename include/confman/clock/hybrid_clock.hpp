// A hybrid logical clock (Kulkarni and others, 2014): time stamps that are close to the time of day, and that
// put causes before their effects however the clocks of the machines differ.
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

// A time stamp of a hybrid clock: microseconds since 1970, UTC. Two clocks may give the same one; where that
// matters, order by stamp, then by the server's id. Threads and lifetime: as an integer.
class hybrid_time {
 public:
  constexpr hybrid_time() noexcept = default;
  // Of what micros() or a timestamp() gave.
  constexpr explicit hybrid_time(std::int64_t micros) noexcept : micros_(micros) {}

  // Microseconds since 1970.
  [[nodiscard]] constexpr std::int64_t micros() const noexcept { return micros_; }
  // The nearest one that there is: with nanoseconds, a time_point ends in the year 2262.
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

// "2026-12-23T06:10:24.000001Z"; outside of the years 0 to 9999 the number of microseconds.
[[nodiscard]] CONFMAN_DECL std::string to_text(hybrid_time stamp);

// Stamps the events of one server. Call now() for each event, and send the stamp of the sending with a
// message; the receiver calls observe() with it, then now() for its own events. Then what could know of an
// event has a later stamp than the event.
//
// Stamps follow the machine's clock. They run ahead of it while a peer's clock is ahead, while the machine's
// clock is put back, and while now() is called more than a million times a second.
//
// Thread safety: all functions may be called from any thread, and none takes a lock. Lifetime: stamps may
// outlive it; what `machine` refers to must.
class hybrid_clock {
 public:
  // The time since 1970. Called from any thread that uses the hybrid clock; must not throw.
  using machine_clock = std::function<std::chrono::microseconds()>;

  // With a `max_ahead` of 500 ms.
  hybrid_clock() : hybrid_clock(std::chrono::milliseconds(500)) {}
  // `max_ahead`: how far a stamp that comes with a message may be ahead of this server's clock. Choose more
  // than the servers' clocks are ever apart. A wrong clock elsewhere moves this one by that much at most.
  // `machine`: empty for the system's clock.
  explicit hybrid_clock(std::chrono::microseconds max_ahead, machine_clock machine = {})
      : max_ahead_(std::clamp<std::int64_t>(max_ahead.count(), 0, limit)), machine_(std::move(machine)) {}

  // Later than every stamp that this clock has given or observed, by a microsecond at least. As close to the
  // time of day as that allows.
  [[nodiscard]] hybrid_time now() noexcept {
    const std::int64_t time = time_of_day();
    std::int64_t last = last_.load(std::memory_order_relaxed);
    std::int64_t next = 0;
    do {
      next = std::max(time, last + 1);
    } while (!last_.compare_exchange_weak(last, next, std::memory_order_relaxed));
    return hybrid_time(next);
  }

  // The stamp of a message that came: from here on now() is later. Fails with errc::clock_ahead, and changes
  // nothing, if the stamp is more than `max_ahead` ahead of this server's clock. Whether the message is good
  // without its stamp is for the caller to say.
  [[nodiscard]] CONFMAN_DECL failure observe(hybrid_time stamp);

  // After a restart, before the first now(): `bound` is a stored stamp, and none that was given before is
  // later. From here on now() is later, however far ahead that is: nothing is refused.
  void start_after(hybrid_time bound) noexcept { raise(std::min(bound.micros(), limit)); }

  // What to add to the machine's clock from here on, instead of the correction before: the distance from it
  // to the median of all machines' clocks, none of them corrected. Stamps don't go back when the time does.
  void correct(std::chrono::microseconds correction) noexcept {
    correction_.store(std::clamp<std::int64_t>(correction.count(), -limit, limit), std::memory_order_relaxed);
  }

 private:
  // 36,000 years: no number from elsewhere makes a sum overflow.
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
  std::atomic<std::int64_t> last_{0};  // the latest stamp given or observed
};

// The lower median of clocks that were read at one moment, as the time since any moment that they share. Of
// the distances from a server's own machine's clock (0 for itself) it is what that server gives to correct().
//
// One clock: that one. Two: the one that is behind, so that a clock that runs ahead moves nothing. Three or
// more: no single wrong clock gets it out of the range of the others. None: 0.
[[nodiscard]] CONFMAN_DECL std::chrono::microseconds lower_median(
    std::span<const std::chrono::microseconds> readings);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/clock/impl/hybrid_clock.ipp"
#endif
