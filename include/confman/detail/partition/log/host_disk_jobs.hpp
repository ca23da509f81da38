// A host gives these jobs to its disk. They and their answers are plain values that may cross threads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "confman/detail/core/ready.hpp"
#include "confman/detail/group/group_snapshots.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/log/host_write.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// --- the start ---

struct recovered_host {
  cluster_id cluster;
  incarnation_id incarnation;               // of the data directory
  std::uint64_t boot = 0;                   // 1 at its first start
  std::vector<recovered_replica> replicas;  // by group; each has passed check_recovered()
};

// --- the disk's thread ---

struct replica_fetch {
  replica_id replica;
  entry_fetch what;
};
using disk_job = std::variant<host_write, replica_fetch>;

// The host_write is durable, or why not. A failure ends all groups of the host.
struct disk_written {
  failure error;
};
// For group::fetched(). May hold fewer entries than `what.max_bytes` allows, but at least one.
struct disk_fetched {
  replica_id replica;
  entry_fetch what;
  result<std::vector<entry>> entries;
};
using disk_answer = std::variant<disk_written, disk_fetched>;

// --- the snapshots' thread: the calls of group_owner, and what the group wants to hear of each ---

struct snapshot_job {
  struct take {
    map_capture state;
    snapshot_meta meta;
  };
  struct settle {
    snapshot_file file;
    bool good = false;
    std::vector<snapshot_file> sent;
  };
  // Removes the replica's files. Only after the write that dropped it is durable, and as its last job.
  struct remove {};

  replica_id replica;
  std::variant<take, piece_read, piece_write, settle, remove> what;
};

// errc::sync_failed in any of these ends all groups of the host: they share the directory.
struct snapshot_answer {
  struct taken {
    result<snapshot_file> outcome;
  };
  struct read {
    piece_read what;
    result<shared_bytes> bytes;
  };
  struct received {
    node_id from;
    result<received_piece> outcome;
  };
  struct settled {
    failure error;
  };
  struct removed {
    failure error;  // worth an event, no more: the next start removes what is left
  };

  replica_id replica;
  std::variant<taken, read, received, settled, removed> what;
};

}  // namespace confman::detail
