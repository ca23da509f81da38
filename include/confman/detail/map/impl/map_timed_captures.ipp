// These functions capture a map's state just before the first entry after a given time.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

CONFMAN_DECL void map_state::capture_at(const std::shared_ptr<timed_capture>& wanted) {
  timed_.push_back(wanted);
  end_timed_captures();
}

CONFMAN_DECL void map_state::end_timed_captures() {
  std::erase_if(timed_, [last = last_stamp()](const std::weak_ptr<timed_capture>& each) {
    const std::shared_ptr<timed_capture> wanted = each.lock();
    return !wanted || (wanted->ended = last > wanted->time);
  });
}

// A command's time counts only if its session accepts it, which is not known yet. So the state is captured
// before each entry that may pass the time, and the last of those captures is the right one.
CONFMAN_DECL void map_state::capture_before(const entry& e) {
  end_timed_captures();
  std::int64_t latest = extra_.stamps.started() ? extra_.stamps.at(e.index.value()) : 0;
  if (e.type == entry_type::command)
    if (const result<command_view> command = decode(e.payload, reads_);
        command && (command->guarded || command->kind == command_kind::time))
      latest = std::max(latest, command->timestamp);
  for (const std::weak_ptr<timed_capture>& each : std::vector(timed_)) {  // publish() may change the list.
    const std::shared_ptr<timed_capture> wanted = each.lock();
    if (!wanted || latest <= wanted->time) continue;
    if (wanted->before_publish) wanted->before_publish(last_stamp());
    publish();
    // Unlike capture(), this omits the erasures. They would cost each partition a scan of the watch history.
    wanted->state = map_capture(snapshot(), sessions_->image(), uploads_.images(), clock_, extra_,
                                live_.image(), erasure_bounds(next_.at.index.value()), hidden_);
  }
}

CONFMAN_DECL void map_state::skip_timed_captures() {
  for (const std::weak_ptr<timed_capture>& each : timed_)
    if (const std::shared_ptr<timed_capture> wanted = each.lock()) wanted->state.reset();
  end_timed_captures();
}

}  // namespace confman::detail
