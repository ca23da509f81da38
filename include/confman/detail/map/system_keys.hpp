// A system key has a tag in place of the leading '/'. The public calls neither see nor write such keys.
#pragma once

#include <string>
#include <string_view>

#include "confman/api/core/format.hpp"

namespace confman::detail {

// The cluster must write this format before it can store a system key.
inline constexpr format_number system_keys_format = 3;

// docs/format/system_keys.md specifies the keys and their values.
enum class key_tag : char {
  catalog = 'C',
  declared = 'D',
  history = 'H',
  last_good = 'P',
  rollout = 'R',
  candidate = 'S',
};

// The value of a `declared` key is one of these.
inline constexpr std::string_view declared_plain = "p";
inline constexpr std::string_view declared_secret = "s";

[[nodiscard]] constexpr bool is_system_key(std::string_view key) noexcept {
  return !key.empty() && key.front() >= 'A' && key.front() <= 'Z';
}

// Returns the system key, or prefix of system keys, that belongs to `plain`, which begins with '/'.
[[nodiscard]] inline std::string system_key(key_tag tag, std::string_view plain) {
  std::string key(1, static_cast<char>(tag));
  return key.append(plain.substr(1));
}

// Returns the plain key to which a `declared`, `history`, `last_good` or `candidate` key belongs.
[[nodiscard]] inline std::string plain_key(std::string_view system) {
  std::string key(system.substr(0, system.find('\0')));
  key.front() = '/';
  return key;
}

}  // namespace confman::detail
