// The writer's side of the record_index: it chooses the table's size, fills it and frees old tables.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/map/record_index.hpp"

namespace confman::detail {

// When the map outgrows its table, the writer starts an empty one and fills it in small portions, so that no
// write waits for a rehash. Meanwhile readers find the missing keys in the trie. Thread safety: the writer's
// thread.
class index_writer {
 public:
  // A smaller map gets no table, because its trie is about as quick.
  static constexpr std::uint64_t fewest_keys = 32;

  explicit index_writer(std::uint64_t indexed_from = fewest_keys) noexcept : indexed_from_(indexed_from) {}

  [[nodiscard]] const record_index& current() const noexcept { return index_; }

  // Records that `key` had the record `before` and now has `after`. Either may be nullptr.
  void replace(std::string_view key, const record* before, const record* after) noexcept {
    if (index_) record_index::replace(index_.position_of(key), before, after);
  }

  // Returns whether the table's size suits this number of keys.
  [[nodiscard]] bool suits(std::uint64_t keys) const noexcept {
    if (!index_) return keys < indexed_from_;
    if (indexed_from_ == never) return false;
    const std::uint64_t ideal = buckets_for(keys);
    return ideal * 3 >= index_.buckets() && ideal * 2 <= index_.buckets() * 3;
  }
  // From now on no table suits, and restart() starts none.
  void disable() noexcept { indexed_from_ = never; }
  // Starts an empty table for the version that the writer is about to publish in `epoch`. Throws
  // std::bad_alloc.
  CONFMAN_DECL void restart(std::uint64_t keys, std::uint64_t epoch);

  // Continues filling the table from the writer's trie. Returns how many records it visited, at most `most`.
  // Throws std::bad_alloc.
  CONFMAN_DECL std::size_t fill(trie_ref root, std::size_t most);

  // Frees the tables that were replaced up to `safe_epoch`. Large ones go to discarded() instead.
  CONFMAN_DECL void collect(std::uint64_t safe_epoch);
  // Returns the tables that are slow to free. Any thread may destroy them.
  [[nodiscard]] std::vector<std::shared_ptr<const void>>& discarded() noexcept { return discarded_; }
  [[nodiscard]] const std::vector<std::shared_ptr<const void>>& discarded() const noexcept {
    return discarded_;
  }

 private:
  static constexpr std::uint64_t never = ~std::uint64_t{0};

  // Returns the size of a new table. A large one takes 11 bytes per key and has room for 90 % of the keys;
  // when the map has outgrown it, 7 bytes and 73 %. A table of up to 16 KiB gets twice the room, so that it
  // holds nearly all keys: the many small tries of a partitioned map are rarely in the processor's cache.
  [[nodiscard]] static std::uint64_t buckets_for(std::uint64_t keys) noexcept {
    return std::max(keys / 6, std::clamp<std::uint64_t>(keys / 3, 1, 256));
  }

  struct old_table {
    std::shared_ptr<const void> memory;
    std::size_t bytes;
    std::uint64_t epoch;  // the epoch of the first version that does not use the table
  };

  std::uint64_t indexed_from_;  // the number of keys from which the map has a table
  record_index index_;
  std::shared_ptr<const void> memory_;
  bool filling_ = false;
  std::string filled_through_;  // the last key that fill() has visited
  std::vector<old_table> old_;  // oldest first
  std::vector<std::shared_ptr<const void>> discarded_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/index_writer.ipp"
#endif
