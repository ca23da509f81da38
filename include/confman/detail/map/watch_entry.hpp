// The state of one watch in a watch_hub, and the steps that change it. The caller holds the hub's mutex.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/snapshot_gap.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/map/watch_buffer.hpp"

namespace confman::detail {

struct watch_entry {
  std::shared_ptr<const watch_selection> what;
  watch_limits limits;
  std::function<void()> notify;
  std::uint64_t after = 0;           // it gets the changes after this revision
  std::uint64_t through = 0;         // no change up to here is missing in what was taken
  std::deque<kept_change> replayed;  // from the history: taken first
  bool past_snapshots = false;
  bool full = false;                   // takes a watch_batch
  std::unique_ptr<snapshot_gap> gap;   // taken second
  std::shared_ptr<watch_buffer> from;  // null: it hasn't joined one yet
  std::uint64_t next = 0;              // the number of the next change
  std::shared_ptr<watch_ending> ended;
  std::uint64_t arming = 0;  // the generation of its buffer's `armed` list that it joined
  std::size_t place = 0;     // where in that list
  timeline_id claimed;       // the timeline of the consumer's state, until it has been checked
  std::atomic<bool> removed{false};
};

// Returns whether the watch's consumer accepts a full resync.
[[nodiscard]] inline bool resyncs(const watch_entry& w) noexcept {
  return w.full && w.past_snapshots;
}

[[nodiscard]] inline std::size_t bytes_of(const map_entry& e) noexcept {
  return e ? e->allocated_bytes() + e->actor().size() + e->comment().size() : 0;
}
[[nodiscard]] inline std::size_t cost_of(const kept_change& c, bool with_before = true) noexcept {
  return sizeof(change) + bytes_of(c.entry) + bytes_of(c.erasure) + (with_before ? bytes_of(c.before) : 0);
}
// Too large for one log entry: its bytes are shared with the map, and no buffer is sized for it.
[[nodiscard]] inline bool is_large(const change& c) noexcept {
  return c.entry.value().size() > max_piece_bytes;
}

// Whether a watch that goes on at `position` has no room for this change, which takes so many bytes.
[[nodiscard]] inline bool is_full(const watch_buffer& f, std::uint64_t position, const change& c,
                                  std::size_t cost) {
  const std::uint64_t waiting = f.changes.end() - position;
  // All that waits came by one transaction, and this with it: they are delivered together or not at all. What
  // it puts is bounded; what it erases may have been large.
  if (waiting != 0 && f.changes.at(position).revision() == c.revision())
    return f.changes.cost_from(position) + cost > std::max(f.limits.max_bytes, 2 * max_transaction_bytes);
  return waiting >= f.limits.max_changes ||
         (f.changes.cost_from(position) + cost > f.limits.max_bytes && !(waiting == 0 && is_large(c)));
}

inline void drop_taken(watch_buffer& f) {
  f.changes.drop_before(f.positions.empty() ? f.changes.end() : f.positions.begin()->first);
}

// Ends the watches at `position`: they still get the changes before `last`.
inline void end_watches(watch_buffer& f, std::uint64_t position, std::uint64_t last, watch_ending how) {
  const auto found = f.positions.find(position);
  how.rest = f.changes.part(position, last);
  how.unaware = found->second;
  f.endings.emplace(position, std::make_shared<watch_ending>(std::move(how)));
  f.positions.erase(found);
  drop_taken(f);
}

// Whether this watch has ended meanwhile.
inline void notice_ending(watch_entry& w) {
  if (w.ended || !w.from) return;
  const auto found = w.from->endings.find(w.next);
  if (found == w.from->endings.end()) return;
  w.ended = found->second;
  if (--w.ended->unaware == 0) w.from->endings.erase(found);
}

inline void arm(const std::shared_ptr<watch_entry>& w) {
  watch_buffer& f = *w->from;
  if (w->arming == f.arming) return;
  w->arming = f.arming;
  w->place = f.armed.size();
  f.armed.push_back(w);
}
inline void disarm(watch_entry& w) {
  watch_buffer& f = *w.from;
  if (w.arming != f.arming) return;
  std::swap(f.armed[w.place], f.armed.back());
  f.armed[w.place]->place = w.place;
  f.armed.pop_back();
  w.arming = 0;
}

// A watch goes on from one change to another, or nowhere (`to` null).
inline void move_watch(watch_buffer& f, std::uint64_t from, const std::uint64_t* to) {
  if (to) ++f.positions[*to];
  const auto old = f.positions.find(from);
  if (--old->second == 0) f.positions.erase(old);
  drop_taken(f);
}

[[nodiscard]] inline const change_run* shared_changes(const watch_entry& w) noexcept {
  return w.ended ? &w.ended->rest : w.from ? &w.from->changes : nullptr;
}

[[nodiscard]] inline bool has_more(const watch_entry& w) noexcept {
  const change_run* const shared = shared_changes(w);
  return !w.replayed.empty() || w.gap || (shared && w.next < shared->end());
}

inline void give(const watch_entry& w, const kept_change& c, watch_batch& batch) {
  batch.changes.push_back(c);
  if (w.full) batch.before.push_back(c.kind == change_kind::erase ? c.entry : c.before);
}

inline void take_changes(watch_entry& w, std::size_t max_changes, watch_batch& batch) {
  const change_run* const shared = shared_changes(w);
  const std::uint64_t before = w.next;
  const auto fits = [&](const change& c) {
    return batch.changes.size() < max_changes ||
           (!batch.changes.empty() && batch.changes.back().revision() == c.revision());
  };
  for (; !w.replayed.empty() && fits(w.replayed.front()); w.replayed.pop_front())
    give(w, w.replayed.front(), batch);
  if (shared && w.replayed.empty() && !w.gap)
    for (; w.next < shared->end() && fits(shared->at(w.next)); ++w.next) give(w, shared->at(w.next), batch);
  if (!w.ended && w.from && w.next != before) move_watch(*w.from, before, &w.next);
}

// A portion of the difference; others wait for the lock meanwhile. Returns it when it is done, to be
// destroyed without the lock.
[[nodiscard]] inline std::unique_ptr<snapshot_gap> take_difference(watch_entry& w, std::size_t max_changes,
                                                                   watch_batch& batch) {
  constexpr std::size_t portion = 256;
  const std::uint64_t revision = w.gap->revision();
  batch.anew = w.gap->anew() && !w.gap->begun();
  // With a part of a difference its client holds the state of no revision: there is none to go on after.
  if (w.full) w.through = 0;
  const bool done =
      w.gap->take(std::min(max_changes, portion), [&](const kept_change& c) { give(w, c, batch); });
  if (!batch.changes.empty()) batch.first = batch.last = revision;
  batch.from_snapshot = !batch.changes.empty() || batch.anew;
  if (!done) return nullptr;
  w.through = revision;
  return std::move(w.gap);
}

// Whatever its client knows, it gets all that there is in this state.
inline void begin_anew(watch_entry& w, const map_snapshot& now) {
  w.replayed.clear();
  w.gap = std::make_unique<snapshot_gap>(std::nullopt, now, w.what);
  w.through = 0;
  w.claimed = {};
}

}  // namespace confman::detail
