// This header declares the options for acquiring a lock through a map (confman/lock.hpp) or a client.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace confman {

// These options set how long a lock request waits, and how long the lock survives an unresponsive holder.
struct lock_options {
  // The lock passes to the next waiter when the cluster has not heard from the holder for this time, plus a
  // margin for clock drift. The range is 10 times options.election_timeout to 10 minutes. 0 selects 10 s, or
  // the minimum if that is longer. A shorter time frees the lock sooner after a crash, but loses it more
  // often when a machine pauses.
  std::chrono::milliseconds time_to_live{};
  // The request waits at most this long. std::nullopt waits forever, and 0 or less does not wait.
  std::optional<std::chrono::milliseconds> wait{};
  // This text describes the holder. Other processes read it as holder()->value().
  std::string who{};
  // This callback runs when the lock is lost, or has not been renewed for two thirds of its time to live.
  // Use it to stop work that needs the lock. It runs where the map's callbacks run, and must not throw. If it
  // is set, a map or client that stops lets the lock expire instead of releasing it.
  std::function<void()> at_risk{};
};

}  // namespace confman
