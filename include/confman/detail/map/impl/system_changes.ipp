#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/clear_batch.hpp"
#include "confman/detail/map/system_changes.hpp"

namespace confman::detail {

CONFMAN_DECL system_change_log::subscription system_change_log::listen(std::initializer_list<key_tag> tags,
                                                                       std::function<void()> notify) {
  unsigned bits = 0;
  for (const key_tag tag : tags) bits |= 1U << place_of(tag);
  // With make_shared, the list's weak pointer would keep the listener's memory.
  std::shared_ptr<const listener> added(new listener{bits, std::move(notify)});
  const std::lock_guard lock(mutex_);
  std::erase_if(listeners_, [](const std::weak_ptr<const listener>& l) { return l.expired(); });
  listeners_.push_back(added);
  return added;
}

CONFMAN_DECL std::error_code system_change_log::recall(std::string_view prefix, std::uint64_t after,
                                                       std::uint64_t last, std::vector<change>& into) const {
  if (!prefix.empty()) prefix.remove_prefix(1);
  const std::lock_guard lock(mutex_);
  if (after < floor_) return errc::compacted;
  auto next = std::partition_point(changes_.begin(), changes_.end(),
                                   [after](const change& c) { return c.revision() <= after; });
  for (; next != changes_.end() && next->revision() <= last; ++next)
    if (next->key().substr(1).starts_with(prefix)) into.push_back(*next);
  return {};
}

CONFMAN_DECL void system_change_log::stage(version at, const record& r, change_kind kind) {
  const key_tag tag = tag_of(r.key());
  changed_tags_ |= 1U << place_of(tag);
  if (tag != key_tag::candidate && tag != key_tag::last_good) return;
  if (kind == change_kind::put) return staged_.push_back({kind, at, map_entry(r)});
  record::origin from;
  from.at = at;
  from.create_revision = at.index.value();
  staged_.push_back({kind, at, map_entry::adopt(record::create(r.key(), {}, from, 1)),
                     map_entry::adopt(record::create("", {}, from, 1))});
}

CONFMAN_DECL void system_change_log::restart(std::uint64_t revision) {
  staged_.clear();
  changed_tags_ = ~0U;
  std::deque<change> dropped;  // destroyed without the lock
  const std::lock_guard lock(mutex_);
  dropped.swap(changes_);
  bytes_ = 0;
  floor_ = revision;
}

CONFMAN_DECL void system_change_log::append_staged() {
  const std::lock_guard lock(mutex_);
  for (change& c : staged_) {
    bytes_ += sizeof(change) + c.entry->heap_bytes();
    changes_.push_back(std::move(c));
  }
  clear_batch(staged_);
  for (; bytes_ > max_bytes; changes_.pop_front()) {
    bytes_ -= sizeof(change) + changes_.front().entry->heap_bytes();
    floor_ = std::max(floor_, changes_.front().revision());
  }
}

CONFMAN_DECL void system_change_log::notify_listeners() {
  const unsigned changed = std::exchange(changed_tags_, 0);
  std::vector<std::weak_ptr<const listener>> all;
  {
    const std::lock_guard lock(mutex_);
    all = listeners_;
  }
  for (const std::weak_ptr<const listener>& weak : all)
    if (const auto l = weak.lock(); l && (l->tags & changed) != 0) l->notify();
}

}  // namespace confman::detail
