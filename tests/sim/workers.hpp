// The processes that share the seeds of a run. Windows has no fork(): there this process is the only one.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "report.hpp"

namespace workers {

// How many of them there will be; `wanted` is 0 for one on each processor.
[[nodiscard]] unsigned count(unsigned wanted);

[[nodiscard]] double now_seconds();

struct task {
  std::uint64_t seeds;  // of all together
  bool keep_going;      // else a failure in one ends the others
  // Does the part with this number. False: it failed.
  std::function<bool(unsigned number, report::share& result)> work;
};

// Runs one worker for each of the shares, and fills them. False: one failed.
[[nodiscard]] bool run(const task& what, std::vector<report::share>& shares);

}  // namespace workers
