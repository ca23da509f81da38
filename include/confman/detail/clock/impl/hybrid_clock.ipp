#pragma once

#include <array>
#include <cstdio>
#include <vector>

#include "confman/clock/hybrid_clock.hpp"

namespace confman {

CONFMAN_DECL std::string to_text(hybrid_time stamp) {
  constexpr std::int64_t second = 1'000'000;
  constexpr std::int64_t year_0 = -62'167'219'200 * second, year_10000 = 253'402'300'800 * second;
  const std::int64_t micros = stamp.micros();
  if (micros < year_0 || micros >= year_10000) return std::to_string(micros) + " us since 1970";

  const std::chrono::sys_time<std::chrono::microseconds> time{std::chrono::microseconds(micros)};
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(midnight);
  const std::chrono::hh_mm_ss clock(time - midnight);
  std::array<char, 40> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%06dZ",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), static_cast<int>(clock.hours().count()),
                static_cast<int>(clock.minutes().count()), static_cast<int>(clock.seconds().count()),
                static_cast<int>(clock.subseconds().count()));
  return text.data();
}

CONFMAN_DECL failure hybrid_clock::observe(hybrid_time stamp) {
  const std::int64_t time = time_of_day();
  if (stamp.micros() > time + max_ahead_) {
    // Unsigned, since a stamp may be any number; rounded up, so that it is more than what is allowed.
    const auto ahead = static_cast<std::uint64_t>(stamp.micros()) - static_cast<std::uint64_t>(time);
    return {errc::clock_ahead, "the timestamp " + to_text(stamp) + " is " +
                                   std::to_string(ahead / 1000 + (ahead % 1000 != 0 ? 1 : 0)) +
                                   " ms ahead of this server's clock, but at most " +
                                   std::to_string(max_ahead_ / 1000) +
                                   " ms are allowed (max_ahead): correct the clock of this server or of the "
                                   "server that made the timestamp"};
  }
  raise(stamp.micros());
  return {};
}

CONFMAN_DECL std::chrono::microseconds lower_median(std::span<const std::chrono::microseconds> readings) {
  if (readings.empty()) return {};
  std::vector<std::chrono::microseconds> sorted(readings.begin(), readings.end());
  std::sort(sorted.begin(), sorted.end());
  return sorted[(sorted.size() - 1) / 2];
}

}  // namespace confman
