// This header declares the functions of a map that watch keys for changes.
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

// Reports a usage error to on_event and on_log, for a call that cannot return one.
CONFMAN_DECL void report_to_application(const any_node& node, const std::shared_ptr<event_gate>& events,
                                        failure mistake);

// Returns the function that tells on_event and on_log when the watch `name` ends with an error. It does
// nothing after an orderly stop, or once the map has destroyed `quota`.
[[nodiscard]] CONFMAN_DECL watch_end_function report_watch_end(std::weak_ptr<any_node> node,
                                                               std::weak_ptr<event_gate> events,
                                                               std::weak_ptr<event_quota> quota,
                                                               std::string name);

}  // namespace detail

// This is a base class of any_config_map that watches keys. A watch delivers changes in order, without gaps
// or duplicates, until its handle is destroyed. A batch with an error is the last one. on_event and on_log
// then also receive a warning (at most 20 per minute), except after an orderly stop or in a forked child.
//
// A callback runs on its associated executor, by default the map's, one call at a time. It must not throw.
// If it does, the exception propagates to the application's executor, or goes to on_event if the map has its
// own callback thread, and the watch continues.
//
// Threads: Any thread may start a watch. Lifetime: A handle or reader may outlive the map.
template <class Map>
class watching {
 public:
  // --- watches ---

  // Calls on_change(const change_batch&) for every change under `prefix` after the current local revision. A
  // watch that starts before a restarted member has replayed its log also receives those old changes. If no
  // valid key can begin with `prefix`, the watch delivers no changes, and on_event reports the mistake.
  // Errors in the last batch: compacted, watch_lagged, stopped, process_forked.
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, OnChange on_change) const {
    return begin(prefix, std::nullopt, std::move(on_change));
  }
  // Calls on_change(const change_batch&) for every change under `prefix` after `after_revision`. These
  // changes must still be in the watch history. Call it once the map is ready(), or use watch_options, which
  // waits. Errors in the last batch: revision_in_future (this member has not reached `after_revision`),
  // compacted, watch_lagged, stopped, process_forked.
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, std::uint64_t after_revision,
                                   OnChange on_change) const {
    return begin(prefix, after_revision, std::move(on_change));
  }
  // Calls on_change(const change_batch&) for every change under `prefix` after the current local revision,
  // and continues after a snapshot transfer. If this member lags and receives a snapshot, the watch does not
  // fail with compacted, but delivers the diff in batches with `from_snapshot` set. The old state stays in
  // memory until the callback has received that diff.
  template <class OnChange>
  [[nodiscard]] watch_handle watch(key_prefix prefix, across_snapshots_t, OnChange on_change) const {
    return begin(prefix, std::nullopt, std::move(on_change), true);
  }

  // Watches several keys and prefixes as one ordered stream that can start after any revision, as in
  // `map.watch({.keys = {"/a"}, .after = 7}, f)`. The callback takes a const watch_batch&, or a const
  // change_batch& if it does not need the previous values.
  //
  // If the individual changes are no longer available, or this member receives a snapshot, the watch
  // continues with a diff (batch.from_snapshot) or a full resync (batch.anew). If the member has not reached
  // `after` or is not running yet, the watch waits until it has caught up. If the cluster has never had that
  // revision, or has another timeline, for example after a restore(), the watch begins with a full resync.
  // Errors in the last batch: watch_lagged (only without `after`, or with every_change), bad_option, key_*,
  // stopped, process_forked. With every_change, the watch can also fail with compacted, or with
  // revision_in_future if the cluster has never had the revision.
  template <class OnChange, std::same_as<watch_options> What = watch_options>  // {} remains a prefix.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is public
  [[nodiscard]] watch_handle watch(What what, OnChange on_change) const {
    report_bad_prefix(what);
    return detail::start_watch(self().node_, what, target<watch_batch>(what, std::move(on_change)));
  }
  // Watches several keys and prefixes, and returns a reader from which you request each batch, as in
  // `co_await reader.next(token)`. It starts, resumes and fails like a watch_options watch with a callback.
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
      detail::report_to_application(*self().node_, self().events_, std::move(mistake));
  }
  // A prefix without a leading '/' needs no report, because it ends this kind of watch with an error.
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
