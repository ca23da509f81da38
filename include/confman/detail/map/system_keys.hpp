// A system key has a tag in place of the leading '/'. The public calls neither see nor write such keys.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/api/core/format.hpp"
#include "confman/api/map/limits.hpp"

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

inline constexpr std::string_view key_tags = "CDHPRS";

// Numbers the tags from 0.
[[nodiscard]] constexpr std::size_t place_of(key_tag tag) noexcept {
  return key_tags.find(static_cast<char>(tag));
}
// Precondition: is_system_key(key).
[[nodiscard]] constexpr key_tag tag_of(std::string_view key) noexcept {
  return static_cast<key_tag>(key.front());
}
[[nodiscard]] constexpr bool is_version_tag(key_tag tag) noexcept {
  return tag == key_tag::history || tag == key_tag::last_good;
}

// A `history` or `last_good` key ends in a NUL and the revision of its value, in big-endian order.
inline constexpr std::size_t version_suffix_bytes = 9;
inline constexpr std::size_t max_system_key_bytes = max_key_bytes + version_suffix_bytes;

// The value of a `declared` key is one of these.
inline constexpr std::string_view declared_plain = "p";
inline constexpr std::string_view declared_secret = "s";

[[nodiscard]] constexpr bool is_system_key(std::string_view key) noexcept {
  return !key.empty() && key.front() >= 'A' && key.front() <= 'Z';
}

// Returns whether a map can hold this system key.
[[nodiscard]] constexpr bool is_valid_system_key(std::string_view key) noexcept {
  if (key.empty() || key_tags.find(key.front()) == std::string_view::npos) return false;
  const std::size_t nul = key.find('\0');
  if (!is_version_tag(tag_of(key))) return nul == std::string_view::npos && key.size() <= max_key_bytes;
  return nul <= max_key_bytes && key.size() == nul + version_suffix_bytes;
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
