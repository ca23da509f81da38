// A hash table of the map's newest records, by which a reader finds most keys without walking the trie.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "confman/api/map/record.hpp"
#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/map/trie.hpp"
#include "confman/detail/platform/atomic_access.hpp"

namespace confman::detail {

// The trie alone says what the map holds. The index may lack any key, and the reader then asks the trie. So a
// full bucket simply takes no more keys, and keys that collide cost one look at that bucket.
//
// The writer changes the table in place while readers of older versions use it. Two rules make that safe:
//   1. The writer takes a record out of the index before it publishes a version without that record. So a
//      record that a reader finds is either part of the reader's version or younger, as its revision shows.
//   2. The writer frees a record that was in the index, and the table itself, only after the guards of that
//      time have ended. Snapshots have no guard, so they must not use the index.
//
// This class refers to the table; index_writer owns it.
class record_index {
 public:
  // One cache line. The fields are plain and accessed atomically, so that zeroed memory is an empty
  // table: the writer would stall if it had to construct a large one.
  struct alignas(64) bucket {
    static constexpr unsigned places = 7;
    std::uint64_t tags;  // for each place one byte of its key's hash; 0: the place is free
    const record* records[places];
  };
  // Where a key belongs.
  struct position {
    bucket* in;
    std::uint64_t tag;
  };

  record_index() = default;
  record_index(bucket* zeroed, std::uint32_t buckets) noexcept : table_(zeroed), buckets_(buckets) {}

  [[nodiscard]] static std::uint64_t hash_of(std::string_view key) noexcept { return hash_content(0, key); }
  [[nodiscard]] static std::size_t bucket_of(std::uint64_t hash, std::size_t buckets) noexcept {
    return static_cast<std::size_t>((hash >> 32) * buckets >> 32);
  }

  [[nodiscard]] const bucket* table() const noexcept { return table_; }
  [[nodiscard]] std::size_t buckets() const noexcept { return buckets_; }
  // Whether there is a table. Everything below needs one.
  [[nodiscard]] explicit operator bool() const noexcept { return table_ != nullptr; }

  [[nodiscard]] position position_of(std::string_view key) const noexcept {
    return position_of(hash_of(key));
  }
  [[nodiscard]] position position_of(std::uint64_t hash) const noexcept {
    return {table_ + bucket_of(hash, buckets_), std::max<std::uint64_t>(hash & 0xff, 1)};
  }

  // The record of `key` in the version `revision`, which a guard holds. nullptr: ask the trie.
  [[nodiscard]] const record* find(std::string_view key, std::uint64_t revision) const noexcept {
    return find(key, hash_of(key), revision);
  }
  [[nodiscard]] const record* find(std::string_view key, std::uint64_t hash,
                                   std::uint64_t revision) const noexcept {
    const auto [in, tag] = position_of(hash);
    for (std::uint64_t hits = places_with(*in, tag); hits != 0; hits &= hits - 1) {
      const record* const found = load_atomically<std::memory_order_acquire>(in->records[first_of(hits)]);
      if (found != nullptr && same_key(found->key(), key))
        return found->modify_revision() <= revision ? found : nullptr;
    }
    return nullptr;
  }

  // Writer: the key at `at` had the record `before` and now has `after`. Either may be nullptr.
  static void replace(position at, const record* before, const record* after) noexcept {
    for (std::uint64_t hits = places_with(*at.in, at.tag); hits != 0; hits &= hits - 1)
      if (const unsigned place = first_of(hits); at.in->records[place] == before)
        return store(at, place, after);
    if (const std::uint64_t unused = places_with(*at.in, 0); unused != 0) store(at, first_of(unused), after);
  }
  // Writer: adds a record of the current tree, unless it is there already.
  static void add(position at, const record* current) noexcept { replace(at, current, current); }

 private:
  // The highest bit of each byte of `tags` that equals `tag`.
  [[nodiscard]] static std::uint64_t places_with(const bucket& in, std::uint64_t tag) noexcept {
    constexpr std::uint64_t each_place = 0x0001010101010101u, low_bits = each_place * 0x7f;
    const std::uint64_t differs = load_atomically<std::memory_order_relaxed>(in.tags) ^ (tag * each_place);
    return ~(((differs & low_bits) + low_bits) | differs) & (each_place << 7);
  }
  [[nodiscard]] static unsigned first_of(std::uint64_t places) noexcept {
    return static_cast<unsigned>(std::countr_zero(places)) / 8;
  }

  // A reader may see one of the two stores without the other. That does no harm, since it compares the key.
  static void store(position at, unsigned place, const record* what) noexcept {
    const std::uint64_t others = at.in->tags & ~(std::uint64_t{0xff} << (8 * place));
    store_atomically<std::memory_order_release>(at.in->records[place], what);
    store_atomically<std::memory_order_relaxed>(at.in->tags, what ? others | at.tag << (8 * place) : others);
  }

  bucket* table_ = nullptr;
  std::uint32_t buckets_ = 0;
};

}  // namespace confman::detail
