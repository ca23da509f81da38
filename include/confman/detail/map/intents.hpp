// The locks that transactions across partitions keep in a map, as keys, and which other keys they hold.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman::detail {

// A partitioned map keeps its own records under this prefix. No text in UTF-8 begins so, and such keys come
// after all others. When no transaction is under way or abandoned, there is no such key.
inline constexpr std::string_view reserved_prefix = "/\xff";

// Whether the key is one of those, which users of a partitioned map neither see nor write.
[[nodiscard]] constexpr bool is_reserved_key(std::string_view key) noexcept {
  return key.size() >= 2 && key[1] == reserved_prefix[1] && key[0] == reserved_prefix[0];
}

// The key that locks `key`, and the one that locks all keys below `directory`. The last three bytes of the
// longest keys don't fit, so such keys share a lock.
[[nodiscard]] CONFMAN_DECL std::string lock_key(std::string_view key);
[[nodiscard]] CONFMAN_DECL std::string prefix_lock_key(std::string_view directory);

// Whether there is any reserved key. Costs less than a lookup.
[[nodiscard]] CONFMAN_DECL bool has_reserved_keys(trie_ref root) noexcept;

// These give the revision that took the oldest of the locks in the way; 0: none is.
//
// In the way of `key`; of any key that begins with `prefix`.
[[nodiscard]] CONFMAN_DECL std::uint64_t oldest_lock(trie_ref root, std::string_view key);
[[nodiscard]] CONFMAN_DECL std::uint64_t oldest_lock_below(trie_ref root, std::string_view prefix);
// In the way of a transaction: of what any of its branches expects, changes or locks. None is in the way of
// one that begins by expecting something of a reserved key: that is how the holder of locks acts.
[[nodiscard]] CONFMAN_DECL std::uint64_t oldest_lock_of_items(trie_ref root, std::string_view items);

// Whether a guarded transaction may go beyond the bound of the state: its first item names a reserved key,
// and puts no value. Such a one resolves an intent, or takes locks for reads and erasures. If a full map
// refused them, it would stay full and locked. A large one is uploaded under the key below.
[[nodiscard]] CONFMAN_DECL bool needs_no_room(std::string_view items) noexcept;
inline constexpr std::string_view roomless_upload_key = "/\xffu";

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/intents.ipp"
#endif
