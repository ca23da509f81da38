// The store and the controller decide from these facts about a member's cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/detail/fleet/process_row.hpp"

namespace confman::detail::fleet {
class table;
}

namespace confman::detail::rollout {

// Members are given by their ids.
struct cluster_facts {
  std::uint64_t cluster = 0, timeline = 0;
  std::uint64_t leader = 0;  // It is 0 if no leader is known.
  std::uint64_t term = 0;
  std::vector<std::uint64_t> voters{};  // During a membership change, it has the old and the new ones.
  std::vector<std::uint64_t>
      unreachable{};     // The leader does not hear these members. Only it needs the list.
  bool complete = true;  // The table has the rows of all members: see fleet::peer_links::complete().
};

// Lifetime: build it for one call. Nothing keeps its references.
struct surroundings {
  const map_view& view;
  const fleet::table& rows;
  const catalog::catalog_set& catalogs;
  const cluster_facts& cluster;
  fleet::instant now{};
  std::int64_t wall_time = 0;  // It is in microseconds since 1970. It is only shown, and decides nothing.
};

// The controller remembers this about a rollout within one term.
struct stage_memory {
  std::uint64_t stage_revision = 0;
  fleet::instant stage_began{};
  std::optional<fleet::instant> stuck_since{};
  std::uint64_t proposed_for = 0;  // The last proposal expects this revision of the rollout's record.
  fleet::instant proposed_at{};
  std::optional<fleet::instant> awaiting_since{};  // The next trial has waited for a catalog since then.
  bool inherited = false;  // An earlier leader began the stage, at an unknown time before `stage_began`.
  std::optional<fleet::instant> last_end{};  // A slot was last opened at this time.
  // Only the fleet's health has held the stage since then.
  std::optional<fleet::instant> unhealthy_since{};
  std::optional<fleet::instant> first_end{};  // A slot was first opened at this time.
};

}  // namespace confman::detail::rollout
