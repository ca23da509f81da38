// These functions map a key to its partition. The mapping is a stored format (docs/format/hosts.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace confman {

// Partitions are numbered from 0.
using partition_id = std::uint32_t;

namespace detail {

// Returns the text between the key's first '{' and the next '}', or nothing if that text is missing or empty.
// Keys with the same tag share a partition.
[[nodiscard]] constexpr std::optional<std::string_view> hash_tag(std::string_view key) noexcept {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return std::nullopt;
  const std::size_t close = key.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return std::nullopt;
  return key.substr(open + 1, close - open - 1);
}

// Hashes the key's tag, or the whole key if it has none. It applies FNV-1a and then the finaliser of
// SplitMix64, because FNV-1a alone gives similar hashes to keys that differ only in their last byte.
[[nodiscard]] constexpr std::uint64_t key_hash(std::string_view key) noexcept {
  std::uint64_t h = 0xCBF29CE484222325u;
  const std::string_view hashed = hash_tag(key).value_or(key);
  for (const char c : hashed) h = (h ^ static_cast<unsigned char>(c)) * 0x100000001B3u;
  h = (h ^ (h >> 30)) * 0xBF58476D1CE4E5B9u;
  h = (h ^ (h >> 27)) * 0x94D049BB133111EBu;
  return h ^ (h >> 31);
}

// Returns the partition of the keys that have this key_hash(). Precondition: count > 0.
[[nodiscard]] constexpr partition_id partition_of_hash(std::uint64_t hash, std::uint32_t count) noexcept {
  return static_cast<partition_id>((hash >> 32) * count >> 32);
}

// Returns the key's partition among `count` partitions. Precondition: count > 0.
[[nodiscard]] constexpr partition_id partition_of(std::string_view key, std::uint32_t count) noexcept {
  return partition_of_hash(key_hash(key), count);
}

}  // namespace detail

}  // namespace confman
