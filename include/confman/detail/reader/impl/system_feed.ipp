#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/reader/system_feed.hpp"

namespace confman::detail::readers {

CONFMAN_DECL void system_difference(const map_view* before, const map_view& after, key_tag tag,
                                    std::string_view prefix, std::vector<change>& into) {
  difference_walk walk(before != nullptr ? system_root(*before) : trie_ref{}, system_root(after),
                       system_key(tag, prefix));
  while (const difference_walk::found next = walk.next()) {
    if (next.after != nullptr)
      into.push_back({change_kind::put, next.after->at(), map_entry(*next.after)});
    else
      // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): a difference has at least one side
      into.push_back({change_kind::erase, after.at(), map_entry(*next.before)});
  }
}

CONFMAN_DECL failure system_update::read(std::string_view page, std::string_view prefix,
                                         std::uint64_t through) {
  const std::size_t first = changes_.size();
  if (failure failed = items_.read(page, budget_, changes_)) return failed;
  for (std::size_t i = first; i < changes_.size(); ++i) {
    const change& c = changes_[i];
    const bool is_fed = std::find(fed_tags.begin(), fed_tags.end(), tag_of(c.key())) != fed_tags.end();
    if (!is_fed || !plain_key(c.key()).starts_with(prefix) || c.revision() > through ||
        (i != 0 && c.key() <= changes_[i - 1].key()) || (replaces_ && c.kind != change_kind::put))
      return bad_page("a system key is out of order or otherwise invalid");
  }
  return {};
}

CONFMAN_DECL result<std::vector<change>> system_update::finish(const map_view& old, std::uint64_t hash,
                                                               version at) {
  if (items_.unfinished()) return bad_page("the last system key is truncated");
  if (!replaces_ && changes_.empty() && fed_hash(old) == hash) return std::vector<change>();
  std::vector<change> made;
  std::uint64_t sum = 0, bytes = 0;
  const auto count = [&](const record& r) {
    sum += r.content_hash();
    bytes += r.heap_bytes();
  };
  auto next = changes_.begin();
  const auto take_next = [&](const record* had) {
    const bool puts = next->kind == change_kind::put;
    if (puts) count(*next->entry);
    if (puts ? had == nullptr || had->content_hash() != next->entry->content_hash() : had != nullptr)
      made.push_back(std::move(*next));
    ++next;
  };
  scan_system(old, "", [&](const record& had) {
    while (next != changes_.end() && next->key() < had.key()) take_next(nullptr);
    if (next != changes_.end() && next->key() == had.key())
      take_next(&had);
    else if (replaces_)
      made.push_back({change_kind::erase, at, map_entry(had)});
    else
      count(had);
    return true;
  });
  while (next != changes_.end()) take_next(nullptr);
  if (sum != hash) return bad_page("the system keys don't match their hash");
  if (bytes > max_bytes_) return too_many_keys();
  return made;
}

}  // namespace confman::detail::readers
