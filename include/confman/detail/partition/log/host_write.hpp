// This file declares the writes that a host hands to its disk, and the replicas that it recovers at the
// start.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/detail/group/snapshot_transfer.hpp"
#include "confman/detail/group/snapshot_trigger.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

// This id names one replica of a group on this host. A replica that returns after it has left has a new
// generation and none of the old state. The founders' replicas and all of the directory group have generation
// 0.
struct replica_id {
  group_id group;
  std::uint32_t generation = 0;

  friend constexpr auto operator<=>(const replica_id&, const replica_id&) noexcept = default;
};

inline constexpr std::string_view replica_file_prefix = "group-";

// The names of the replica's snapshot files begin with this text.
[[nodiscard]] inline std::string file_prefix_of(const replica_id& id) {
  return std::string(replica_file_prefix) + std::to_string(id.group.value()) + '-' +
         std::to_string(id.generation) + '-';
}

// One step in the life of a replica's log.
struct replica_write {
  enum class action : std::uint8_t {
    create,  // the replica begins, empty; no other one of its group is there
    write,   // `batch`; its seq means nothing to the disk
    drop,    // the replica is gone, with its snapshots
  };

  action what = action::write;
  replica_id replica;
  write_batch batch;
  std::optional<log_place> released{};  // This is the entry before batch.release_before, if it is known.
};

// All that the groups of a host have to write, for one sync. A crash may keep any beginning of the steps, but
// no step without those before it. A group may have several steps.
using host_write = std::vector<replica_write>;

// A replica as the disk has it: the arguments of a group's constructor.
struct recovered_replica {
  replica_id id;
  recovered_log log;               // boot, incarnation and cluster aren't looked at
  std::shared_ptr<map_state> map;  // log.snapshot, with log.left executed
  std::optional<snapshot_file> newest;
  executed_entries since;
};

}  // namespace confman::detail
