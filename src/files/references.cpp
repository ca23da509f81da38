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
  const std::size_t command = std::min({value.find("$("), value.find('`'), value.size()});
  std::string text = fmt::format("{:04x}", confman::detail::crc32c(value) & 0xffff);
  if (!expands) return text;
  for (const char c : value.substr(0, command))
    if (!is_letter(c) && !is_digit(c)) text += c;
  return text.append(value.substr(command));
}

bool may_expand(std::string_view value, std::string_view fingerprint, bool quoted) {
  if (!fingerprint.empty())
    return fingerprint != "none" && fingerprint == fingerprint_of(value, fingerprint.size() > 4);
  return value.find_first_of(quoted ? "`(\\" : "`(\\) \t\n;&|<>'\"") == std::string_view::npos;
}

}  // namespace confman::files::detail
