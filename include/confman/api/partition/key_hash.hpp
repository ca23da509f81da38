// Which partition a key belongs to. This is a format: docs/format/hosts.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace confman {

// A logical partition, from 0 on.
using partition_id = std::uint32_t;

namespace detail {

// The text between the key's first '{' and the next '}'; nothing if there are no such braces, or nothing
// is between them. Keys of one tag are in one partition.
[[nodiscard]] constexpr std::optional<std::string_view> key_tag(std::string_view key) noexcept {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return std::nullopt;
  const std::size_t close = key.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return std::nullopt;
  return key.substr(open + 1, close - open - 1);
}

// Of the key's tag, or of all of it without one. FNV-1a, and then the finaliser of SplitMix64, since keys
// that differ in their last byte alone would get hashes that are too much alike.
[[nodiscard]] constexpr std::uint64_t key_hash(std::string_view key) noexcept {
  std::uint64_t h = 0xCBF29CE484222325u;
  const std::string_view hashed = key_tag(key).value_or(key);
  for (const char c : hashed) h = (h ^ static_cast<unsigned char>(c)) * 0x100000001B3u;
  h = (h ^ (h >> 30)) * 0xBF58476D1CE4E5B9u;
  h = (h ^ (h >> 27)) * 0x94D049BB133111EBu;
  return h ^ (h >> 31);
}

// The key's partition among `count`. Precondition: count > 0.
[[nodiscard]] constexpr partition_id partition_of(std::string_view key, std::uint32_t count) noexcept {
  return static_cast<partition_id>((key_hash(key) >> 32) * count >> 32);
}

}  // namespace detail

}  // namespace confman
