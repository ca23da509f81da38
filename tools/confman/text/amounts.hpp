// Numbers, sizes and times as people say and type them. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "confman/api/core/ids.hpp"

namespace confman::cli {

// "12,345"
[[nodiscard]] std::string with_commas(std::uint64_t count);
// "1 key", "12,345 keys", "1.2 million keys". `many` defaults to `one` with an s.
[[nodiscard]] std::string counted(std::uint64_t count, std::string_view one, std::string_view many = {});
// "512 B", "1.5 MiB".
[[nodiscard]] std::string size_in_words(std::uint64_t bytes);
// "40 ms", "12 s", "3 min", "5 h", "14 days".
[[nodiscard]] std::string time_in_words(std::chrono::milliseconds time);
// Either of the two as one cell of a table: "1.5MiB".
[[nodiscard]] std::string without_spaces(std::string text);
// "2026-03-01T12:00:00Z" of microseconds since 1970; empty for 0.
[[nodiscard]] std::string utc_time(std::int64_t microseconds);

// The 16 hexadecimal digits of an id.
[[nodiscard]] std::string in_hex(std::uint64_t id);

// A watch resumes after this revision, which belongs to this timeline unless that is 0.
struct resume_point {
  std::uint64_t revision = 0;
  timeline_id timeline{};
};
// "1200@00c0ffee00c0ffee", or "1200" without a timeline.
[[nodiscard]] std::string resume_text(const resume_point& point);
[[nodiscard]] std::optional<resume_point> parse_resume_point(std::string_view text);

// Decimal digits and nothing else.
[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);
// Accepts what a duration setting accepts, such as "500ms", "1m30s", "2 days" and "0", up to a year.
[[nodiscard]] std::optional<std::chrono::milliseconds> parse_time(std::string_view text);

// "backup [#####     ]  50%  1.0 MiB of 2.0 MiB", for a line of `columns`. Without a total: no bar.
[[nodiscard]] std::string progress_line(std::string_view label, std::uint64_t done, std::uint64_t total,
                                        bool bytes, std::size_t columns);

}  // namespace confman::cli
