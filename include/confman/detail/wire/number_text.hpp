// std::from_chars and std::to_chars, with the same results in every standard library: a value that one member
// has written must mean the same to all others.
#pragma once

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <version>

#include "confman/detail/base/text.hpp"

namespace confman::detail {

// Removes `word`, which is in lower case, from the beginning of `text`, where it may be in any case.
[[nodiscard]] inline bool skip_word(std::string_view& text, std::string_view word) noexcept {
  if (!equal_in_any_case(text.substr(0, word.size()), word)) return false;
  text.remove_prefix(word.size());
  return true;
}

[[nodiscard]] inline std::string_view take_any_of(std::string_view& text, std::string_view set) noexcept {
  const std::string_view taken = text.substr(0, text.find_first_not_of(set));
  text.remove_prefix(taken.size());
  return taken;
}

// Takes an exponent such as "e-7", if the text begins with a whole one.
[[nodiscard]] inline std::int64_t take_exponent(std::string_view& text) noexcept {
  constexpr std::int64_t most = 1'000'000'000'000;  // no text has enough digits to make up for more
  std::string_view rest = text;
  if (!skip_word(rest, "e")) return 0;
  const bool negative = rest.starts_with('-');
  if (negative || rest.starts_with('+')) rest.remove_prefix(1);
  std::int64_t exponent = 0;
  for (const char digit : take_any_of(rest, "0123456789")) {
    exponent = std::min(most, exponent * 10 + (digit - '0'));
    text = rest;
  }
  return negative ? -exponent : exponent;
}

// Takes a number without a sign. The C library rounds it, and gets it without a decimal point, since that
// depends on the locale.
template <class Real>
[[nodiscard]] std::errc take_decimal(std::string_view& text, Real& value) {
  std::string digits(take_any_of(text, "0123456789"));
  const std::size_t whole = digits.size();
  if (text.starts_with('.')) text.remove_prefix(1), digits += take_any_of(text, "0123456789");
  if (digits.empty()) return std::errc::invalid_argument;
  const bool zero = digits.find_first_not_of('0') == std::string::npos;
  digits += 'e' + std::to_string(take_exponent(text) - static_cast<std::int64_t>(digits.size() - whole));
  if constexpr (std::is_same_v<Real, float>)
    value = std::strtof(digits.c_str(), nullptr);
  else if constexpr (std::is_same_v<Real, double>)
    value = std::strtod(digits.c_str(), nullptr);
  else
    value = std::strtold(digits.c_str(), nullptr);
  return std::isinf(value) || (value == 0 && !zero) ? std::errc::result_out_of_range : std::errc{};
}

// std::from_chars for floating point, which libc++ has only since version 20, and not for long double.
template <class Real>
[[nodiscard]] std::from_chars_result real_from_chars(const char* first, const char* last, Real& value) {
  std::string_view text(first, static_cast<std::size_t>(last - first));
  const bool negative = text.starts_with('-');
  if (negative) text.remove_prefix(1);
  Real read = 0;
  if (skip_word(text, "infinity") || skip_word(text, "inf")) {
    read = std::numeric_limits<Real>::infinity();
  } else if (skip_word(text, "nan")) {
    read = std::numeric_limits<Real>::quiet_NaN();
    const std::size_t end =
        text.find_first_not_of("0123456789_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", 1);
    if (text.starts_with('(') && end != std::string_view::npos && text[end] == ')')
      text.remove_prefix(end + 1);
  } else if (const std::errc error = take_decimal(text, read); error != std::errc{}) {
    return {error == std::errc::invalid_argument ? first : text.data(), error};
  }
  value = negative ? -read : read;
  return {text.data(), std::errc{}};
}

#if defined(__cpp_lib_to_chars)
inline constexpr bool library_reads_reals = true;
#else
inline constexpr bool library_reads_reals = false;
#endif

// As std::from_chars. A plain char has a sign in text, also where the type has none.
template <class Number>
[[nodiscard]] std::from_chars_result number_from_chars(const char* first, const char* last, Number& value) {
  if constexpr (std::is_same_v<Number, char>) {
    auto with_sign = static_cast<signed char>(value);
    const std::from_chars_result read = std::from_chars(first, last, with_sign);
    value = static_cast<char>(with_sign);
    return read;
  } else if constexpr (std::is_floating_point_v<Number> && !library_reads_reals) {
    return real_from_chars(first, last, value);
  } else {
    return std::from_chars(first, last, value);
  }
}

// As std::to_chars, and the inverse of number_from_chars().
template <class Number>
[[nodiscard]] std::to_chars_result number_to_chars(char* first, char* last, Number value) {
  if constexpr (std::is_same_v<Number, char>) {
    return std::to_chars(first, last, static_cast<signed char>(value));
  } else {
    std::to_chars_result written = std::to_chars(first, last, value);
    // libc++ and Visual C++ add the kind of a NaN, as in "-nan(ind)".
    if constexpr (std::is_floating_point_v<Number>)
      if (std::isnan(value) && written.ec == std::errc{}) written.ptr = std::find(first, written.ptr, '(');
    return written;
  }
}

}  // namespace confman::detail
