// How a lock is asked for: of a map (confman/lock.hpp) and of a client.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace confman {

// How long to wait for a lock, and how long it outlasts a silent holder.
struct lock_options {
  // After this time without a word of its holder the cluster gives the lock to the next one; a little later,
  // in fact, since clocks differ. At least 10 options.election_timeout, at most 10 minutes; 0: 10 s, or that
  // least if it is longer. With a shorter one the others wait less when a holder dies, and more locks are
  // lost when a machine stands still.
  std::chrono::milliseconds time_to_live{};
  // How long to wait for the lock; nothing: for ever; 0 or less: not at all.
  std::optional<std::chrono::milliseconds> wait{};
  // What the others read as holder()->value().
  std::string who{};
  // Called when the cluster hasn't confirmed the lock for two thirds of that time, so that it will be lost
  // soon, or is: to stop what must not go on without it. Where the map's callbacks run; must not throw.
  // A map or client that ends lets a lock with this function expire, and does not release it.
  std::function<void()> at_risk{};
};

}  // namespace confman
