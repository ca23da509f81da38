// If a step of a benchmark fails, an exception ends the run.
#pragma once

#include <stdexcept>
#include <string>
#include <thread>

#include "confman/error.hpp"
#include "samples.hpp"

namespace bench {

inline void require(const confman::failure& problem) {
  if (problem) throw confman::failure_exception(problem);
}

// Waits until `holds()` returns true, with `pause` between the calls. After `limit`, it throws `otherwise`.
template <class Condition>
void require_within(clock::duration limit, clock::duration pause, const std::string& otherwise,
                    Condition holds) {
  for (const auto begin = clock::now(); !holds(); std::this_thread::sleep_for(pause))
    if (clock::now() - begin > limit) throw std::runtime_error(otherwise);
}

}  // namespace bench
