// These functions compute the diff of two map versions by walking both tries and skipping shared subtrees.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/trie_node.hpp"

namespace confman {

// A difference describes a key that differs between two versions. Threads and lifetime: the rules of
// map_entry apply.
struct difference {
  map_entry before;  // It holds the earlier record, and is empty if the key did not exist.
  map_entry after;   // It holds the later record, and is empty if the key was erased.
  // This entry holds the metadata of an erase, and has no key or value. Only config_map::diff() sets it.
  map_entry erasure{};

  // Returns the key. The view is valid as long as the entries.
  [[nodiscard]] std::string_view key() const noexcept { return before ? before.key() : after.key(); }
  // Returns who made the last change, as given to transaction::note(), or "" if that is unknown.
  [[nodiscard]] std::string_view actor() const noexcept {
    return made() ? made().actor() : std::string_view();
  }
  // Returns why the last change was made, as given to transaction::note(), or "" if that is unknown.
  [[nodiscard]] std::string_view comment() const noexcept {
    return made() ? made().comment() : std::string_view();
  }
  // Returns the time of the last change in microseconds since 1970, or 0 if that is unknown.
  [[nodiscard]] std::int64_t timestamp() const noexcept { return made() ? made().timestamp() : 0; }

 private:
  [[nodiscard]] const map_entry& made() const noexcept { return after ? after : erasure; }
};

namespace detail {

// Returns whether two records of one key come from the same write. A reader that follows a restored cluster
// compares states of two timelines, in which one revision can stand for different writes.
[[nodiscard]] inline bool same_write(const record& a, const record& b) noexcept {
  return a.modify_revision() == b.modify_revision() && a.timestamp() == b.timestamp();
}

// The walk yields the differences one by one, in key order. Both tries must stay readable meanwhile. It keeps
// an explicit stack instead of recursing, because a path may have 513 nodes.
class difference_walk {
 public:
  struct found {
    const record* before;
    const record* after;
    explicit operator bool() const noexcept { return before != nullptr || after != nullptr; }
  };

  // Compares the keys that start with `prefix`. Set `across_restore` if a restore may lie between the states.
  CONFMAN_DECL difference_walk(trie_ref before, trie_ref after, std::string_view prefix,
                               bool across_restore = false);

  // Returns the next difference, which converts to false at the end. Throws std::bad_alloc.
  CONFMAN_DECL found next();

  // Returns how many pairs of nodes or records have been compared.
  [[nodiscard]] std::uint64_t steps() const noexcept { return steps_; }

 private:
  // A place holds the subtrees at one position of both tries. Either may be empty.
  struct place {
    trie_ref before;
    trie_ref after;
    std::size_t agreed;  // The keys of both sides are known to share a prefix of this length.
  };

  CONFMAN_DECL void push(trie_ref before, trie_ref after, std::size_t agreed);
  // Pushes a pair in which either side may be the earlier version.
  void push_sides(bool first_is_before, trie_ref first, trie_ref second, std::size_t agreed) {
    push(first_is_before ? first : second, first_is_before ? second : first, agreed);
  }
  CONFMAN_DECL found compare(const place& at);
  CONFMAN_DECL void push_children(trie_ref before, trie_ref after);
  CONFMAN_DECL void push_into(trie_ref shallow, trie_ref deep, bool shallow_is_before);

  std::vector<place> left_;  // This stack holds the pairs that remain to be compared.
  std::uint64_t steps_ = 0;
  // Equal fingerprints prove nothing across a restore: two timelines may have erased different keys of one
  // transaction.
  bool trusts_fingerprints_;
};

}  // namespace detail

// Calls `visit(const record* before, const record* after) -> bool` for each key that differs and starts with
// `prefix` ("" matches all), in byte order, until it returns false. A pointer is null if that version lacks
// the key, and valid as long as the version. A key that was rewritten differs even if its value is equal.
// Both versions must come from one cluster. The time is proportional to the writes between them. Throws
// std::bad_alloc. Threads: Any thread may call it.
template <class Visitor>
void for_each_difference(const map_view& before, const map_view& after, key_prefix prefix, Visitor&& visit) {
  detail::difference_walk walk(root_of(before), root_of(after), prefix,
                               detail::restore_may_lie_between(before.revision(), after.revision()));
  while (const detail::difference_walk::found next = walk.next())
    if (!visit(next.before, next.after)) return;
}

// Returns the differing keys that start with `prefix`, as a list that may outlive both versions. It compares
// revisions and timestamps, not values, so maps of different clusters, such as a map and its restored copy,
// may seem equal.
[[nodiscard]] CONFMAN_DECL std::vector<difference> diff(const map_view& before, const map_view& after,
                                                        key_prefix prefix = {});

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/difference.ipp"
#endif
