// Pending reads wait for a read index, if they need one, and then until the state has reached that index.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

class read_waiters {
 public:
  [[nodiscard]] std::size_t size() const noexcept { return asked_.size() + until_applied_.size(); }

  // Waits for an answer of the core.
  CONFMAN_DECL read_id ask(read_operation& operation);
  void forget(read_id id) { asked_.erase(id); }
  // The core answered; null if nobody waits any more.
  [[nodiscard]] CONFMAN_DECL read_operation* answered(read_id id);

  void wait_until_applied(log_index index, read_operation& operation) {
    until_applied_.emplace(index, &operation);
  }
  [[nodiscard]] CONFMAN_DECL std::vector<read_operation*> applied(log_index index);

  struct taken_reads {
    std::vector<read_operation*> operations;
    std::vector<read_id> asked;  // of those, what the core was asked and need not answer any more; sorted
  };
  template <class Pick>
  [[nodiscard]] taken_reads take_if(Pick&& pick) {
    taken_reads taken;
    take_from(asked_, pick, [&](const auto& waiting) {
      taken.operations.push_back(waiting.second);
      taken.asked.push_back(waiting.first);
    });
    take_from(until_applied_, pick, [&](const auto& waiting) { taken.operations.push_back(waiting.second); });
    return taken;
  }

 private:
  template <class Map, class Pick, class Take>
  static void take_from(Map& map, Pick& pick, Take&& take) {
    for (auto it = map.begin(); it != map.end();) {
      if (!pick(*it->second)) {
        ++it;
        continue;
      }
      take(*it);
      it = map.erase(it);
    }
  }

  read_id last_;
  std::map<read_id, read_operation*> asked_;
  std::multimap<log_index, read_operation*> until_applied_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/read_waiters.ipp"
#endif
