// Decides whether a watch can continue after a revision that is not in the history, or not in this timeline.
#pragma once

#include <algorithm>
#include <limits>
#include <thread>
#include <utility>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/map/watch_entry.hpp"

namespace confman::detail {

// --- watches that have missed nothing ---

// Returns the oldest modify revision after `after` among the selected keys, or the first found up to
// `enough`. It skips the records that `checked` has too.
[[nodiscard]] inline std::uint64_t oldest_put(const watch_selection& what, std::uint64_t after,
                                              std::uint64_t enough,
                                              const std::optional<map_snapshot>& checked,
                                              const map_snapshot& now) {
  std::uint64_t oldest = std::numeric_limits<std::uint64_t>::max();
  const auto visit = [&](const record* r) {
    if (r != nullptr && r->modify_revision() > after) oldest = std::min(oldest, r->modify_revision());
    return oldest > enough;
  };
  for (const watch_selection::part& part : what.parts()) {
    if (oldest <= enough) break;
    if (part.one_key)
      visit(now.find(part.text));
    else if (checked)
      for_each_difference(*checked, now, part.text, [&](const record*, const record* r) { return visit(r); });
    else
      now.for_each_prefix(part.text, [&](const record& r) { return visit(&r); });
  }
  return oldest;
}

// A forgotten put has left its record in the state, unless another change has replaced that record. The other
// change is in the history, or is a forgotten put too, or is a forgotten erasure.
CONFMAN_DECL bool watch_hub::missed_nothing(const selection& what, std::uint64_t after, guard& lock) const {
  std::optional<map_snapshot> checked;
  std::uint64_t oldest = std::numeric_limits<std::uint64_t>::max();
  for (;;) {
    const std::uint64_t forgotten = floor_;
    const bool other_timeline =
        restore_may_lie_between(after, forgotten) || (previous_timeline_ && after <= previous_through_);
    if (map_ == nullptr || closed_ || other_timeline || oldest <= forgotten) return false;
    // The history covers `checked` only once the writer has dispatched that state's revision.
    const bool is_dispatched = !checked || checked->revision() <= current_;
    if (is_dispatched) {
      if (may_have_forgotten(what, after, checked)) return false;
      if (checked && checked->revision() >= forgotten) return true;
    }
    lock.unlock();  // The writer must not wait while many keys are read.
    if (is_dispatched) {
      map_snapshot now = map_->snapshot();
      oldest = std::min(oldest, oldest_put(what, after, forgotten, checked, now));
      checked = std::move(now);
    } else {
      std::this_thread::yield();
    }
    lock.lock();
  }
}

CONFMAN_DECL bool watch_hub::may_have_forgotten(const selection& what, std::uint64_t after,
                                                const std::optional<map_snapshot>& state) const {
  // A key was not erased in between if it was created before and still existed later.
  const auto survived = [&](const std::string& key) {
    if (!state) return true;  // The caller asks again with a state.
    if (const record* const r = state->find(key)) return r->create_revision() <= after;
    return std::any_of(history_.begin(), history_.end(),
                       [&](const change& c) { return c.key() == key && c.entry.create_revision() <= after; });
  };
  for (const selection::part& part : what.parts())
    if (erasures_.newest(part) > after && !(part.one_key && survived(part.text))) return true;
  return std::any_of(history_.begin(), history_.end(), [&](const kept_change& c) {
    return c.previous > after && c.previous <= floor_ && what.contains(c.key());
  });
}

CONFMAN_DECL bool watch_hub::rejoin(const watch_pointer& w, guard& lock) {
  const std::shared_ptr<watch_ending> ending = w->ended;
  if (!missed_nothing(*w->what, ending->through, lock) || w->removed || w->ended != ending) return false;
  detach(w);
  w->after = ending->through;
  enter(w);
  return true;
}

CONFMAN_DECL void watch_hub::detach(const watch_pointer& w) {
  leave(w);
  w->replayed.clear();
  w->gap.reset();
  w->from.reset();
  w->ended.reset();
  w->next = w->arming = 0;
}

CONFMAN_DECL std::uint64_t watch_hub::dispatched() const {
  const guard lock(mutex_);
  return current_;
}

CONFMAN_DECL erasure_bounds watch_hub::erasures(std::string_view prefix, std::uint64_t through) const {
  const guard lock(mutex_);
  erasure_bounds all = erasures_.below(prefix);
  for (const change& c : history_)
    if (c.kind == change_kind::erase && c.revision() <= through && c.key().starts_with(prefix))
      all.add(c.key(), c.revision());
  return all;
}

CONFMAN_DECL void watch_hub::extend_history(const watch_hub& twin) {
  const std::scoped_lock both(mutex_, twin.mutex_);
  if (twin.current_ != current_ || twin.floor_ >= floor_) return;
  std::deque<kept_change> history = twin.history_;
  erasures_ = twin.erasures_;
  history_.swap(history);
  history_bytes_ = twin.history_bytes_;
  floor_ = twin.floor_;
}

// --- timelines ---

CONFMAN_DECL failure watch_hub::check_timeline(watch_entry& w) const {
  if (!w.claimed || !timeline()) return {};
  if (w.claimed == timeline()) {
    w.claimed = {};
    return {};
  }
  if (!resyncs(w) || map_ == nullptr)
    return {errc::compacted,
            "the watch of " + w.what->text() + " can't resume after revision " + std::to_string(w.after) +
                ", which belongs to another timeline: the cluster was restored or bootstrapped again. Read "
                "the keys again, and watch after the revision of that read, without the old timeline"};
  const map_snapshot now = map_->snapshot();
  begin_anew(w, now);
  w.after = now.revision();
  return {};
}

CONFMAN_DECL timeline_id watch_hub::timeline_of(const watch_entry& w) const {
  if (w.claimed) return w.claimed;  // The consumer's next watch must still be checked.
  if (previous_timeline_ && w.through != 0 && w.through <= previous_through_) return previous_timeline_;
  return current_ == 0 ? timeline() : timeline_label(timeline());  // An empty map has no history yet.
}

CONFMAN_DECL void watch_hub::set_timeline(timeline_id id) {
  std::vector<watch_list> to_notify(1);
  {
    const guard lock(mutex_);
    if (id == timeline()) return;
    if (timeline()) {
      previous_timeline_ = timeline();
      previous_through_ = current_;
    }
    timeline_.store(id.value(), std::memory_order_release);
    if (!id || closed_) return;
    const std::map<watch_id, watch_pointer> in_order(watches_.begin(), watches_.end());  // as in bridge()
    for (const auto& [number, w] : in_order) {
      const bool differs = w->claimed && w->claimed != id;
      if (differs) detach(w);
      if (failure why = check_timeline(*w))
        w->ended = std::make_shared<watch_ending>(watch_ending{{}, std::move(why), w->through, current_, 0});
      else if (differs)
        enter(w);
      if (differs) to_notify.front().push_back(w);
    }
  }
  notify(std::move(to_notify));
}

}  // namespace confman::detail
