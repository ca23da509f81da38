// Helpers that run an operation on a cluster of groups, and that list the commands in a log.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "unit/group/group.hpp"

namespace confman::testing {

template <class Cluster, class Operation>
void submit_and_tick(Cluster& c, std::uint64_t at, Operation& operation, int ticks) {
  c[at]->submit(operation);
  c.tick(ticks);
}

// Stops losing messages, and lets these ticks pass.
template <class Cluster>
void heal_and_tick(Cluster& c, int ticks) {
  c.lost = nullptr;
  c.tick(ticks);
}

// Submits the operation at one member, and requires that it has succeeded after these ticks.
template <class Cluster, class Operation>
void require_done(Cluster& c, std::uint64_t at, Operation& operation, int ticks) {
  submit_and_tick(c, at, operation, ticks);
  REQUIRE(operation.ended_with({}));
}

// Requires that the leadership has moved from one member to the other after these ticks.
template <class Cluster>
void require_transfer(Cluster& c, std::uint64_t from, std::uint64_t to, int ticks) {
  test_cluster_operation request(cluster_operation::action::transfer);
  request.target = node_id(to);
  require_done(c, from, request, ticks);
}

inline std::vector<command_view> commands_in(driven& d) {
  std::vector<command_view> found;
  const log_view& log = d->core().log();
  for (log_index i = log.first_index(); i <= log.last_index(); ++i)
    if (const auto c = decode(log.at(i).payload); log.at(i).type == entry_type::command && c)
      found.push_back(*c);
  return found;
}

// How many commands for this key are in a node's log.
inline std::ptrdiff_t commands_for(driven& d, std::string_view key) {
  return std::ranges::count(commands_in(d), key, &command_view::key);
}

}  // namespace confman::testing
