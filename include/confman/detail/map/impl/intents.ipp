#pragma once

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail {

namespace intent_locks {

inline constexpr std::string_view of_keys = "/\xffk";
inline constexpr std::string_view of_directories = "/\xffp";

// As much of a key as fits into the key of its lock.
[[nodiscard]] inline std::string_view cut(std::string_view key) noexcept {
  return key.substr(0, max_key_bytes - of_keys.size());
}

[[nodiscard]] inline std::uint64_t older(std::uint64_t a, std::uint64_t b) noexcept {
  return a == 0 || (b != 0 && b < a) ? b : a;
}

// Of the locks of directories above `key`, and with `below` also of those below it.
[[nodiscard]] inline std::uint64_t oldest_of_prefixes(trie_ref root, std::string_view key, bool below) {
  std::uint64_t oldest = 0;
  scan(root, of_directories, {}, [&](const record& lock) {
    const std::string_view directory = lock.key().substr(of_directories.size());
    if (key.starts_with(directory) || (below && directory.starts_with(cut(key))))
      oldest = older(oldest, lock.modify_revision());
    return true;
  });
  return oldest;
}

}  // namespace intent_locks

CONFMAN_DECL std::string lock_key(std::string_view key) {
  return std::string(intent_locks::of_keys).append(intent_locks::cut(key));
}

CONFMAN_DECL std::string prefix_lock_key(std::string_view directory) {
  return std::string(intent_locks::of_directories).append(intent_locks::cut(directory));
}

CONFMAN_DECL bool has_reserved_keys(trie_ref root) noexcept {
  if (!root) return false;
  // Keys differ in their second byte at the earliest. Unless the root branches there, all share that byte.
  if (!root.is_record() && root.depth() == 1) return bool(child_towards(root, reserved_prefix));
  while (!root.is_record()) root = root.as_node()->child(0);
  return is_reserved_key(root.as_record()->key());
}

CONFMAN_DECL std::uint64_t oldest_lock(trie_ref root, std::string_view key) {
  // Every plain write comes here. A lock has its intent beside it, and their keys differ in the third byte.
  if (!root || root.is_record() || root.depth() > reserved_prefix.size()) return 0;

  if (!has_reserved_keys(root)) return 0;
  const record* const own = find_record(root, lock_key(key));
  return intent_locks::older(own ? own->modify_revision() : 0,
                             intent_locks::oldest_of_prefixes(root, key, false));
}

CONFMAN_DECL std::uint64_t oldest_lock_below(trie_ref root, std::string_view prefix) {
  std::uint64_t oldest = intent_locks::oldest_of_prefixes(root, prefix, true);
  scan(root, lock_key(prefix), {}, [&](const record& lock) {
    oldest = intent_locks::older(oldest, lock.modify_revision());
    return true;
  });
  return oldest;
}

CONFMAN_DECL std::uint64_t oldest_lock_of_items(trie_ref root, std::string_view items) {
  if (!has_reserved_keys(root)) return 0;
  std::uint64_t oldest = 0;
  bool first = true;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.describes() || item.kind == item_kind::otherwise) continue;
    std::string_view key = item.key;
    const bool directory =
        item.kind == item_kind::erase_below || key.starts_with(intent_locks::of_directories);
    if (is_reserved_key(key) && first && item.expects()) return 0;
    first = false;
    if (is_reserved_key(key)) {
      if (!directory && !key.starts_with(intent_locks::of_keys)) continue;
      key.remove_prefix(intent_locks::of_keys.size());
    }
    oldest = intent_locks::older(oldest, directory ? oldest_lock_below(root, key) : oldest_lock(root, key));
  }
  return oldest;
}

CONFMAN_DECL bool needs_no_room(std::string_view items) noexcept {
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);)
    if (!item.describes()) return is_reserved_key(item.key) && (item.expects() || item.value.empty());
  return false;
}

}  // namespace confman::detail
