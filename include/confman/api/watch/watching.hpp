// The functions of a map that tell of changes.
#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/detail/watch/watch_events.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

class event_gate;

// Tells on_event and on_log of a mistake in a call that can't return one.
CONFMAN_DECL void tell_application(const any_node& node, const std::shared_ptr<event_gate>& events,
                                   failure mistake);

// Returns the function that tells on_event and on_log when the watch `name` ends with an error. It does
// nothing after an orderly stop, or once the map has destroyed `quota`.
[[nodiscard]] CONFMAN_DECL watch_end_function report_watch_end(std::weak_ptr<any_node> node,
                                                               std::weak_ptr<event_gate> events,
                                                               std::weak_ptr<event_quota> quota,
                                                               std::string name);

}  // namespace detail

// Part of any_config_map. Threads: any. Lifetime: a handle may outlive the map.
template <class Map>
class watching {
 public:
  // --- watches ---

  // Calls on_change(const change_batch&) for every change under `prefix` (one with which no key can begin
  // never has any, and on_event says so), in order, without gap or duplicate, until the handle is destroyed:
  // from now on, or from after a revision within the history kept. It runs on on_change's associated executor
  // (by default the map's), one call at a time. It must not throw: what it throws ends up in the host's
  // executor, or where the map has a thread of its own in on_event, and the watch goes on. A batch with an
  // error (compacted, watch_lagged, revision_in_future, stopped, process_forked) is the last. "Now" is what
  // this member's map has: a watch that begins before the log is replayed, after a restart, is called for
  // those old changes, too, as a reader of the map sees them come. A caller that knows a revision already can
  // skip the changes up to it by watching after it, once the map is ready(): before, this member may not have
  // got so far, and the watch ends with revision_in_future; one of watch_options waits. Several prefixes go
  // into watch_options, see below.
  //
  // When a watch of any form delivers an error, on_event and on_log get a warning, too (at most 20 in a
  // minute). They get none after an orderly stop, or in the child of a fork().
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, OnChange on_change) const {
    return begin(prefix, std::nullopt, std::move(on_change));
  }
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, std::uint64_t after_revision,
                                   OnChange on_change) const {
    return begin(prefix, after_revision, std::move(on_change));
  }
  // From now on, and not ended with compacted when this member, far behind, is sent a snapshot:
  // `map.watch(prefix, confman::across_snapshots, f)` is then called with the difference first, in batches
  // with `from_snapshot`. Until it has taken that, the old state stays in memory.
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, across_snapshots_t, OnChange on_change) const {
    return begin(prefix, std::nullopt, std::move(on_change), true);
  }

  // Several keys and prefixes in one order, after any revision: `map.watch({.keys = {"/a"}, .after = 7}, f)`
  // calls f(const watch_batch&), as above; f may take a const change_batch&, and then isn't told what the
  // keys held before. If the changes since then aren't known one by one any more, or when this member is sent
  // a snapshot, the watch goes on with the difference (batch.from_snapshot), or with all that there is
  // (batch.anew). If this member hasn't reached that revision yet, or the map doesn't run yet, the watch
  // waits until it has caught up; one that the cluster has never had, such as from before a restore(), begins
  // anew. Errors in the last batch: watch_lagged (only without `after`, or with every_change), stopped,
  // process_forked; bad_option, key_* (there can't be such keys); with every_change compacted, and
  // revision_in_future (the cluster has never had it).
  template <class OnChange, std::same_as<watch_options> What = watch_options>  // so that {} is still a prefix
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is public
  [[nodiscard]] watch_handle watch(What what, OnChange on_change) const {
    report_bad_prefix(what);
    return detail::start_watch(self().node_, what, target<watch_batch>(what, std::move(on_change)));
  }
  // The same without a function: `co_await reader.next(token)`.
  [[nodiscard]] watch_reader watch(const watch_options& what) const {
    report_bad_prefix(what);
    return detail::start_reader(self().node_, what, self().owned_, on_end(what));
  }

 protected:
  watching() = default;
  ~watching() = default;

 private:
  [[nodiscard]] const Map& self() const noexcept { return static_cast<const Map&>(*this); }
  [[nodiscard]] std::shared_ptr<void> context() const {
    return self().owned_ ? self().owned_->keep_alive() : nullptr;
  }
  void report_bad_prefix(std::string_view prefix) const {
    if (failure mistake = detail::doubt_prefix(prefix))
      detail::tell_application(*self().node_, self().events_, std::move(mistake));
  }
  // What can be no key ends such a watch with an error, which says enough.
  void report_bad_prefix(const watch_options& what) const {
    for (const std::string& prefix : what.prefixes)
      if (prefix.starts_with('/')) report_bad_prefix(prefix);
  }
  template <class OnChange>
  [[nodiscard]] watch_handle begin(std::string_view prefix, std::optional<std::uint64_t> after_revision,
                                   OnChange&& on_change, bool over_snapshots = false) const {
    report_bad_prefix(prefix);
    return detail::start_watch(
        self().node_, prefix, after_revision,
        target<change_batch>({.prefixes = {std::string(prefix)}}, std::forward<OnChange>(on_change)),
        over_snapshots);
  }
  template <class Batch, class OnChange>
  [[nodiscard]] detail::watch_target target(const watch_options& what, OnChange on_change) const {
    auto made = detail::watch_target::of<Batch>(*self().node_, std::move(on_change), context());
    made.on_end = on_end(what);
    return made;
  }
  [[nodiscard]] detail::watch_end_function on_end(const watch_options& what) const {
    return detail::report_watch_end(self().node_, self().events_, end_events_, detail::watch_name(what));
  }

  const std::shared_ptr<detail::event_quota> end_events_ = std::make_shared<detail::event_quota>();
};

}  // namespace confman
