#include "files/sync_schedule.hpp"

#include <algorithm>

namespace confman::cli {
namespace {

std::chrono::seconds doubled_pause(std::chrono::seconds pause) {
  return std::clamp(2 * pause, sync_schedule::least_pause, sync_schedule::most_pause);
}

}  // namespace

sync_schedule::sync_schedule(std::chrono::milliseconds settle, bool reload_is_owed)
    : settle_(settle), reload_at_(reload_is_owed ? at_once : never) {}

sync_schedule::step sync_schedule::next(time_point now) const {
  const bool refresh_is_due = now >= std::min({refresh_at_, settled_at_, overdue_at_});
  // The refresh goes first, so that one reload covers both. The two then alternate, so neither starves.
  if (now >= reload_at_ && (reload_has_turn_ || !refresh_is_due)) return step::reload;
  if (refresh_is_due) return step::refresh;
  return now >= inspect_at_ ? step::inspect : step::wait;
}

void sync_schedule::changed(time_point now) {
  settled_at_ = now + settle_;
  overdue_at_ = std::min(overdue_at_, now + most_settle_times * settle_);
}

void sync_schedule::refreshed(time_point now, refresh_end end) {
  refresh_at_ = settled_at_ = overdue_at_ = never;
  reload_has_turn_ = true;
  refresh_pause_ = end == refresh_end::failed ? doubled_pause(refresh_pause_) : std::chrono::seconds();
  if (end == refresh_end::failed) refresh_at_ = now + refresh_pause_;
  // The client has its own backoff for members that are down.
  if (end == refresh_end::unavailable) refresh_at_ = now + least_pause;
  if (end != refresh_end::written) return;
  reload_at_ = at_once;  // The new content may be what a failing command needs.
  reload_pause_ = {};
}

void sync_schedule::reloaded() {
  reload_at_ = never;
}

std::chrono::seconds sync_schedule::reload_failed(time_point now) {
  reload_has_turn_ = false;
  reload_pause_ = doubled_pause(reload_pause_);
  reload_at_ = now + reload_pause_;
  return reload_pause_;
}

// A program that rewrites the file after every reload would otherwise be reloaded once a second.
void sync_schedule::inspected(time_point now, bool edited) {
  inspect_pause_ = edited ? doubled_pause(inspect_pause_) : std::chrono::seconds();
  inspect_at_ = now + std::max(inspect_pause_, least_pause);
  if (edited) refresh_at_ = at_once;
}

}  // namespace confman::cli
