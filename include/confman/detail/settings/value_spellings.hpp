// These functions read the spellings of values that docs/reference/values.md lists.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "confman/config.hpp"

namespace confman::detail {

[[nodiscard]] constexpr std::string_view strip_spaces(std::string_view text) noexcept {
  constexpr std::string_view spaces = " \t\r\n\v\f";
  const std::size_t first = text.find_first_not_of(spaces);
  if (first == std::string_view::npos) return text.substr(text.size());
  return text.substr(first, text.find_last_not_of(spaces) + 1 - first);
}

// Removes the surrounding white space, and one pair of quotes, which `docker run --env-file` leaves in place.
[[nodiscard]] constexpr std::string_view bare_value(std::string_view text) noexcept {
  text = strip_spaces(text);
  const bool in_quotes =
      text.size() >= 2 && (text[0] == '"' || text[0] == '\'') && text.find(text[0], 1) == text.size() - 1;
  return in_quotes ? strip_spaces(text.substr(1, text.size() - 2)) : text;
}

[[nodiscard]] constexpr char in_lower_case(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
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

// On failure, each read function returns false, puts the reason in `why`, and leaves `value` unchanged. The
// reason never quotes the text, because it appears in events.
[[nodiscard]] CONFMAN_DECL bool read_bool(std::string_view text, bool& value, std::string& why);
[[nodiscard]] CONFMAN_DECL bool read_signed(std::string_view text, std::int64_t lowest, std::int64_t highest,
                                            std::int64_t& value, std::string& why);
[[nodiscard]] CONFMAN_DECL bool read_unsigned(std::string_view text, std::uint64_t highest,
                                              std::uint64_t& value, std::string& why);
[[nodiscard]] CONFMAN_DECL bool read_real(std::string_view text, double highest, double& value,
                                          std::string& why);
// Parses a duration that is a whole number of ticks of `numerator` / `denominator` seconds.
[[nodiscard]] CONFMAN_DECL bool read_duration(std::string_view text, std::int64_t numerator,
                                              std::int64_t denominator, std::int64_t& value,
                                              std::string& why);
[[nodiscard]] CONFMAN_DECL bool read_bytes(std::string_view text, std::uint64_t& value, std::string& why);

// A visitor_ref refers to a function that returns whether its arguments are valid. It replaces std::function,
// because <functional> is slow to compile.
template <class... Arguments>
class visitor_ref {
 public:
  template <class F>
  explicit visitor_ref(const F& f) noexcept
      : f_(&f), call_([](const void* own, Arguments... all) -> bool {
          return (*static_cast<const F*>(own))(all...);
        }) {}
  bool operator()(Arguments... all) const { return call_(f_, all...); }

 private:
  const void* f_;
  bool (*call_)(const void*, Arguments...);
};

using element_visitor = visitor_ref<std::string_view>;

// Visits the elements of a list that is not a JSON array, such as `a, b` or `['a', 'b']`. If `visit` returns
// false, it must have put the reason in `why`.
[[nodiscard]] CONFMAN_DECL bool split_list(std::string_view text, bool of_numbers,
                                           const element_visitor& visit, std::string& why);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/value_spellings.ipp"
#endif
