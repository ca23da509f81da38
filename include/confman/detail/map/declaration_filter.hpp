// Rules out most undeclared keys by their first bytes, so that their writes need no descent of the trie.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

namespace confman::detail {

// It knows which bytes occur at each position that all declared keys have. A positive answer may be false,
// so an erased declaration need not be removed, and replicas need not have the same filter.
class declaration_filter {
 public:
  // The first byte of `declared` is ignored, so it may be a system key.
  void add(std::string_view declared) noexcept {
    shortest_ = std::min(shortest_, declared.size());
    for (std::size_t i = 1; i < std::min(declared.size(), max_positions); ++i)
      positions_[static_cast<unsigned char>(declared[i])] |= std::uint32_t{1} << i;
  }
  // Returns false only if no added key is `key` or a key above it.
  [[nodiscard]] bool may_cover(std::string_view key) const noexcept {
    if (key.size() < shortest_) return false;
    for (std::size_t i = 1; i < std::min(shortest_, max_positions); ++i)
      if ((positions_[static_cast<unsigned char>(key[i])] >> i & 1) == 0) return false;
    return true;
  }

 private:
  static constexpr std::size_t max_positions = 32;

  std::size_t shortest_ = std::numeric_limits<std::size_t>::max();
  std::array<std::uint32_t, 256> positions_{};  // For each byte, it has one bit per position.
};

}  // namespace confman::detail
