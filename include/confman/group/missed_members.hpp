// The members that a node without a leader misses, in words for the person who has to start them.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/core/raft_core.hpp"
#include "confman/error.hpp"
#include "confman/group/founding_guard.hpp"
#include "confman/group/operation.hpp"

namespace confman {

class missed_members {
 public:
  void heard(node_id from, tick_count now) { heard_[from] = now; }
  // This peer runs, and doesn't count this node among the members.
  void unknown_to(node_id peer, tick_count now) { refused_[peer] = now; }

  // Why there is no leader, as far as silent or refusing voters explain it; else nothing.
  [[nodiscard]] CONFMAN_DECL failure explain(const raft_core& core, const detail::founding_guard& founding,
                                             tick_count now) const;

  // The same, once a while, as an event: call it at every tick.
  [[nodiscard]] CONFMAN_DECL failure report(const raft_core& core, const detail::founding_guard& founding,
                                            tick_count now);

 private:
  static constexpr tick_count first_report = 10;  // election timeouts
  static constexpr tick_count later_reports = 200;

  [[nodiscard]] std::vector<member> silent(const configuration& members, node_id self, tick_count now,
                                           tick_count within) const;

  std::map<node_id, tick_count> heard_;
  std::map<node_id, tick_count> refused_;
  tick_count next_ = 0;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/group/impl/missed_members.ipp"
#endif
