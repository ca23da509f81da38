// What differs between two versions of the map: walks both trees at once and skips what they share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/trie_node.hpp"

namespace confman {

// A key that isn't the same in two versions. Threads and lifetime: as map_entry.
struct difference {
  map_entry before;  // holds nothing if the key wasn't there
  map_entry after;   // holds nothing if the key isn't there any more
  // Who erased it, when and why, as an entry without key and value. Only config_map::diff() knows: from two
  // versions alone it can't be told.
  map_entry erasure{};

  // Valid as long as the entries.
  [[nodiscard]] std::string_view key() const noexcept { return before ? before.key() : after.key(); }
  // These tell of the last change what those of `change` do.
  [[nodiscard]] std::string_view actor() const noexcept {
    return made() ? made().actor() : std::string_view();
  }
  [[nodiscard]] std::string_view comment() const noexcept {
    return made() ? made().comment() : std::string_view();
  }
  [[nodiscard]] std::int64_t timestamp() const noexcept { return made() ? made().timestamp() : 0; }

 private:
  [[nodiscard]] const map_entry& made() const noexcept { return after ? after : erasure; }
};

namespace detail {

// Gives the differences one by one, in the order of the keys. Both trees must stay readable meanwhile. Works
// without recursion, since a path may have 513 nodes; its stack holds what is left of the nodes on the way.
class difference_walk {
 public:
  struct found {
    const record* before;
    const record* after;
    explicit operator bool() const noexcept { return before != nullptr || after != nullptr; }
  };

  // Of the keys that start with `prefix`.
  CONFMAN_DECL difference_walk(trie_ref before, trie_ref after, std::string_view prefix);

  // The next one; false at the end. Throws std::bad_alloc.
  CONFMAN_DECL found next();

  // Pairs of nodes or records looked at so far.
  [[nodiscard]] std::uint64_t steps() const noexcept { return steps_; }

 private:
  // What stands at one place of both trees, or of one of them.
  struct place {
    trie_ref before;
    trie_ref after;
    std::size_t agreed;  // the keys of both sides are known to agree in so many bytes
  };

  void push(trie_ref before, trie_ref after, std::size_t agreed) {
    if (before != after) left_.push_back({before, after, agreed});
  }
  // The same with the sides named by where they come from.
  void push_sides(bool first_is_before, trie_ref first, trie_ref second, std::size_t agreed) {
    push(first_is_before ? first : second, first_is_before ? second : first, agreed);
  }
  CONFMAN_DECL found compare(const place& at);
  CONFMAN_DECL void push_children(trie_ref before, trie_ref after);
  CONFMAN_DECL void push_into(trie_ref shallow, trie_ref deep, bool shallow_is_before);

  std::vector<place> left_;  // the next one last
  std::uint64_t steps_ = 0;
};

}  // namespace detail

// Calls `visit(const record* before, const record* after) -> bool` for each key that differs and starts with
// `prefix` ("": all), in byte order, until it returns false; nullptr: the key isn't in that version. A key
// that was written differs, even if its value is the same. Both versions must be of one cluster, and the
// records are valid as long as these versions are held. Costs time in proportion to what was written between
// them. Throws std::bad_alloc. Any thread.
template <class Visitor>
void for_each_difference(const map_view& before, const map_view& after, key_prefix prefix, Visitor&& visit) {
  detail::difference_walk walk(root_of(before), root_of(after), prefix);
  while (const detail::difference_walk::found next = walk.next())
    if (!visit(next.before, next.after)) return;
}

// The same as a list that outlives both versions. Compares revisions, not values: two maps of different
// clusters, such as one and its restored copy, may seem equal.
[[nodiscard]] CONFMAN_DECL std::vector<difference> diff(const map_view& before, const map_view& after,
                                                        key_prefix prefix = {});

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/difference.ipp"
#endif
