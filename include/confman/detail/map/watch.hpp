// Watches: the changes of some keys, in order, without gap or duplicate, or an explicit end that says why.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/timeline_label.hpp"
#include "confman/detail/map/watch_buffer.hpp"
#include "confman/detail/map/watch_selection.hpp"
#include "confman/error.hpp"

namespace confman::detail {

using watch_id = tagged<struct watch_id_tag>;

// Where a watch begins if the changes after its revision aren't known one by one any more.
struct watch_start {
  std::optional<map_snapshot> before;  // the state at that revision, if it is known
  map_snapshot now;
};

// Distributes the changes of one map. The map's writer calls stage(), announce() and dispatch(); everything
// else may be called from any thread, also from a notification. A mutex guards the watches; reads of keys
// never come here. Does no I/O, starts no thread.
class watch_hub {
 public:
  // Called on the writer's thread (see notify_many_by()), without the lock, after the changes are visible to
  // readers of the map: when a watch that had nothing to take has something. Must not throw. May still run
  // while another thread removes the watch.
  using notify_function = std::function<void()>;

  // `map` owns the hub. Without one, a watch ends with compacted wherever the hub would have to read the
  // keys.
  explicit watch_hub(history_limits limits = {}, const map_reader* map = nullptr)
      : limits_(limits), map_(map) {}
  CONFMAN_DECL ~watch_hub();
  watch_hub(const watch_hub&) = delete;
  watch_hub& operator=(const watch_hub&) = delete;

  // Watches the keys that start with `prefix` ("" or "/": all of them): the changes after revision `after`,
  // or from now on. `after` may be the current revision of the map, as read through a guard or snapshot. A
  // watch from the past may have something at once: take() after add(), it isn't notified. Errors: compacted
  // (the history doesn't reach back, and these keys may have changed meanwhile; names floor()),
  // revision_in_future, stopped. `past_snapshots`: see restart().
  [[nodiscard]] CONFMAN_DECL result<watch_id> add(std::string_view prefix, std::optional<std::uint64_t> after,
                                                  watch_limits limits, notify_function notify,
                                                  bool past_snapshots = false);
  // The same for several keys and prefixes. With `from` the watch first gets the difference that this stands
  // for; see begin_watch(). A watch of another timeline gets a full resync, or fails with compacted if it
  // needs every change. Further errors: bad_option, key_* (there can't be such keys).
  [[nodiscard]] CONFMAN_DECL result<watch_id> add(const watch_options& what, watch_limits limits,
                                                  notify_function notify,
                                                  std::optional<watch_start> from = std::nullopt);

  // Takes what is there, at most `max_changes` (but never part of a revision). A watch that fell behind gives
  // all it had buffered, then watch_lagged; a watch that was removed, or whose hub was closed, gives stopped.
  [[nodiscard]] CONFMAN_DECL change_batch
  take(watch_id id, std::size_t max_changes = std::numeric_limits<std::size_t>::max());
  // The same into an empty batch, with all that a watch of watch_options gets.
  CONFMAN_DECL void take(watch_id id, std::size_t max_changes, watch_batch& batch);

  // Without a watch: the changes of `prefix` after revision `after`, up to `last`. Errors, without a text:
  // compacted, revision_in_future (`last` isn't dispatched yet).
  [[nodiscard]] CONFMAN_DECL std::error_code recall(std::string_view prefix, std::uint64_t after,
                                                    std::uint64_t last, std::vector<change>& into) const;

  // Returns the timeline of the map's revisions, or 0 while it is unknown.
  [[nodiscard]] timeline_id timeline() const noexcept {
    return timeline_id(timeline_.load(std::memory_order_acquire));
  }
  // Sets the timeline, and checks the watches that began while it was unknown; it notifies them on this
  // thread. If another timeline was known, call it just before the map adopts the new timeline's state: the
  // revisions so far keep the old one, and the watches get the difference.
  CONFMAN_DECL void set_timeline(timeline_id id);

  // Returns the revision up to which the hub has seen the changes. The map may briefly be ahead of it.
  [[nodiscard]] CONFMAN_DECL std::uint64_t dispatched() const;
  // Returns what is known about the erasures under `prefix`, up to `through` or the last dispatch(),
  // whichever is earlier.
  [[nodiscard]] CONFMAN_DECL erasure_bounds erasures(
      std::string_view prefix = {}, std::uint64_t through = std::numeric_limits<std::uint64_t>::max()) const;

  // `elsewhere` runs work() on a thread of its own: it tells many watches of a change in the writer's place.
  // False: it doesn't, then the writer does it. Before the first change.
  using runner = std::function<bool(std::function<void()> work)>;
  void notify_many_by(runner elsewhere) { elsewhere_ = std::move(elsewhere); }

  // Ends a watch and frees its buffer. Unknown ids are ignored.
  CONFMAN_DECL void remove(watch_id id);

  // Ends the current watches with `why` and notifies them. New watches may still be added.
  CONFMAN_DECL void interrupt(const failure& why);
  // Ends all watches with errc::stopped and notifies them; add() is refused from now on.
  CONFMAN_DECL void close();

  // The history holds every change after this revision.
  [[nodiscard]] CONFMAN_DECL std::uint64_t floor() const;
  // How many watches there are.
  [[nodiscard]] CONFMAN_DECL std::size_t size() const;
  struct figures {
    std::size_t watches = 0;
    std::uint64_t lagged = 0;  // watches that ever ended with watch_lagged
    std::size_t history_bytes = 0;
  };
  [[nodiscard]] CONFMAN_DECL figures measure() const;

  // Writer: whether a watch wants to know what puts have replaced. It costs nothing until the first one does.
  [[nodiscard]] bool wants_replaced() const noexcept {
    return wants_replaced_.load(std::memory_order_relaxed);
  }
  // Writer: a change of the batch being applied. Revisions never go back. `before`: of a put, what the key
  // held. That isn't kept if it is large, since the map is rid of it. `previous`: see kept_change.
  void stage(change c, map_entry before = {}, std::uint64_t previous = 0) {
    if (before && before.value().size() > max_piece_bytes) before = {};
    staged_.push_back({std::move(c), std::move(before), previous});
  }
  // Returns the changes of the batch that is being applied. Only the writer may call it.
  [[nodiscard]] std::span<const kept_change> staged() const noexcept { return staged_; }
  // Copies the history of `twin`, a hub of the same map, if that has the same revision and reaches further
  // back. The caller must be the writer of both hubs.
  CONFMAN_DECL void extend_history(const watch_hub& twin);

  // Writer: the next dispatch() shortens the history until it has no change up to `revision` of the key
  // `what`, or of the keys below it if it ends in '/'. Running watches still get these changes.
  void purge(std::string what, std::uint64_t revision) { purges_.emplace_back(std::move(what), revision); }
  [[nodiscard]] const auto& purges() const noexcept { return purges_; }
  // Writer: `revision` is about to become visible to readers of the map.
  void announce(std::uint64_t revision) noexcept { announced_.store(revision, std::memory_order_release); }
  // Writer: these prefetch what the next `count` changes push out of the history, first the changes and then
  // their records.
  CONFMAN_DECL void prefetch_changes(std::size_t count) const noexcept;
  CONFMAN_DECL void prefetch_records(std::size_t count) const noexcept;
  // Writer: everything staged is visible up to the announced revision: into the history and to the watches.
  CONFMAN_DECL void dispatch();
  // Writer: the state `before` was replaced by `after`, which was announced and is visible. The history
  // starts there. Watches that haven't been offered everything up to there end with compacted; those that
  // have go on. So do those added with `past_snapshots`: they get the difference first, and hold on to both
  // states until they have taken it; who has taken a part of it when the next snapshot comes ends with
  // compacted, too, or gets a full resync if it was added with watch_options. No watch ends if take() can
  // prove that it has missed nothing. `erased` covers the erasures up to `after`, if they are known.
  // Precondition: nothing is staged.
  CONFMAN_DECL void restart(const map_snapshot& before, const map_snapshot& after,
                            std::optional<erasure_bounds> erased = std::nullopt);
  // Writer: what the last dispatch() or restart() dropped from the history, for the writer to free.
  [[nodiscard]] std::vector<map_entry>& forgotten() noexcept { return forgotten_; }

 private:
  using watch_pointer = std::shared_ptr<detail::watch_entry>;
  using watch_list = std::vector<watch_pointer>;
  using buffer = detail::watch_buffer;
  using buffer_pointer = std::shared_ptr<buffer>;

  struct text_hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const noexcept {
      return std::hash<std::string_view>{}(text);
    }
  };
  // By prefix or key; there are several of one where the limits differ, or what else they have.
  using buffer_index =
      std::unordered_map<std::string, std::vector<buffer_pointer>, text_hash, std::equal_to<>>;
  using selection = detail::watch_selection;
  using guard = std::unique_lock<std::mutex>;

  CONFMAN_DECL result<watch_id> add(watch_pointer w, std::optional<std::uint64_t> after);
  // All of them under the mutex, but for notify().
  // Gives a watch the changes after its revision, and subscribes it to the later ones.
  CONFMAN_DECL void enter(const watch_pointer& w);
  // Takes a watch out of its buffer, and drops all that it has not taken.
  CONFMAN_DECL void detach(const watch_pointer& w);
  // Returns whether it is certain that no selected key has changed after `after`, up to floor_. It releases
  // the lock while it reads the keys.
  [[nodiscard]] CONFMAN_DECL bool missed_nothing(const selection& what, std::uint64_t after,
                                                 guard& lock) const;
  // Checks the erasures and the history for missed_nothing().
  [[nodiscard]] CONFMAN_DECL bool may_have_forgotten(const selection& what, std::uint64_t after,
                                                     const std::optional<map_snapshot>& state) const;
  // Continues a watch that a snapshot has ended, if it has missed nothing. It may release the lock meanwhile.
  [[nodiscard]] CONFMAN_DECL bool rejoin(const watch_pointer& w, guard& lock);
  // Starts a full resync for a watch of another timeline, or returns why it must end. Such a watch must be in
  // no buffer.
  [[nodiscard]] CONFMAN_DECL failure check_timeline(detail::watch_entry& w) const;
  [[nodiscard]] CONFMAN_DECL timeline_id timeline_of(const detail::watch_entry& w) const;
  CONFMAN_DECL void replay(detail::watch_entry& w) const;
  CONFMAN_DECL void join(const watch_pointer& w);
  CONFMAN_DECL void join_early(std::uint64_t before);
  CONFMAN_DECL void leave(const watch_pointer& w);
  // To those that `buffers` has for this text, which is the change's key or the beginning of it.
  CONFMAN_DECL void offer(const buffer_index& buffers, std::string_view text, const detail::kept_change& c,
                          std::vector<watch_list>& to_notify);
  CONFMAN_DECL void offer(buffer& f, const detail::kept_change& c, std::vector<watch_list>& to_notify);
  // how(keys) says how; a watch from `spared` on, that hasn't joined yet, goes on.
  CONFMAN_DECL void end_all(const std::function<detail::watch_ending(const selection&)>& how,
                            std::uint64_t spared, std::vector<watch_list>& to_notify);
  // Removes the watches that continue across a snapshot from their buffers.
  CONFMAN_DECL watch_list bridge(const map_snapshot& before, const map_snapshot& after,
                                 watch_list& to_notify);
  // Calls `visit` with the buffers of each indexed prefix or key.
  template <class Visitor>
  void for_each_group(Visitor&& visit);
  CONFMAN_DECL std::vector<buffer_pointer>& group_of(const selection::part& part);
  CONFMAN_DECL void unlink(const buffer_pointer& f);
  CONFMAN_DECL void trim_history();
  CONFMAN_DECL void forget_purged();
  CONFMAN_DECL void forget_oldest();
  CONFMAN_DECL void notify(std::vector<watch_list>&& lists);

  const history_limits limits_;
  const map_reader* const map_;
  std::vector<std::pair<std::string, std::uint64_t>> purges_;  // the writer's

  std::vector<detail::kept_change> staged_;  // the writer's
  std::vector<map_entry> forgotten_;         // the writer's
  std::atomic<std::uint64_t> announced_{0};  // set by the writer before it publishes
  std::atomic<bool> wants_replaced_{false};  // since the first watch with watch_options
  std::atomic<std::uint64_t> timeline_{0};   // changed under the mutex

  mutable std::mutex mutex_;   // guards everything below
  std::uint64_t current_ = 0;  // dispatched up to here
  std::uint64_t floor_ = 0;
  std::deque<detail::kept_change> history_;
  erasure_bounds erasures_;  // It summarizes the erasures up to floor_.
  // The revisions up to previous_through_ belong to previous_timeline_, if that is set.
  timeline_id previous_timeline_;
  std::uint64_t previous_through_ = 0;
  std::size_t history_bytes_ = 0;
  std::uint64_t lagged_ = 0;
  bool closed_ = false;
  watch_id last_id_;
  std::unordered_map<watch_id, watch_pointer> watches_;
  // Watches of a revision that is announced, but not dispatched: they join when it is.
  watch_list early_;
  // The buffers of active watches, indexed by prefix length and then by prefix, so a change costs one lookup
  // per length in use. A buffer with several prefixes and keys is listed under each.
  std::map<std::size_t, buffer_index> by_length_;
  buffer_index by_key_;
  std::vector<buffer_pointer> over_;  // the buffers that a change has left without a watch
  runner elsewhere_;
};

// Begins a watch on `map`, a map_reader, that may go on after any revision: if the changes since then aren't
// known one by one any more, it gets the difference as far as the map knows it, else everything anew, as it
// does after revision 0. Errors: those of add(); compacted only with every_change. `caught_up`: this member
// has all that was committed when the revision was given out; one in the future is then of another cluster,
// such as that of which this is a restored copy. If such a member knows no timeline, it cannot confirm one.
template <class Map>
[[nodiscard]] result<watch_id> begin_watch(Map& map, const watch_options& what, watch_limits limits,
                                           const watch_hub::notify_function& notify, bool caught_up = false) {
  const bool unconfirmed =
      caught_up && what.after && what.timeline && what.timeline != no_timeline && !map.timeline();
  if (unconfirmed && what.every_change)
    return failure(errc::compacted,
                   "watch after revision " + std::to_string(*what.after) +
                       ": this process knows no timeline, because release 0.2.0 has bootstrapped its cluster "
                       "or sends its data, so it can't confirm the watch's; read the keys again, and watch "
                       "after the revision of that read, without the old timeline");
  std::optional<watch_start> from;
  if (unconfirmed) from = watch_start{std::nullopt, map.snapshot()};
  for (;;) {
    result<watch_id> added = map.watches().add(what, limits, notify, std::move(from));
    if (added || !what.after) return added;
    // Also if the history has moved on past the state that was taken for the try before.
    const std::error_code why = added.error().code;
    const bool unheard_of = why == errc::revision_in_future && caught_up;
    if (unheard_of && what.every_change)
      return failure(why,
                     "watch after revision " + std::to_string(*what.after) +
                         ": this cluster has never had that revision, perhaps because it was restored from a "
                         "backup; read the keys again, and watch after the revision of that read");
    if (what.every_change || (why != errc::compacted && !unheard_of)) return added;
    std::optional<map_snapshot> before;
    if (*what.after != 0 && !unconfirmed)
      if (result<map_snapshot> known = map.at(*what.after)) before = *std::move(known);
    from = watch_start{std::move(before), map.snapshot()};
  }
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/watch.ipp"
#include "confman/detail/map/impl/watch_resume.ipp"
#endif
