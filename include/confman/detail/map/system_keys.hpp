// A system key has a tag in place of the leading '/'. The public calls neither see nor write such keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "confman/api/core/format.hpp"
#include "confman/api/map/limits.hpp"

namespace confman::detail {

// The cluster must write this format before it can store a system key.
inline constexpr format_number system_keys_format = 3;
// Every leader of this format stops a rollout at a pause. A transaction needs it if it first expects the key.
inline constexpr format_number pause_format = 4;
inline constexpr std::string_view pause_format_key = "R4";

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

// A numbered key ends in a NUL and a big-endian number: the revision of a kept version, or the id of a trial.
inline constexpr std::size_t key_number_bytes = 9;
// The trie cannot hold a key together with its numbered form, so a trial's key has this byte before the NUL.
inline constexpr char trial_mark = '\x01';
inline constexpr std::size_t max_system_key_bytes = max_key_bytes + 1 + key_number_bytes;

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
  const std::string_view name = key.substr(0, nul);
  const bool is_trial = tag_of(key) == key_tag::candidate && name.back() == trial_mark;
  if (name.size() > max_key_bytes + (is_trial ? 1 : 0)) return false;
  return key.size() == name.size() + (is_trial || is_version_tag(tag_of(key)) ? key_number_bytes : 0);
}

// Returns the system key, or prefix of system keys, that belongs to `plain`, which begins with '/'.
[[nodiscard]] inline std::string system_key(key_tag tag, std::string_view plain) {
  std::string key(1, static_cast<char>(tag));
  return key.append(plain.substr(1));
}

[[nodiscard]] inline std::string numbered_key(std::string key, std::uint64_t number) {
  key += '\0';
  for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(number >> shift & 0xff);
  return key;
}
// Precondition: the key is numbered.
[[nodiscard]] constexpr std::uint64_t number_of_key(std::string_view key) noexcept {
  std::uint64_t number = 0;
  for (const char byte : key.substr(key.size() - sizeof number))
    number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

// Several trials of one key may run at once, so each has a `candidate` key of its own.
[[nodiscard]] inline std::string trial_key(std::string_view plain, std::uint64_t id) {
  return numbered_key(system_key(key_tag::candidate, plain) + trial_mark, id);
}

// Returns the plain key to which a `declared`, `history`, `last_good` or `candidate` key belongs.
[[nodiscard]] inline std::string plain_key(std::string_view system) {
  std::string key(system.substr(0, system.find('\0')));
  if (tag_of(system) == key_tag::candidate && key.size() < system.size()) key.pop_back();
  key.front() = '/';
  return key;
}

}  // namespace confman::detail
