// The phi accrual failure detector (Hayashibara and others, 2004) rates how unusual a silence is, compared
// with earlier ones.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "confman/config.hpp"

namespace confman::detail::gossip {

using duration = std::chrono::microseconds;
// A reading of the caller's monotonic clock, from any origin. No reading is ever sent to another process.
using instant = std::chrono::microseconds;

// The defaults give a regular heartbeat of 200 ms up after 480 ms.
struct phi_options {
  duration expected = std::chrono::milliseconds(200);  // the silence assumed until some were observed
  // Silences are taken to vary at least so much: very regular ones would make the least delay look fatal.
  duration least_deviation = std::chrono::milliseconds(50);
  double threshold = 8;  // phi from which a silence is suspect: a live peer gets there once in 10^threshold
  duration shortest{0};  // limit() is never less
  duration longest =
      std::chrono::seconds(10);  // nor more: a silence so long is suspect, whatever came before
};

// Phi is -log10 of the chance that a live peer is silent for so long, if silences are distributed normally,
// with the mean and the deviation of the last `window` ones. Takes no memory from the heap. Not thread-safe.
class phi_accrual {
 public:
  static constexpr std::size_t window = 32;

  CONFMAN_DECL explicit phi_accrual(const phi_options& options = {}) noexcept;

  // --- for heartbeats

  // A heartbeat came; the silence before it is observed. Call it for regular signs of life only: a burst of
  // other messages would teach the detector to expect bursts.
  CONFMAN_DECL void heard(instant now) noexcept;
  // The silence begins anew and teaches nothing: for other signs of life, a new peer, or after this process
  // itself stood still.
  void restart(instant now) noexcept { last_ = now; }
  // Zero until heard() or restart() was called.
  [[nodiscard]] double phi(instant now) const noexcept { return last_ ? phi_after(now - *last_) : 0; }
  // When the present silence becomes suspect: the time for a timer. instant::max() if none has begun.
  [[nodiscard]] instant suspect_at() const noexcept { return last_ ? *last_ + limit_ : instant::max(); }
  [[nodiscard]] bool suspect(instant now) const noexcept { return now >= suspect_at(); }

  // --- for any wait, such as that for an answer

  // A wait ended well after this time.
  CONFMAN_DECL void observe(duration silence) noexcept;
  [[nodiscard]] CONFMAN_DECL double phi_after(duration silence) const noexcept;
  // The silence at which phi reaches the threshold, within `shortest` and `longest`.
  [[nodiscard]] duration limit() const noexcept { return limit_; }

 private:
  CONFMAN_DECL void estimate() noexcept;

  phi_options options_;
  double deviations_;  // how many of them above the mean phi reaches the threshold
  std::array<double, window> silences_{};
  std::size_t observed_ = 0;
  double sum_ = 0, squares_ = 0, mean_ = 0, deviation_ = 0;
  duration limit_{0};
  std::optional<instant> last_;
};

}  // namespace confman::detail::gossip

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/gossip/impl/phi_accrual.ipp"
#endif
