// Random runs of processes that exchange messages, and which event happened before which.
#pragma once

#include <bitset>
#include <cstddef>
#include <optional>
#include <vector>

#include "confman/detail/core/random.hpp"

namespace clock_test {

inline constexpr std::size_t events_in_run = 100;
inline constexpr std::size_t processes_in_run = 4;

struct event {
  std::size_t process = 0;
  std::optional<std::size_t> message;  // this earlier event's was received just before: late, twice, or never
  std::bitset<events_in_run> history;  // what happened before this event, and itself
};

[[nodiscard]] inline std::vector<event> causal_run(confman::detail::random_source& random) {
  std::vector<event> run(events_in_run);
  std::vector<std::bitset<events_in_run>> known(processes_in_run);
  for (std::size_t i = 0; i < run.size(); ++i) {
    event& e = run[i];
    e.process = random.below(processes_in_run);
    if (i != 0 && random.below(3) == 0) {
      e.message = random.below(i);
      known[e.process] |= run[*e.message].history;
    }
    e.history = known[e.process].set(i);
  }
  return run;
}

// Calls f(i, j, whether i happened before j) for all pairs of different events.
template <class F>
void for_each_pair(const std::vector<event>& run, F f) {
  for (std::size_t i = 0; i < run.size(); ++i)
    for (std::size_t j = 0; j < run.size(); ++j)
      if (i != j) f(i, j, run[j].history[i]);
}

}  // namespace clock_test
