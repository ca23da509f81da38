#pragma once

#include <algorithm>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman {

namespace detail {

[[nodiscard]] inline const record& first_below(trie_ref at) noexcept {
  while (!at.is_record()) at = at.as_node()->child(0);
  return *at.as_record();
}

// What holds all keys that start with `prefix`, and no other; nothing if there are none.
[[nodiscard]] inline trie_ref find_subtree(trie_ref at, std::string_view prefix) noexcept {
  while (at && !at.is_record() && at.depth() < prefix.size()) at = child_towards(at, prefix);
  return at && first_below(at).key().substr(0, prefix.size()) == prefix ? at : trie_ref{};
}

// One common child shows that two nodes belong to the same place, without a look at any key.
[[nodiscard]] inline bool share_an_end(const trie_node& a, const trie_node& b) noexcept {
  return a.child(0) == b.child(0) || a.child(a.count() - 1) == b.child(b.count() - 1);
}

CONFMAN_DECL void difference_walk::push(trie_ref before, trie_ref after, std::size_t agreed) {
  if (before != after) left_.push_back({before, after, agreed});
}

CONFMAN_DECL difference_walk::difference_walk(trie_ref before, trie_ref after, std::string_view prefix,
                                              bool across_restore)
    : trusts_fingerprints_(!across_restore) {
  push(find_subtree(before, prefix), find_subtree(after, prefix), prefix.size());
}

CONFMAN_DECL difference_walk::found difference_walk::next() {
  while (!left_.empty()) {
    const place at = left_.back();
    left_.pop_back();
    ++steps_;
    if (at.before && at.after) {
      if (const found both = compare(at)) return both;
    } else if (const trie_ref only = at.before ? at.before : at.after; only.is_record()) {
      return at.before ? found{only.as_record(), nullptr} : found{nullptr, only.as_record()};
    } else {
      for (unsigned i = only.as_node()->count(); i-- != 0;)
        push_sides(static_cast<bool>(at.before), only.as_node()->child(i), {}, 0);
    }
  }
  return {nullptr, nullptr};
}

// Bytes that nodes skip aren't stored, so one key of each side tells whether they are the same. If they
// aren't, the two sides have no key in common.
CONFMAN_DECL difference_walk::found difference_walk::compare(const place& at) {
  constexpr std::size_t whole_key = std::string_view::npos;
  const std::size_t before_depth = at.before.is_record() ? whole_key : at.before.depth();
  const std::size_t after_depth = at.after.is_record() ? whole_key : at.after.depth();
  const std::size_t depth = std::min(before_depth, after_depth);
  const bool two_nodes = before_depth == after_depth && depth != whole_key;
  if (two_nodes && trusts_fingerprints_ &&
      at.before.as_node()->fingerprint == at.after.as_node()->fingerprint)
    return {};
  if (depth > at.agreed && !(two_nodes && share_an_end(*at.before.as_node(), *at.after.as_node()))) {
    const record &x = first_below(at.before), &y = first_below(at.after);
    const std::size_t differs = first_difference(x.key(), y.key());
    if (differs < depth) {
      const bool before_first = byte_at(x.key(), differs) < byte_at(y.key(), differs);
      push_sides(!before_first, before_first ? at.after : at.before, {}, 0);
      push_sides(before_first, before_first ? at.before : at.after, {}, 0);
      return {nullptr, nullptr};
    }
    if (depth == whole_key) return same_write(x, y) ? found{} : found{&x, &y};
  }
  if (two_nodes)
    push_children(at.before, at.after);
  else if (before_depth < after_depth)
    push_into(at.before, at.after, true);
  else
    push_into(at.after, at.before, false);
  return {nullptr, nullptr};
}

// Of two nodes that branch by the same byte. Backwards, since the last one pushed is the next one taken.
CONFMAN_DECL void difference_walk::push_children(trie_ref before, trie_ref after) {
  const trie_node &a = *before.as_node(), &b = *after.as_node();
  unsigned char a_labels[256], b_labels[256];
  a.copy_labels(a_labels);
  b.copy_labels(b_labels);
  for (unsigned i = a.count(), k = b.count(); i != 0 || k != 0;) {
    if (k == 0 || (i != 0 && a_labels[i - 1] > b_labels[k - 1]))
      push(a.child(--i), {}, 0);
    else if (i == 0 || b_labels[k - 1] > a_labels[i - 1])
      push({}, b.child(--k), 0);
    else
      --i, --k, push(a.child(i), b.child(k), before.depth() + 1);
  }
}

// All of `deep` belongs to one child of `shallow`, or stands between two of them.
CONFMAN_DECL void difference_walk::push_into(trie_ref shallow, trie_ref deep, bool shallow_is_before) {
  const trie_node& node = *shallow.as_node();
  const trie_node::position where = node.locate(byte_at(first_below(deep).key(), node.depth()));
  for (unsigned i = node.count();; --i) {
    if (!where.found && i == where.place) push_sides(!shallow_is_before, deep, {}, 0);
    if (i == 0) break;
    const bool meets = where.found && i - 1 == where.place;
    push_sides(shallow_is_before, node.child(i - 1), meets ? deep : trie_ref{}, node.depth() + 1);
  }
}

}  // namespace detail

CONFMAN_DECL std::vector<difference> diff(const map_view& before, const map_view& after, key_prefix prefix) {
  std::vector<difference> all;
  for_each_difference(before, after, prefix, [&](const record* was, const record* is) {
    all.push_back({was ? map_entry(*was) : map_entry(), is ? map_entry(*is) : map_entry()});
    return true;
  });
  return all;
}

}  // namespace confman
