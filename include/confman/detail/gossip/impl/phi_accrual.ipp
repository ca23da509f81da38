#pragma once

#include <algorithm>
#include <cmath>

#include "confman/detail/gossip/phi_accrual.hpp"

namespace confman::detail::gossip {

namespace detail {

// Phi of a silence that is so many deviations above the mean.
[[nodiscard]] inline double phi_of(double deviations) noexcept {
  // Further out the chance is too small for a double. The first term of its expansion is close enough there.
  if (deviations > 30)
    return deviations * deviations / 2 / std::log(10.0) + std::log10(deviations * 2.5066283);
  return -std::log10(std::erfc(deviations / std::sqrt(2.0)) / 2);
}

[[nodiscard]] inline double deviations_for(double phi) noexcept {
  double low = 0, high = 64;
  for (int i = 0; i < 24; ++i) {
    const double middle = (low + high) / 2;
    (phi_of(middle) < phi ? low : high) = middle;
  }
  return high;
}

}  // namespace detail

CONFMAN_DECL phi_accrual::phi_accrual(const phi_options& options) noexcept
    : options_(options), deviations_(detail::deviations_for(options.threshold)) {
  // The expected silence fills a quarter of the window, so that the first few observed ones don't decide
  // alone.
  for (std::size_t i = 0; i < window / 4; ++i) observe(options.expected);
}

CONFMAN_DECL void phi_accrual::heard(instant now) noexcept {
  if (last_) observe(now - *last_);
  last_ = now;
}

CONFMAN_DECL void phi_accrual::observe(duration silence) noexcept {
  // An outage says nothing about the usual silence, and would blind the detector for a whole window.
  const auto value = static_cast<double>(std::max(duration(0), std::min(silence, options_.longest)).count());
  double& place = silences_[observed_++ % window];
  sum_ += value - place;
  squares_ += value * value - place * place;
  place = value;
  if (observed_ % window == 0) {  // so that errors of rounding don't add up
    sum_ = squares_ = 0;
    for (const double each : silences_) sum_ += each, squares_ += each * each;
  }
  estimate();
}

CONFMAN_DECL void phi_accrual::estimate() noexcept {
  const auto count = static_cast<double>(std::min(observed_, window));
  const auto least = static_cast<double>(std::max(options_.least_deviation, duration(1)).count());
  mean_ = sum_ / count;
  deviation_ = std::sqrt(std::max(squares_ / count - mean_ * mean_, least * least));
  const double limit = std::ceil(mean_ + deviations_ * deviation_);
  limit_ = limit >= static_cast<double>(options_.longest.count())
               ? options_.longest
               : std::min(options_.longest,
                          std::max(options_.shortest, duration(static_cast<std::int64_t>(limit))));
}

CONFMAN_DECL double phi_accrual::phi_after(duration silence) const noexcept {
  return detail::phi_of((static_cast<double>(silence.count()) - mean_) / deviation_);
}

}  // namespace confman::detail::gossip
