#include "references.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/wire/crc32c.hpp"
#include "text.hpp"

namespace confman::files::detail {

// The checksum is too short to confirm a guessed password, and can be forged. The punctuation and the
// commands keep a forged value from running anything new.
std::string fingerprint_of(std::string_view value, bool expands) {
  if (value.find_first_of("$`~\\") == std::string_view::npos) return "none";
  std::string text = fmt::format("{:04x}", confman::detail::crc32c(value) & 0xffff);
  const std::size_t first_command = std::min(value.find("$("), value.find('`'));
  const std::size_t commands_end = value.find_last_of(")`") + 1;
  for (std::size_t i = 0; expands && i < value.size(); ++i)
    if ((i >= first_command && i < commands_end) || !(is_letter(value[i]) || is_digit(value[i])))
      text += value[i];
  return text;
}

bool may_expand(std::string_view value, std::string_view fingerprint, bool quoted) {
  if (!fingerprint.empty())
    return fingerprint != "none" &&
           fingerprint == fingerprint_of(value, fingerprint.size() > checksum_digits);
  if (value.find_first_of(quoted ? "`" : "`(\\) \t\n;&|<>'\"") != std::string_view::npos) return false;
  // bash also runs commands for forms such as $[A], ${A@P} and ${A:B}.
  for (std::size_t at = 0; (at = value.find('$', at)) != std::string_view::npos;) {
    std::string_view rest = value.substr(++at);
    if (rest.starts_with('(') || rest.starts_with('[')) return false;
    if (!rest.starts_with('{')) continue;
    do rest.remove_prefix(1);
    while (!rest.empty() && (is_letter(rest[0]) || is_digit(rest[0]) || rest[0] == '_'));
    if (!rest.starts_with('}') && !rest.starts_with('-') && !rest.starts_with(":-")) return false;
  }
  return true;
}

}  // namespace confman::files::detail
