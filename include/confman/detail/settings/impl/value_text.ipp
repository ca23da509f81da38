#pragma once

#include <charconv>
#include <cmath>
#include <limits>
#include <numeric>
#include <set>
#include <system_error>

#include "confman/api/map/limits.hpp"
#include "confman/detail/wire/number_text.hpp"
#include "confman/settings/value_text.hpp"

namespace confman::detail {

// Takes the number at the beginning of `text` and what follows it. "": all is well.
template <class Number>
[[nodiscard]] std::string take_number(std::string_view& text, Number& value, const char* expected) {
  const auto [end, error] = number_from_chars(text.data(), text.data() + text.size(), value);
  if (error == std::errc::result_out_of_range) return "it is out of the range of its type";
  if (error != std::errc{}) return std::string("it is not ") + expected;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return {};
}

template <class Number>
[[nodiscard]] bool read_whole(std::string_view text, Number& value, const char* expected, std::string& why) {
  why = take_number(text, value, expected);
  if (why.empty() && !text.empty()) why = std::string("it is not ") + expected;
  return why.empty();
}

// Calls itself at most json_value::max_depth deep.
[[nodiscard]] inline bool has_each_name_once(const json_value& value, std::string& why) {
  if (value.what() == json_value::kind::array) {
    for (json_value element; value.next(element);)
      if (!has_each_name_once(element, why)) return false;
  } else if (value.what() == json_value::kind::object) {
    std::set<std::string> names;
    for (json_value name, member; value.next(name, member);) {
      if (!names.insert(name.text()).second)
        return why = detail::quoted(name.text()) + " appears twice in one object: remove one", false;
      if (!has_each_name_once(member, why)) return false;
    }
  }
  return true;
}

CONFMAN_DECL bool read_document(std::string_view text, json_value& value, std::string& why) {
  json_value root;
  if (!json_value::parse(text, root, why) || !has_each_name_once(root, why)) return false;
  value = root;
  return true;
}

CONFMAN_DECL bool read_bool(std::string_view text, bool& value, std::string& why) {
  if (text != "true" && text != "false") return why = "it is neither true nor false", false;
  value = text == "true";
  return true;
}

CONFMAN_DECL bool read_signed(std::string_view text, std::int64_t lowest, std::int64_t highest,
                              std::int64_t& value, std::string& why) {
  std::int64_t number = 0;
  if (!read_whole(text, number, "a whole number: digits only, no spaces", why)) return false;
  if (number < lowest || number > highest) return why = "it is out of the range of its type", false;
  value = number;
  return true;
}

CONFMAN_DECL bool read_unsigned(std::string_view text, std::uint64_t highest, std::uint64_t& value,
                                std::string& why) {
  std::uint64_t number = 0;
  if (!read_whole(text, number, "a non-negative whole number: digits only, no spaces", why)) return false;
  if (number > highest) return why = "it is out of the range of its type", false;
  value = number;
  return true;
}

CONFMAN_DECL bool read_real(std::string_view text, double highest, double& value, std::string& why) {
  double number = 0;
  if (!read_whole(text, number, "a number, such as 0.25", why)) return false;
  if (!std::isfinite(number)) return why = "it is not a finite number, such as 0.25", false;
  if (std::abs(number) > highest) return why = "it is out of the range of its type", false;
  value = number;
  return true;
}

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

template <class Number, std::size_t Count>
[[nodiscard]] bool read_with_unit(std::string_view text, const unit (&units)[Count], std::int64_t numerator,
                                  std::int64_t denominator, Number& value, const char* expected,
                                  std::string& why) {
  Number number = 0;
  why = take_number(text, number, expected);
  if (!why.empty()) return false;
  while (!text.empty() && text.front() == ' ') text.remove_prefix(1);
  if (text.empty()) return why = std::string("the unit is missing: write ") + expected, false;
  for (const unit& u : units) {
    if (text != u.name) continue;
    std::int64_t up = 0, down = 0;
    if (!divide(u, numerator, denominator, up, down))
      return why = "it is out of the range of its type", false;
    const auto parts = static_cast<Number>(down);
    if (number % parts != 0)
      return why =
                 "it is more precise than the setting's type: round it to that type's unit, such as whole "
                 "seconds for std::chrono::seconds",
             false;
    if (!multiply(number / parts, up, number)) return why = "it is out of the range of its type", false;
    value = number;
    return true;
  }
  if (text.front() == '.') return why = "it has a fraction: write a whole number of a smaller unit", false;
  why = "there is no such unit: write one of";
  for (const unit& u : units) why += std::string(" ") + u.name;
  return false;
}

CONFMAN_DECL bool read_duration(std::string_view text, std::int64_t numerator, std::int64_t denominator,
                                std::int64_t& value, std::string& why) {
  return read_with_unit(text, units_of_time, numerator, denominator, value,
                        "a whole number and its unit, such as 250ms", why);
}

CONFMAN_DECL bool read_bytes(std::string_view text, std::uint64_t& value, std::string& why) {
  return read_with_unit(text, units_of_size, 1, 1, value, "a whole number and its unit, such as 64 MiB", why);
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

}  // namespace confman::detail
