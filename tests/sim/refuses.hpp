// Shows that a check of the simulator can fail.
#pragma once

#include <doctest/doctest.h>

#include <string>

#include "confman/sim/violation.hpp"

namespace confman_test {

// Whether the action breaks an invariant. It must be this one, and the reason must have these words, because
// several checks share a number.
template <class Action>
[[nodiscard]] bool refuses(confman::sim::invariant which, const char* words, const Action& action) {
  try {
    action();
  } catch (const confman::sim::violation& v) {
    const std::string why = v.what();
    CAPTURE(why);
    CHECK(v.which() == which);
    CHECK(why.find(words) != std::string::npos);
    return true;
  }
  return false;
}

// Accepts any reason that names the invariant.
template <class Action>
[[nodiscard]] bool refuses(confman::sim::invariant which, const Action& action) {
  return refuses(which, confman::sim::name_of(which), action);
}

}  // namespace confman_test
