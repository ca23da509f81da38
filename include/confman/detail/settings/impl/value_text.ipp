#pragma once

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <limits>
#include <numeric>
#include <system_error>

#include "confman/api/map/limits.hpp"
#include "confman/detail/wire/number_text.hpp"
#include "confman/settings/value_text.hpp"

namespace confman::detail {

// A unit with its size as a fraction: of a second, or of a byte.
struct unit {
  const char* name;
  std::int64_t numerator;
  std::int64_t denominator;
};

inline constexpr unit units_of_time[] = {
    {"d", 86400, 1}, {"h", 3600, 1},       {"min", 60, 1},          {"s", 1, 1},
    {"ms", 1, 1000}, {"us", 1, 1'000'000}, {"ns", 1, 1'000'000'000}};
// The first one that divides a size is what it is written in.
inline constexpr unit units_of_size[] = {{"TiB", std::int64_t{1} << 40, 1},
                                         {"TB", 1'000'000'000'000, 1},
                                         {"GiB", 1 << 30, 1},
                                         {"GB", 1'000'000'000, 1},
                                         {"MiB", 1 << 20, 1},
                                         {"MB", 1'000'000, 1},
                                         {"KiB", 1 << 10, 1},
                                         {"kB", 1000, 1},
                                         {"B", 1, 1}};

// Precondition: `factor` is positive. False: too large a number.
template <class Number>
[[nodiscard]] bool multiply(Number number, std::int64_t factor, Number& product) noexcept {
  using limits = std::numeric_limits<Number>;
  const auto by = static_cast<Number>(factor);
  if (number > limits::max() / by || number < limits::min() / by) return false;
  product = number * by;
  return true;
}

// How many of the second fraction one of the first is, in lowest terms; false: too large a number.
[[nodiscard]] inline bool divide(const unit& one, std::int64_t numerator, std::int64_t denominator,
                                 std::int64_t& up, std::int64_t& down) noexcept {
  const std::int64_t tops = std::gcd(one.numerator, numerator);
  const std::int64_t bottoms = std::gcd(one.denominator, denominator);
  return multiply(one.numerator / tops, denominator / bottoms, up) &&
         multiply(numerator / tops, one.denominator / bottoms, down);
}

CONFMAN_DECL bool has_written_unit(std::string_view text) noexcept {
  if (text.starts_with('-')) text.remove_prefix(1);
  if (take_any_of(text, "0123456789").empty()) return false;
  (void)take_any_of(text, " ");
  const auto is_named = [text](const unit& one) { return text == one.name; };
  return std::any_of(std::begin(units_of_time), std::end(units_of_time), is_named) ||
         std::any_of(std::begin(units_of_size), std::end(units_of_size), is_named);
}

template <class Number>
[[nodiscard]] std::string shortest_text(Number value) {
  char text[64];
  const auto [end, error] = number_to_chars(text, text + sizeof text, value);
  CONFMAN_ASSERT(error == std::errc{}, "64 characters hold the shortest form of any number");
  return std::string(text, end);
}

CONFMAN_DECL std::string write_number(std::int64_t value) {
  return shortest_text(value);
}
CONFMAN_DECL std::string write_number(std::uint64_t value) {
  return shortest_text(value);
}
CONFMAN_DECL std::string write_number(double value) {
  return shortest_text(value);
}
CONFMAN_DECL std::string write_number(float value) {
  return shortest_text(value);
}

CONFMAN_DECL std::string write_duration(std::int64_t count, std::int64_t numerator,
                                        std::int64_t denominator) {
  if (count == 0) return "0s";
  for (const unit& u : units_of_time) {
    std::int64_t up = 0, down = 0, whole = 0;
    if (divide({"", numerator, denominator}, u.numerator, u.denominator, up, down) && count % down == 0 &&
        multiply(count / down, up, whole))
      return shortest_text(whole) + u.name;
  }
  return shortest_text(count) + " of " + shortest_text(numerator) + "/" + shortest_text(denominator) + "s";
}

CONFMAN_DECL std::string write_bytes(std::uint64_t count) {
  for (const unit& u : units_of_size)
    if (const auto size = static_cast<std::uint64_t>(u.numerator); count >= size && count % size == 0)
      return shortest_text(count / size) + " " + u.name;
  return "0 B";
}

CONFMAN_DECL void append_sorted_object(std::string& out,
                                       std::vector<std::pair<std::string, std::string>>& members) {
  std::sort(members.begin(), members.end());
  std::string all;
  for (const auto& [name, value] : members) append_json_member(all, name, value);
  out += '{' + all + '}';
}

}  // namespace confman::detail
