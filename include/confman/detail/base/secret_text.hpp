// Messages never quote a text that may be a cluster's secret.
#pragma once

#include <string_view>

namespace confman::detail {

inline constexpr std::string_view secret_prefix = "confman1_";

// It also finds a secret that has been cut short, but not a name such as "confman1_data".
[[nodiscard]] inline bool contains_secret(std::string_view text) noexcept {
  constexpr std::size_t least_digits = 16;
  for (std::size_t at = 0; (at = text.find(secret_prefix, at)) != std::string_view::npos; ++at) {
    const std::string_view digits = text.substr(at + secret_prefix.size(), least_digits);
    if (digits.size() == least_digits && digits.find_first_not_of("0123456789abcdef") == digits.npos)
      return true;
  }
  return false;
}

}  // namespace confman::detail
