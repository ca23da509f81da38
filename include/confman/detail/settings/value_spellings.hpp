// These functions read the spellings of values that docs/reference/values.md lists.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/base/text.hpp"

namespace confman::detail {

// Removes the surrounding white space, and one pair of quotes, which `docker run --env-file` leaves in place.
[[nodiscard]] constexpr std::string_view bare_value(std::string_view text) noexcept {
  text = strip_spaces(text);
  const bool in_quotes =
      text.size() >= 2 && (text[0] == '"' || text[0] == '\'') && text.find(text[0], 1) == text.size() - 1;
  return in_quotes ? strip_spaces(text.substr(1, text.size() - 2)) : text;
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
// Parses a duration that is a whole number of ticks of `numerator` / `denominator` seconds. With `rounds`,
// any other duration becomes the nearest tick.
[[nodiscard]] CONFMAN_DECL bool read_duration(std::string_view text, std::int64_t numerator,
                                              std::int64_t denominator, std::int64_t& value, std::string& why,
                                              bool rounds = false);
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
