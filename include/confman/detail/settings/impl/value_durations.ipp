// These functions read durations in the syntax of Go, of ISO 8601, and of a clock.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/settings/exact_number.hpp"
#include "confman/detail/settings/impl/value_numbers.ipp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail {

// A duration_reader adds up the terms of a duration without its sign.
class duration_reader {
 public:
  duration_reader(std::string_view text, std::string& why) : text_(text), why_(why) {}

  [[nodiscard]] bool read() {
    if (skip_word(text_, "p")) return read_iso();
    return text_.find(':') != std::string_view::npos ? read_clock() : read_terms();
  }
  [[nodiscard]] const exact_number& nanoseconds() const noexcept { return sum_; }

  static constexpr const char* too_precise =
      "it is more precise than the setting's type: round it to that type's unit, such as whole seconds for "
      "std::chrono::seconds";

 private:
  static constexpr std::uint64_t second = 1'000'000'000, minute = 60 * second, hour = 60 * minute,
                                 day = 24 * hour, week = 7 * day;
  static constexpr std::uint64_t calendar = 0;  // Months and years have no fixed length.
  static constexpr std::size_t max_terms = 16;
  static constexpr std::int64_t max_exponent = 200;
  static constexpr std::string_view expected = "a duration, such as 250ms, 1h30m or PT90S";

  [[nodiscard]] bool refuse(std::string_view reason) { return refuse_value(why_, reason); }
  [[nodiscard]] bool refuse_syntax() { return refuse("it is not " + std::string(expected)); }

  [[nodiscard]] bool add(exact_number count, std::uint64_t unit) {
    if (unit == calendar && !count.is_zero())
      return refuse(
          "months and years are ambiguous, because their length varies: write days, such as 30d or "
          "365d, or PT5M or 5m for minutes");
    if (++terms_ > max_terms) return refuse("it has more than 16 terms: add them up");
    if (count.exponent() > max_exponent) return refuse(value_out_of_range);
    if (count.exponent() < -max_exponent) return refuse(too_precise);
    count.scale(unit);
    sum_.add(std::move(count));
    return true;
  }

  // Finds a unit in any letter case. A name of three or more letters may also be a plural.
  [[nodiscard]] static bool find_unit(std::string_view name, std::uint64_t& unit) noexcept {
    constexpr std::pair<std::string_view, std::uint64_t> units[] = {
        {"ns nsec nano nanosecond", 1},
        {"us \xC2\xB5s \xCE\xBCs usec micro microsecond", 1000},  // Go accepts both the micro sign and mu.
        {"ms msec milli millisecond", 1'000'000},
        {"s sec second", second},
        {"m min minute", minute},
        {"h hr hrs hour", hour},
        {"d day", day},
        {"w wk wks week", week},
        {"mo mon month y yr yrs year", calendar}};
    const bool plural = name.size() > 3 && (name.back() == 's' || name.back() == 'S');
    for (const auto& [names, size] : units) {
      if (!is_one_of_words(name, names) &&
          !(plural && is_one_of_words(name.substr(0, name.size() - 1), names)))
        continue;
      unit = size;
      return true;
    }
    return false;
  }

  // Reads 1.5s, 1h30m or "2 hours 5 minutes".
  [[nodiscard]] bool read_terms() {
    std::uint64_t unit = 0;
    do {
      written_number count;
      if (!take_written_number(text_, count, expected, why_)) return false;
      (void)take_any_of(text_, " \t");
      const std::string_view name = text_.substr(0, text_.find_first_of("0123456789. \t"));
      text_.remove_prefix(name.size());
      (void)take_any_of(text_, " \t");
      if (name.empty() && !text_.empty()) return refuse_syntax();
      if (name.empty() && terms_ == 0 && count.value.is_zero()) return true;
      if (name.empty())
        return refuse(
            "the unit is missing, so the number is ambiguous: add ms, s, m or h, such as 250ms or 30s");
      if (name == "M" && unit != hour)
        return refuse("M is ambiguous: write m for minutes, or days such as 30d for months");
      if (!find_unit(name, unit)) return refuse("there is no such unit: write one of w d h m s ms us ns");
      if (count.has_lone_comma) return refuse(ambiguous_comma);
      if (!add(std::move(count.value), unit)) return false;
    } while (!text_.empty());
    return true;
  }

  // Takes digits with an optional fraction, which follows one of `points`.
  [[nodiscard]] bool take_plain_number(std::string_view points, exact_number& count) {
    std::string digits(take_any_of(text_, decimal_digits));
    const std::size_t whole = digits.size();
    if (whole != 0 && text_.find_first_of(points) == 0) {
      text_.remove_prefix(1);
      digits += take_any_of(text_, decimal_digits);
    }
    count = exact_number(digits, -static_cast<std::int64_t>(digits.size() - whole));
    return whole != 0 && count.significant_digits() <= max_significant_digits;
  }

  // Reads the terms of one part of an ISO 8601 duration. Each may be omitted, but their order is fixed.
  [[nodiscard]] bool read_iso_part(std::initializer_list<std::pair<std::string_view, std::uint64_t>> units) {
    for (const auto& [letter, unit] : units) {
      const std::string_view before = text_;
      exact_number count;
      if (!take_plain_number(".,", count) || !skip_word(text_, letter))
        text_ = before;
      else if (!add(std::move(count), unit))
        return false;
    }
    return true;
  }

  // Reads what follows the P of P1DT12H.
  [[nodiscard]] bool read_iso() {
    if (!read_iso_part({{"y", calendar}, {"m", calendar}, {"w", week}, {"d", day}})) return false;
    const std::size_t before_time = skip_word(text_, "t") ? terms_ : max_terms;
    if (before_time != max_terms && !read_iso_part({{"h", hour}, {"m", minute}, {"s", second}})) return false;
    return (text_.empty() && terms_ != 0 && terms_ != before_time) || refuse_syntax();
  }

  // Reads 01:30:00, with an optional fraction of a second.
  [[nodiscard]] bool read_clock() {
    for (const std::uint64_t unit : {hour, minute, second}) {
      if (unit == second && text_.empty())
        return refuse("it is ambiguous, because 1:30 may mean 1h30m or 1m30s: write the units");
      if (unit != hour) {
        const bool below_sixty = text_.size() >= 3 && text_[0] == ':' && text_[1] <= '5' &&
                                 starts_with_digit(text_.substr(2)) && !starts_with_digit(text_.substr(3));
        if (!below_sixty) return refuse_syntax();
        text_.remove_prefix(1);
      }
      exact_number count;
      if (!take_plain_number(unit == second ? "." : "", count)) return refuse_syntax();
      if (!add(std::move(count), unit)) return false;
    }
    return text_.empty() || refuse_syntax();
  }

  std::string_view text_;
  std::string& why_;
  exact_number sum_;
  std::size_t terms_ = 0;
};

CONFMAN_DECL bool read_duration(std::string_view text, std::int64_t numerator, std::int64_t denominator,
                                std::int64_t& value, std::string& why, bool rounds) {
  text = bare_value(text);
  const bool negative = take_minus(text);
  duration_reader reader(text, why);
  if (!reader.read()) return false;
  exact_number ticks = reader.nanoseconds();
  ticks.scale(static_cast<std::uint64_t>(denominator), -9);
  if (rounds) {
    exact_number half("5", -1);
    half.scale(static_cast<std::uint64_t>(numerator));
    ticks.add(std::move(half));
  }
  std::uint64_t count = 0;
  const exact_number::fit fit = ticks.divide(static_cast<std::uint64_t>(numerator), count);
  if (fit == exact_number::fit::has_fraction && !rounds)
    return refuse_value(why, duration_reader::too_precise);
  if (fit == exact_number::fit::too_large || !apply_sign(negative, count, value))
    return refuse_value(why, value_out_of_range);
  return true;
}

}  // namespace confman::detail
