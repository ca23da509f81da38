// Only the client suite uses these additions to the harness.
#pragma once

#include "net/client/harness.hpp"

namespace confman::testing {

// Returns the options of a client that learns no other addresses than these.
inline client_options only_at(std::vector<std::string> addresses) {
  client_options o = patient(std::move(addresses));
  o.learn_members = false;
  return o;
}

// Waits for at least `count` elements, and returns all of them.
template <class T>
std::vector<T> once_reached(const collected<T>& elements, std::size_t count) {
  REQUIRE(elements.reaches(count));
  return elements.all();
}

}  // namespace confman::testing
