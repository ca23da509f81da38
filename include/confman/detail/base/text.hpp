// These functions trim and compare ASCII text. They do not depend on the locale.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace confman::detail {

// Removes `blanks` from both ends. Even an empty result points into `text`.
[[nodiscard]] constexpr std::string_view stripped(std::string_view text, std::string_view blanks) noexcept {
  const std::size_t first = text.find_first_not_of(blanks);
  if (first == std::string_view::npos) return text.substr(text.size());
  return text.substr(first, text.find_last_not_of(blanks) + 1 - first);
}

[[nodiscard]] constexpr std::string_view trimmed(std::string_view text) noexcept {
  return stripped(text, " \t");
}

[[nodiscard]] constexpr std::string_view strip_spaces(std::string_view text) noexcept {
  return stripped(text, " \t\r\n\v\f");
}

[[nodiscard]] constexpr char in_lower_case(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
}

[[nodiscard]] inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = in_lower_case(c);
  return lower;
}

// Compares two texts, and ignores the case of ASCII letters.
[[nodiscard]] constexpr bool equal_in_any_case(std::string_view one, std::string_view other) noexcept {
  if (one.size() != other.size()) return false;
  for (std::size_t i = 0; i < one.size(); ++i)
    if (in_lower_case(one[i]) != in_lower_case(other[i])) return false;
  return true;
}

// Returns whether `text` is one of the space-separated `words`, in any letter case.
[[nodiscard]] constexpr bool is_one_of_words(std::string_view text, std::string_view words) noexcept {
  for (;;) {
    const std::size_t end = words.find(' ');
    if (equal_in_any_case(text, words.substr(0, end))) return true;
    if (end == std::string_view::npos) return false;
    words.remove_prefix(end + 1);
  }
}

}  // namespace confman::detail
