// Provides sets of nodes, and network cuts between them.
#pragma once

#include <algorithm>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/sim/detail/decision.hpp"

namespace confman::sim::detail {

[[nodiscard]] inline bool in(node_set set, node_id id) {
  return (set >> id.value() & 1) != 0;
}
[[nodiscard]] inline node_set with(node_set set, node_id id) {
  return static_cast<node_set>(set | 1u << id.value());
}
// These decide without the others.
[[nodiscard]] inline bool is_majority(const std::vector<member>& voters, node_set of) {
  const auto in_it =
      std::count_if(voters.begin(), voters.end(), [of](const member& m) { return in(of, m.id); });
  return 2 * static_cast<std::size_t>(in_it) > voters.size();
}

inline void cut(decision& d, std::uint64_t from, std::uint64_t to) {
  d.links[from] = static_cast<node_set>(d.links[from] | 1u << to);
}

inline void cut_both(decision& d, std::uint64_t a, std::uint64_t b) {
  cut(d, a, b);
  cut(d, b, a);
}

}  // namespace confman::sim::detail
