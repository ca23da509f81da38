#pragma once

#include <algorithm>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/clear_batch.hpp"
#include "confman/detail/map/snapshot_gap.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/map/watch_entry.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

template <class Visitor>
void watch_hub::for_each_group(Visitor&& visit) {
  for (auto& [length, buffers] : by_length_)
    for (auto& [prefix, group] : buffers) visit(prefix, group);
  for (auto& [key, group] : by_key_) visit(key, group);
}

// Armed watches and their buffer own each other.
CONFMAN_DECL watch_hub::~watch_hub() {
  for_each_group([](std::string_view, const std::vector<buffer_pointer>& group) {
    for (const buffer_pointer& f : group) f->armed.clear();
  });
}

CONFMAN_DECL result<watch_id> watch_hub::add(std::string_view prefix, std::optional<std::uint64_t> after,
                                             watch_limits limits, notify_function notify,
                                             bool past_snapshots) {
  auto w = std::make_shared<detail::watch_entry>();
  w->past_snapshots = past_snapshots;
  w->what = std::make_shared<const selection>(prefix);
  w->limits = limits;
  w->notify = std::move(notify);
  return add(std::move(w), after);
}

CONFMAN_DECL result<watch_id> watch_hub::add(const watch_options& what, watch_limits limits,
                                             notify_function notify, std::optional<watch_start> from) {
  if (failure refused = selection::check(what)) return refused;
  auto w = std::make_shared<detail::watch_entry>();
  w->past_snapshots = !what.every_change;
  w->full = true;
  wants_replaced_.store(true, std::memory_order_relaxed);
  w->what = std::make_shared<const selection>(what);
  w->limits = limits;
  w->notify = std::move(notify);
  if (what.after && (!from || from->before)) w->claimed = what.timeline;
  if (!from) return add(std::move(w), what.after);
  const std::uint64_t revision = from->now.revision();
  w->through = from->before ? *what.after : 0;
  w->gap = std::make_unique<detail::snapshot_gap>(std::move(from->before), std::move(from->now), w->what);
  return add(std::move(w), revision);
}

CONFMAN_DECL result<watch_id> watch_hub::add(watch_pointer w, std::optional<std::uint64_t> after) {
  guard lock(mutex_);
  // A resync is right in any case, so only the watches that would fail need the proof.
  const bool unaffected = after && *after < floor_ && !resyncs(*w) && missed_nothing(*w->what, *after, lock);
  if (closed_) return failure(errc::stopped, "the map is stopped: it accepts no new watches");
  w->after = after.value_or(current_);
  if (failure refused = check_timeline(*w)) return refused;
  // A reader may have seen a revision that is published but not dispatched yet; it was announced before.
  const std::uint64_t known = std::max(current_, announced_.load(std::memory_order_acquire));
  const auto refusal = [&w](errc code, const std::string& why) {
    return failure(
        code, "watch of " + w->what->text() + " after revision " + std::to_string(w->after) + ": " + why);
  };
  if (w->after > known)
    return refusal(errc::revision_in_future,
                   "this member is at revision " + std::to_string(known) + "; wait until it has caught up");
  if (w->after < floor_ && !unaffected)
    return refusal(errc::compacted, "the history only reaches back to revision " + std::to_string(floor_) +
                                        "; read the keys again, and watch after the revision of that read");
  if (!w->gap) w->through = w->after;
  enter(w);
  watches_.emplace(++last_id_, std::move(w));
  return last_id_;
}

CONFMAN_DECL void watch_hub::enter(const watch_pointer& w) {
  replay(*w);
  if (w->after > current_)
    early_.push_back(w);
  else
    join(w);
}

CONFMAN_DECL void watch_hub::replay(detail::watch_entry& w) const {
  auto at = std::upper_bound(
      history_.begin(), history_.end(), w.after,
      [](std::uint64_t after, const detail::kept_change& c) { return after < c.revision(); });
  for (; at != history_.end(); ++at)
    if (w.what->contains(at->key())) w.replayed.push_back(*at);
}

CONFMAN_DECL std::error_code watch_hub::recall(std::string_view prefix, std::uint64_t after,
                                               std::uint64_t last, std::vector<change>& into) const {
  guard lock(mutex_);
  if (after < floor_ && !missed_nothing(selection(prefix), after, lock)) return errc::compacted;
  if (last > current_) return errc::revision_in_future;
  auto next = std::partition_point(history_.begin(), history_.end(),
                                   [after](const change& c) { return c.revision() <= after; });
  for (; next != history_.end() && next->revision() <= last; ++next)
    if (next->key().starts_with(prefix)) into.push_back(*next);
  return {};
}

CONFMAN_DECL std::vector<watch_hub::buffer_pointer>& watch_hub::group_of(const selection::part& part) {
  return (part.one_key ? by_key_ : by_length_[part.text.size()])[part.text];
}

CONFMAN_DECL void watch_hub::join(const watch_pointer& w) {
  const std::vector<buffer_pointer>& group = group_of(w->what->parts().front());
  const auto found = std::find_if(group.begin(), group.end(), [&](const buffer_pointer& f) {
    return f->full == w->full && *f->what == *w->what && f->limits.max_changes == w->limits.max_changes &&
           f->limits.max_bytes == w->limits.max_bytes;
  });
  if (found != group.end()) {
    w->from = *found;
    w->what = w->from->what;  // one copy for all
  } else {
    w->from = std::make_shared<buffer>();
    w->from->what = w->what;
    w->from->full = w->full;
    w->from->limits = w->limits;
    for (const selection::part& part : w->what->parts()) group_of(part).push_back(w->from);
  }
  w->next = w->from->changes.end();
  ++w->from->positions[w->next];
  if (w->replayed.empty() && !w->gap) detail::arm(w);
}

// Attaches the watches that know less than revision `before` to their buffers.
CONFMAN_DECL void watch_hub::join_early(std::uint64_t before) {
  const auto joins = std::stable_partition(early_.begin(), early_.end(),
                                           [before](const watch_pointer& w) { return w->after >= before; });
  for (auto w = joins; w != early_.end(); ++w) join(*w);
  early_.erase(joins, early_.end());
}

CONFMAN_DECL change_batch watch_hub::take(watch_id id, std::size_t max_changes) {
  watch_batch batch;
  take(id, max_changes, batch);
  return std::move(static_cast<change_batch&>(batch));
}

CONFMAN_DECL void watch_hub::take(watch_id id, std::size_t max_changes, watch_batch& batch) {
  std::unique_ptr<detail::snapshot_gap> dead;  // destroyed after the lock, because it may hold a whole state
  watch_pointer kept;                          // Another thread may remove the watch during rejoin().
  guard lock(mutex_);
  const auto found = watches_.find(id);
  if (found == watches_.end()) {
    batch.error = {errc::stopped, "watch " + std::to_string(id.value()) + " was removed"};
    return;
  }
  kept = found->second;
  detail::watch_entry& w = *kept;
  detail::notice_ending(w);
  detail::take_changes(w, max_changes, batch);
  if (batch.changes.empty() && w.gap) {
    dead = detail::take_difference(w, max_changes, batch);
    if (dead && !batch.from_snapshot) detail::take_changes(w, max_changes, batch);
  }
  if (w.ended && w.ended->by_snapshot && !detail::has_more(w) && rejoin(kept, lock) && !batch.from_snapshot)
    detail::take_changes(w, max_changes, batch);
  batch.more = detail::has_more(w);
  if (!batch.changes.empty() && !batch.from_snapshot) {
    batch.first = batch.changes.front().revision();
    batch.last = w.through = batch.changes.back().revision();
  }
  if (!batch.more) {
    if (w.ended) {
      batch.error = w.ended->why;
      batch.restart_at = w.ended->restart_at;
      w.through = w.ended->through;
      // The new ending holds on to nothing that was taken, and is final.
      if (std::exchange(w.next, 0) != 0 || w.ended->by_snapshot)
        w.ended = std::make_shared<detail::watch_ending>(
            detail::watch_ending{{}, batch.error, w.through, batch.restart_at, 0});
    } else {
      w.through = std::max(w.through, current_);
      if (w.from) detail::arm(kept);
    }
  }
  batch.through = w.through;
  batch.timeline = timeline_of(w);
}

CONFMAN_DECL void watch_hub::remove(watch_id id) {
  watch_pointer dead;  // destroyed after the lock, because the callback may own anything
  const std::lock_guard lock(mutex_);
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  dead = std::move(found->second);
  dead->removed.store(true, std::memory_order_release);
  watches_.erase(found);
  leave(dead);
}

CONFMAN_DECL void watch_hub::leave(const watch_pointer& w) {
  detail::notice_ending(*w);
  if (w->ended) return;
  if (!w->from) {
    early_.erase(std::remove(early_.begin(), early_.end(), w), early_.end());
    return;
  }
  detail::disarm(*w);
  detail::move_watch(*w->from, w->next, nullptr);
  if (w->from->positions.empty()) unlink(w->from);
}

CONFMAN_DECL void watch_hub::unlink(const buffer_pointer& f) {
  const auto drop = [&f](buffer_index& buffers, const std::string& text) {
    const auto group = buffers.find(text);
    if (group == buffers.end()) return;
    group->second.erase(std::remove(group->second.begin(), group->second.end(), f), group->second.end());
    if (group->second.empty()) buffers.erase(group);
  };
  for (const selection::part& part : f->what->parts()) {
    if (part.one_key) {
      drop(by_key_, part.text);
    } else if (const auto length = by_length_.find(part.text.size()); length != by_length_.end()) {
      drop(length->second, part.text);
      if (length->second.empty()) by_length_.erase(length);
    }
  }
}

CONFMAN_DECL void watch_hub::end_all(const std::function<detail::watch_ending(const selection&)>& how,
                                     std::uint64_t spared, std::vector<watch_list>& to_notify) {
  std::multimap<std::string_view, const std::vector<buffer_pointer>*> in_order;  // as in bridge()
  for_each_group([&](std::string_view text, const auto& group) { in_order.emplace(text, &group); });
  for (const auto& [text, group] : in_order) {
    for (const buffer_pointer& f : *group) {
      while (!f->positions.empty())
        detail::end_watches(*f, f->positions.begin()->first, f->changes.end(), how(*f->what));
      to_notify.push_back(std::exchange(f->armed, {}));
      ++f->arming;
    }
  }
  by_length_.clear();
  by_key_.clear();
  const auto ends = std::stable_partition(early_.begin(), early_.end(),
                                          [spared](const watch_pointer& w) { return w->after >= spared; });
  for (auto w = ends; w != early_.end(); ++w) {
    detail::watch_ending ending = how(*(*w)->what);
    ending.through = std::max(ending.through, (*w)->through);
    (*w)->ended = std::make_shared<detail::watch_ending>(std::move(ending));
  }
  to_notify.emplace_back(ends, early_.end());
  early_.erase(ends, early_.end());
}

CONFMAN_DECL void watch_hub::interrupt(const failure& why) {
  std::vector<watch_list> to_notify;
  {
    const std::lock_guard lock(mutex_);
    end_all(
        [&](const selection&) {
          return detail::watch_ending{{}, why, current_, 0, 0};
        },
        std::numeric_limits<std::uint64_t>::max(), to_notify);
  }
  notify(std::move(to_notify));
}

CONFMAN_DECL void watch_hub::close() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(closed_, true)) return;
  }
  interrupt({errc::stopped, "the map is stopped"});
}

CONFMAN_DECL std::uint64_t watch_hub::floor() const {
  const std::lock_guard lock(mutex_);
  return floor_;
}

CONFMAN_DECL std::size_t watch_hub::size() const {
  const std::lock_guard lock(mutex_);
  return watches_.size();
}

CONFMAN_DECL watch_hub::figures watch_hub::measure() const {
  const std::lock_guard lock(mutex_);
  return {watches_.size(), lagged_, history_bytes_};
}

CONFMAN_DECL void watch_hub::dispatch() {
  std::vector<watch_list> to_notify;
  {
    const std::lock_guard lock(mutex_);
    for (detail::kept_change& c : staged_) {
      if (!early_.empty()) join_early(c.revision());
      for (const auto& [length, buffers] : by_length_) {
        if (length > c.key().size()) break;
        offer(buffers, c.key().substr(0, length), c, to_notify);
      }
      if (!by_key_.empty()) offer(by_key_, c.key(), c, to_notify);
      for (const buffer_pointer& f : over_) unlink(f);
      over_.clear();
      history_bytes_ += detail::cost_of(c);
      history_.push_back(std::move(c));
    }
    detail::clear_batch(staged_);
    current_ = announced_.load(std::memory_order_relaxed);
    if (!early_.empty()) join_early(current_ + 1);
    if (!purges_.empty()) forget_purged();
    trim_history();
  }
  notify(std::move(to_notify));
}

CONFMAN_DECL watch_hub::watch_list watch_hub::bridge(const map_snapshot& before, const map_snapshot& after,
                                                     watch_list& to_notify) {
  watch_list all;
  // Each standard library has its own order in a hash table, and a simulated seed must run alike with all.
  const std::map<watch_id, watch_pointer> in_order(watches_.begin(), watches_.end());
  for (const auto& [id, w] : in_order) {
    if (!w->past_snapshots) continue;
    detail::notice_ending(*w);
    if (w->ended || (!w->full && w->gap && w->gap->begun())) continue;
    if (!w->from) {
      if (w->full && w->after < after.revision()) {  // the state that its client knows was skipped
        detail::begin_anew(*w, after);
        w->after = after.revision();
      }
      continue;
    }
    const buffer& f = *w->from;
    if (w->arming == f.arming) to_notify.push_back(w);
    if (w->full && w->through == 0) {  // its client holds the state of no revision
      detail::begin_anew(*w, after);
    } else if (w->gap) {
      w->gap->extend(after);  // it contains what came after the snapshot before
    } else {
      for (std::uint64_t i = w->next; i != f.changes.end(); ++i) w->replayed.push_back(f.changes.at(i));
      w->gap = std::make_unique<detail::snapshot_gap>(before, after, w->what);
    }
    leave(w);
    w->from.reset();
    w->arming = 0;  // that generation belonged to the old buffer
    all.push_back(w);
  }
  return all;
}

CONFMAN_DECL void watch_hub::restart(const map_snapshot& before, const map_snapshot& after,
                                     std::optional<erasure_bounds> erased) {
  CONFMAN_ASSERT(staged_.empty(), "a state is replaced between batches");
  const std::uint64_t revision = after.revision();
  std::vector<watch_list> to_notify(1);
  watch_list bridged;
  {
    const std::lock_guard lock(mutex_);
    while (!history_.empty()) forget_oldest();
    // Everything up to current_ was offered; a watch of a later revision was asked for by somebody who has
    // seen that one.
    if (current_ < revision) {
      erasures_ = erased ? *std::move(erased) : erasure_bounds(revision);
      bridged = bridge(before, after, to_notify.front());
      end_all(
          [this, revision](const selection& what) {
            return detail::watch_ending{
                {},
                {errc::compacted,
                 "the watch of " + what.text() + " ended: this member installed a snapshot at revision " +
                     std::to_string(revision) + ", so the individual changes after revision " +
                     std::to_string(current_) +
                     " are not available; read the keys again, and watch after the revision of that read"},
                current_,
                revision,
                0,
                true};
          },
          revision, to_notify);
    }
    current_ = floor_ = revision;
    for (const watch_pointer& w : bridged) join(w);
    join_early(revision + 1);
  }
  notify(std::move(to_notify));
}

CONFMAN_DECL void watch_hub::offer(const buffer_index& buffers, std::string_view text,
                                   const detail::kept_change& c, std::vector<watch_list>& to_notify) {
  const auto found = buffers.find(text);
  if (found == buffers.end()) return;
  for (const buffer_pointer& f : found->second) {
    offer(*f, c, to_notify);
    if (f->positions.empty()) over_.push_back(f);
  }
}

// The watches that are furthest behind run out of room first, and all that stand at one place together.
CONFMAN_DECL void watch_hub::offer(buffer& f, const detail::kept_change& c,
                                   std::vector<watch_list>& to_notify) {
  const std::size_t cost = detail::cost_of(c, f.full);
  while (!f.positions.empty()) {
    const std::uint64_t position = f.positions.begin()->first;
    if (!detail::is_full(f, position, c, cost)) break;
    lagged_ += f.positions.begin()->second;
    // All of a revision or nothing.
    std::uint64_t last = f.changes.end();
    while (last > position && f.changes.at(last - 1).revision() == c.revision()) --last;
    detail::end_watches(
        f, position, last,
        {{},
         {errc::watch_lagged,
          "the watch of " + f.what->text() + " fell behind: the changes of revision " +
              std::to_string(c.revision()) + " don't fit into the watch's buffer of " +
              std::to_string(f.limits.max_changes) + " changes and " + std::to_string(f.limits.max_bytes) +
              " bytes; consume changes faster, raise the limits, or watch again after revision " +
              std::to_string(c.revision() - 1)},
         c.revision() - 1,
         0,
         0});
  }
  if (!f.positions.empty()) f.changes.push(c, f.full, cost);
  if (f.armed.empty()) return;
  to_notify.push_back(std::exchange(f.armed, {}));
  ++f.arming;
}

CONFMAN_DECL void watch_hub::trim_history() {
  const auto only_large = [this] { return history_.size() == 1 && detail::is_large(history_.back()); };
  while (history_.size() > limits_.max_changes || (history_bytes_ > limits_.max_bytes && !only_large())) {
    const std::uint64_t gone = history_.front().revision();
    floor_ = gone;
    while (!history_.empty() && history_.front().revision() == gone) forget_oldest();
  }
}

CONFMAN_DECL void watch_hub::forget_purged() {
  for (const auto& purged : std::exchange(purges_, {})) {
    const std::string& what = purged.first;
    const auto newest = std::find_if(history_.rbegin(), history_.rend(), [&](const change& c) {
      return c.revision() <= purged.second &&
             (what.ends_with('/') ? c.key().starts_with(what) : c.key() == what);
    });
    if (newest == history_.rend()) continue;
    floor_ = newest->revision();
    while (!history_.empty() && history_.front().revision() <= floor_) forget_oldest();
  }
}

CONFMAN_DECL void watch_hub::prefetch_changes(std::size_t count) const noexcept {
  const std::lock_guard lock(mutex_);
  detail::prefetch(staged_.data(), std::min(count, staged_.capacity()));
  detail::prefetch(forgotten_.data());
  if (history_.empty()) return;
  detail::prefetch(&history_.back(), 2);
  auto at = history_.begin();
  for (std::size_t left = std::min(count + 9, history_.size()); left != 0; --left, ++at)
    detail::prefetch(&*at);
}

CONFMAN_DECL void watch_hub::prefetch_records(std::size_t count) const noexcept {
  const std::lock_guard lock(mutex_);
  if (history_.size() + count <= limits_.max_changes) return;
  auto at = history_.begin();
  for (std::size_t left = std::min(count, history_.size()); left != 0; --left, ++at)
    detail::prefetch(at->entry.operator->(), 4);
}

CONFMAN_DECL void watch_hub::forget_oldest() {
  // Old records have left the processor's cache. The writer fetches each one some changes before it drops it.
  constexpr std::size_t ahead = 8;
  if (history_.size() > 4 * ahead) {
    detail::prefetch(&history_[4 * ahead]);
    const auto* const soon = reinterpret_cast<const char*>(history_[ahead].entry.operator->());
    detail::prefetch(soon);
    detail::prefetch(soon + sizeof(record));
  }
  detail::kept_change& oldest = history_.front();
  if (oldest.kind == change_kind::erase) erasures_.add(oldest.key(), oldest.revision());
  history_bytes_ -= detail::cost_of(oldest);
  forgotten_.push_back(std::move(oldest.entry));
  if (oldest.before) forgotten_.push_back(std::move(oldest.before));
  history_.pop_front();
}

CONFMAN_DECL void watch_hub::notify(std::vector<watch_list>&& lists) {
  std::size_t count = 0;
  for (const watch_list& list : lists) count += list.size();
  if (count == 0) return;
  const auto all = std::make_shared<const std::vector<watch_list>>(std::move(lists));
  const auto work = [all] {
    for (const watch_list& list : *all)
      for (const watch_pointer& w : list)
        if (w->notify && !w->removed.load(std::memory_order_acquire)) w->notify();
  };
  constexpr std::size_t few = 64;
  if (count <= few || !elsewhere_ || !elsewhere_(work)) work();
}

}  // namespace confman::detail
