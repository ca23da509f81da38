// Simulates clients that read earlier revisions. Each result must match what was committed up to that
// revision, or report that it was compacted.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/sim/detail/history.hpp"
#include "confman/sim/detail/node.hpp"

namespace confman::sim::detail {

// What members say of the past, next to the committed changes (invariants 24 and 25). Throws violation.
class past_account {
 public:
  past_account(const history& committed, const trace& log) : committed_(committed), trace_(log) {}

  // What a map knew when it was asked.
  struct reach {
    std::uint64_t oldest = 0;
    std::uint64_t now = 0;
  };

  // The answer of map_state::at(revision).
  void on_answer(node_id at, std::uint64_t revision, const result<map_snapshot>& then,
                 const reach& known) const;
  // A version of the map, which may be held for long.
  void compare(node_id at, const map_view& then) const;
  // The answer of map_state::diff(from, to, "/k"); from <= to.
  void on_difference(node_id at, std::uint64_t from, std::uint64_t to,
                     const result<std::vector<difference>>& told, const reach& known) const;
  // The answer of map_state::history().
  void on_history(node_id at, std::uint32_t key, const std::vector<change>& changes,
                  const reach& known) const;

 private:
  [[noreturn]] void fail(node_id at, std::uint64_t revision, const std::string& what) const;

  const history& committed_;
  const trace& trace_;
};

// What they draw changes nothing for the rest of the world, and what they read neither.
class past_readers {
 public:
  // Both must outlive it.
  past_readers(environment& world, const std::vector<std::unique_ptr<node>>& nodes)
      : world_(world), nodes_(nodes), own_(dice(world.plan.seed).fork(7)) {}

  // A client looks up.
  void turn();
  // The end of the world: every member is asked.
  void finish();

 private:
  void read(const node& at);

  environment& world_;
  const std::vector<std::unique_ptr<node>>& nodes_;
  dice own_;
  past_account account_{world_.clients, world_.log};
  // Some versions are held while the map goes on, and its process may end.
  std::deque<std::pair<node_id, map_snapshot>> held_;
};

}  // namespace confman::sim::detail
