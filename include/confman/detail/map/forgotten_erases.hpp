// Bounds the revisions of the erases that the durable history does not have.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "confman/detail/map/content_hash.hpp"

namespace confman::detail {

// A key without a kept version may have been absent, or erased without a trace. This replicated table of
// fixed size tells the two apart: a forgotten erase raises one slot for each of the first three levels of its
// path, so the smallest of a path's slots is an upper bound. Erases in other directories rarely affect it.
class forgotten_erases {
 public:
  static constexpr std::size_t levels = 3;
  static constexpr std::size_t slots_per_level = 40;
  static constexpr std::size_t size = 1 + levels * slots_per_level;

  // Records that the history begins at `revision`.
  void begin_at(std::uint64_t revision) noexcept { raise(0, revision); }
  void add(std::string_view key, std::uint64_t revision) noexcept {
    for_each_slot(key, [&](std::size_t slot) { raise(slot, revision); });
  }
  // The history has every later erase of the key `what`, or of the keys below it if it ends in '/'.
  [[nodiscard]] std::uint64_t newest(std::string_view what) const noexcept {
    if (what == "/") return *std::max_element(slots_.begin(), slots_.end());
    std::uint64_t bound = ~std::uint64_t{0};
    for_each_slot(what, [&](std::size_t slot) { bound = std::min(bound, slots_[slot]); });
    return std::max(bound, slots_[0]);
  }

  void raise(std::size_t slot, std::uint64_t revision) noexcept {
    if (revision <= slots_[slot]) return;
    hash_ += (revision - slots_[slot]) * (hash_numbers(12, slot) | 1);
    slots_[slot] = revision;
  }
  [[nodiscard]] const std::array<std::uint64_t, size>& slots() const noexcept { return slots_; }
  [[nodiscard]] std::uint64_t hash() const noexcept { return hash_; }

 private:
  template <class Visitor>
  static void for_each_slot(std::string_view path, Visitor visit) noexcept {
    std::size_t end = 0;
    for (std::size_t level = 0; level < levels && (level == 0 || end + 1 < path.size()); ++level) {
      end = std::min(path.find('/', end + 1), path.size());
      const std::uint64_t place = hash_content(0, path.substr(0, end)) % slots_per_level;
      visit(1 + level * slots_per_level + static_cast<std::size_t>(place));
    }
  }

  std::array<std::uint64_t, size> slots_{};
  std::uint64_t hash_ = 0;
};

}  // namespace confman::detail
