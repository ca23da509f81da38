// Dates in UTC. The C libraries have other names for these functions on each system, and Windows' end with
// the year 3000, long before the certificates that are meant never to expire.
#pragma once

#include <chrono>
#include <cstdint>
#include <ctime>
#include <optional>
#include <string>

namespace confman::detail {

// Seconds since 1970, as timegm() counts them for a date whose parts are in their ranges.
[[nodiscard]] inline std::int64_t utc_seconds(const std::tm& parts) noexcept {
  const std::chrono::sys_days date =
      std::chrono::year(parts.tm_year + 1900) / (parts.tm_mon + 1) / parts.tm_mday;
  return ((std::int64_t{date.time_since_epoch().count()} * 24 + parts.tm_hour) * 60 + parts.tm_min) * 60 +
         parts.tm_sec;
}

// `format`: as strftime() takes it, without weeks and their days. Nothing: it isn't in the years 1 to 9999.
[[nodiscard]] inline std::optional<std::string> utc_text(std::int64_t seconds, const char* format) {
  if (seconds < -62'135'596'800 || seconds >= 253'402'300'800) return std::nullopt;
  const std::chrono::sys_seconds time{std::chrono::seconds(seconds)};
  const auto midnight = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(midnight);
  const auto rest = static_cast<int>((time - midnight).count());
  std::tm parts{};
  parts.tm_year = static_cast<int>(date.year()) - 1900;
  parts.tm_mon = static_cast<int>(static_cast<unsigned>(date.month())) - 1;
  parts.tm_mday = static_cast<int>(static_cast<unsigned>(date.day()));
  parts.tm_hour = rest / 3600;
  parts.tm_min = rest / 60 % 60;
  parts.tm_sec = rest % 60;
  char text[64];
  return std::string(text, std::strftime(text, sizeof text, format, &parts));
}

}  // namespace confman::detail
