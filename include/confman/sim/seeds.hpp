// run_seeds() runs an application in many simulation runs (worlds), one for each seed.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "confman/sim/application.hpp"
#include "confman/sim/scenario.hpp"

namespace confman::sim {

// A seed_range tells run_seeds() what to run. Threads and lifetime: It is a value type, like std::string.
struct seed_range {
  std::uint64_t first = 1;
  std::uint64_t count = 500;
  bool trace = false;   // If set, the run prints every event.
  bool shrink = false;  // If set, run_seeds() minimizes the failure of seed `first` and skips the range.
  std::string script;   // The script at this path, as written by shrinking, runs instead of the range.

  // Parses and removes "--seeds N", "--first S", "--trace", "--shrink S" and "--script FILE" from
  // `arguments`, and leaves all others. Returns false if a value is missing or is not a valid number.
  [[nodiscard]] bool take_arguments(std::vector<std::string>& arguments);
};

// This callback creates a fresh suite for each world, so that no state carries over. It may change the
// scenario that a seed has drawn. Changes are ignored for a script and for the trials of shrinking, which
// already include them.
using make_suite = std::function<application_suite(scenario& plan)>;

// Runs one world for each seed, on the calling thread, until one violates an invariant of confman or the
// application. It then prints the last events, and command lines that begin with `command` and replay or
// shrink the failure. Every 50th seed runs twice to check determinism. Shrinking takes up to 100 s and writes
// failure-SEED.txt to the working directory. Returns false if a run fails or the script cannot be read.
//
// If a world crashes or uses more than a minute of CPU time, its seed is reported and the process exits with
// status 1. The function installs signal handlers for this, so call it from a dedicated program. To run seeds
// in parallel, give several processes different ranges.
[[nodiscard]] bool run_seeds(const seed_range& seeds, const make_suite& make, const std::string& command);

}  // namespace confman::sim
