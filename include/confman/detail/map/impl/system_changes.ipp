#pragma once

#include <utility>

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
