#include "text/amounts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "confman/detail/platform/utc.hpp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::cli {

std::string with_commas(std::uint64_t count) {
  return count < 1000 ? std::to_string(count)
                      : fmt::format("{},{:03}", with_commas(count / 1000), count % 1000);
}

std::string counted(std::uint64_t count, std::string_view one, std::string_view many) {
  if (count == 1) return fmt::format("1 {}", one);
  const std::string things = many.empty() ? std::string(one) + 's' : std::string(many);
  const auto real = static_cast<double>(count);
  if (count >= 999'950'000) return fmt::format("{:.1f} billion {}", real / 1e9, things);
  if (count >= 1'000'000) return fmt::format("{:.1f} million {}", real / 1e6, things);
  return fmt::format("{} {}", with_commas(count), things);
}

std::string size_in_words(std::uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double size = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  for (; size >= 1023.95 && unit < 3; ++unit) size /= 1024;
  return fmt::format("{:.1f} {}iB", size, "KMGT"[unit]);
}

std::string time_in_words(std::chrono::milliseconds time) {
  const std::int64_t ms = time.count(), s = ms / 1000;
  if (s == 0) return fmt::format("{} ms", ms);
  if (s < 10 && ms % 1000 >= 100) return fmt::format("{}.{} s", s, ms % 1000 / 100);
  if (s < 120) return fmt::format("{} s", s);
  if (s < 2 * 3600) return fmt::format("{} min", s / 60);
  if (s < 48 * 3600) return fmt::format("{} h", s / 3600);
  return fmt::format("{} days", s / 86400);
}

std::string without_spaces(std::string text) {
  std::erase(text, ' ');
  return text;
}

std::string utc_time(std::int64_t microseconds) {
  if (microseconds == 0) return {};
  return detail::utc_text(microseconds / 1'000'000, "%Y-%m-%dT%H:%M:%SZ").value_or("");
}

std::string in_hex(std::uint64_t id) {
  return fmt::format("{:016x}", id);
}

std::string resume_text(const resume_point& point) {
  return std::to_string(point.revision) + (point.timeline ? '@' + in_hex(point.timeline.value()) : "");
}

std::optional<resume_point> parse_resume_point(std::string_view text) {
  const std::size_t sign = text.find('@');
  const std::optional<std::uint64_t> revision = parse_number(text.substr(0, sign));
  if (!revision) return std::nullopt;
  if (sign == text.npos) return resume_point{*revision};
  const std::string_view digits = text.substr(sign + 1);
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), id, 16);
  if (error != std::errc() || digits.size() != 16 || end != digits.data() + digits.size())
    return std::nullopt;
  return resume_point{*revision, timeline_id(id)};
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// Scripts compute durations, so any number of decimals is accepted.
std::optional<std::chrono::milliseconds> parse_time(std::string_view text) {
  std::int64_t count = 0;
  std::string why;
  if (!detail::read_duration(text, 1, 1000, count, why, /*rounds=*/true)) return std::nullopt;
  const std::chrono::milliseconds time(count);
  return count < 0 || time > std::chrono::hours(366 * 24) ? std::nullopt : std::optional(time);
}

std::string progress_line(std::string_view label, std::uint64_t done, std::uint64_t total, bool bytes,
                          std::size_t columns) {
  const auto amount = [bytes](std::uint64_t n) { return bytes ? size_in_words(n) : counted(n, "key"); };
  std::string line = fmt::format("{}  {}", label, amount(done));
  if (total != 0) {
    constexpr std::size_t width = 24;
    const double share = std::min(1.0, static_cast<double>(done) / static_cast<double>(total));
    line = fmt::format("{} [{:<{}}] {:3}%  {} of {}", label,
                       std::string(static_cast<std::size_t>(share * width), '#'), width,
                       static_cast<int>(share * 100), amount(done), amount(total));
  }
  // A line that reaches the last column wraps, and the next one wouldn't replace it.
  return line.substr(0, std::max<std::size_t>(columns, 2) - 1);
}

}  // namespace confman::cli
