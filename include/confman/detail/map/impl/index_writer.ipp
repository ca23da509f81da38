#pragma once

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <utility>

#include "confman/detail/map/index_writer.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

CONFMAN_DECL void index_writer::restart(std::uint64_t keys, std::uint64_t epoch) {
  using bucket = record_index::bucket;
  if (index_) old_.push_back({memory_, index_.buckets() * sizeof(bucket), epoch});
  index_ = {};
  memory_.reset();
  filling_ = false;
  if (keys < indexed_from_ || buckets_for(keys) > std::numeric_limits<std::uint32_t>::max()) return;
  const auto buckets = static_cast<std::size_t>(buckets_for(keys));
  std::size_t bytes = (buckets + 1) * sizeof(bucket);  // one more leaves room to align the table
  // calloc lets the kernel zero a large table page by page, as the writer first touches each.
  void* memory = std::calloc(bytes, 1);
  if (memory == nullptr) return;  // the map works without a table
  memory_.reset(memory, [](void* table) { std::free(table); });
  void* const aligned = std::align(alignof(bucket), buckets * sizeof(bucket), memory, bytes);
  index_ = {static_cast<bucket*>(aligned), static_cast<std::uint32_t>(buckets)};
  filled_through_.clear();
  filling_ = true;
}

// Works in groups, so that the processor waits for the records, and then the buckets, of a group at once.
CONFMAN_DECL std::size_t index_writer::fill(trie_ref root, std::size_t most) {
  if (!filling_) return 0;
  constexpr std::size_t together = 16;
  trie_cursor cursor(root);
  const record* next = cursor.seek(filled_through_, true);
  std::size_t visited = 0;
  while (next != nullptr && visited < most) {
    const record* group[together] = {};
    record_index::position positions[together] = {};
    std::size_t count = 0;
    for (; next != nullptr && count < together && visited < most; next = cursor.next(), ++visited) {
      prefetch(next);
      prefetch(reinterpret_cast<const char*>(next) + 64);
      group[count++] = next;
    }
    for (std::size_t i = 0; i < count; ++i) {
      positions[i] = index_.position_of(group[i]->key());
      prefetch(positions[i].in);
    }
    for (std::size_t i = 0; i < count; ++i) record_index::add(positions[i], group[i]);
    filled_through_ = group[count - 1]->key();
  }
  filling_ = next != nullptr;
  return visited;
}

CONFMAN_DECL void index_writer::collect(std::uint64_t safe_epoch) {
  while (!old_.empty() && old_.front().epoch <= safe_epoch) {
    if (old_.front().bytes >= record_cache::large_from) discarded_.push_back(std::move(old_.front().memory));
    old_.erase(old_.begin());
  }
}

}  // namespace confman::detail
