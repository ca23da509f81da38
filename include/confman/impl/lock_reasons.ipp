// How the desk tells why somebody doesn't get a lock.
#pragma once

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>

#include "confman/impl/lock_desk.ipp"

namespace confman::detail {

inline constexpr const char* taken_twice =
    "this thread already holds the lock, and locks aren't recursive: release it first, or use the existing "
    "held_lock";

CONFMAN_DECL failure working_desk::too_late(const waiter& who) {
  const std::string time = who.how.wait->count() > 0 ? fmt::format(" in {} ms", who.how.wait->count()) : "";
  const auto say = [&who](errc code, const std::string& what) { return of_lock(who.key, {code, what}); };
  if (waits_for_itself(who)) return say(errc::lock_taken, taken_twice);
  const std::optional<map_entry> holder = queues_.at(who.key).places.first(map_.snapshot());
  if (holder && holder->key() != who.place) {
    const std::string name = holder->value().empty() ? "somebody" : detail::quoted(holder->value());
    return say(errc::lock_taken, fmt::format("the lock wasn't free{}: {} at node {} holds it or is next in "
                                             "the queue; wait longer (lock_options.wait)",
                                             time, name, holder->author().value()));
  }
  if (who.revision != 0)
    return say(errc::lock_taken, "the lock wasn't free" + time + ": wait longer (lock_options.wait)");
  if (!map_.status().leader) return say(errc::no_leader, failure(errc::no_leader).what);
  return say(errc::timed_out, "nobody holds the lock, but the cluster didn't answer" + time +
                                  ": wait longer (lock_options.wait). If this is the cluster's first lock, "
                                  "all members must be running");
}

CONFMAN_DECL bool working_desk::waits_for_itself(const waiter& who) const {
  const auto found = taken_.find(who.key);
  const std::shared_ptr<lock_place> place = found == taken_.end() ? nullptr : found->second.lock();
  return place && place->taker == who.thread && !place->released && place->session.alive();
}

// No error, and not at once: the thread may have passed its lock to another one, which will release it.
CONFMAN_DECL void working_desk::tell_if_it_waits_for_itself(const waiter_ptr& who) {
  if (!waits_for_itself(*who)) return;
  later(who->how.time_to_live, [weak = std::weak_ptr(who)](working_desk& self) {
    const waiter_ptr still = weak.lock();
    if (still && still->answer && self.waits_for_itself(*still))
      self.report(of_lock(still->key, {errc::would_deadlock, std::string("still waiting: ") + taken_twice}));
  });
}

}  // namespace confman::detail
