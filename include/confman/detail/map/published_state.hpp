// One version of the whole map, immutable: what readers load as a single pointer.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/detail/map/forgotten_erases.hpp"
#include "confman/detail/map/record_index.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/trie_node.hpp"

namespace confman::detail {

// The system keys of one version. Versions share it until one of them changes.
struct system_version {
  trie_ref root{};
  std::uint64_t count = 0;
  std::array<std::uint64_t, key_tags.size()> hashes{};  // sums of content hashes, by place_of()
  forgotten_erases forgotten;

  // Counts a record that enters or leaves the trie.
  void enter(const record& r) noexcept { ++count, hashes[place_of(tag_of(r.key()))] += r.content_hash(); }
  void leave(const record& r) noexcept { --count, hashes[place_of(tag_of(r.key()))] -= r.content_hash(); }
  // Returns its part of the replica hash.
  [[nodiscard]] std::uint64_t hash() const noexcept {
    std::uint64_t sum = forgotten.hash();
    for (const std::uint64_t one : hashes) sum += one;
    return sum;
  }
};

// Root and revision must be one pointer: as two words a reader could pair a root with the revision of
// another.
struct published_state {
  trie_ref root;
  record_index index;                          // only guards may use it
  version at;                                  // the last entry applied; its index is the revision
  std::uint64_t count = 0;                     // keys
  std::uint64_t state_hash = 0;                // sum of the content hashes of all records
  std::uint64_t replica_hash = 0;              // the same with sessions, uploads and log time
  std::uint64_t bytes = 0;                     // memory of records and nodes, approximately
  std::uint64_t epoch = 0;                     // in which it was published: the edit id of its youngest nodes
  std::uint64_t generation = 0;                // of the tree: how often the whole state was replaced before
  mutable std::atomic<std::uint64_t> pins{0};  // snapshots that hold it
  std::shared_ptr<const system_version> system;  // null until the map has had a system key
  format_number format = oldest_format;          // the format that the cluster writes
  bool had_writes = false;

  [[nodiscard]] trie_ref system_root() const noexcept { return system ? system->root : trie_ref{}; }
  [[nodiscard]] std::uint64_t revision() const noexcept { return at.index.value(); }
};

}  // namespace confman::detail
