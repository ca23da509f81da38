// The fixed options of a Raft core.
#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

struct raft_options {
  cluster_id cluster;
  group_id group;
  node_id self;
  incarnation_id incarnation;              // of this data directory
  std::uint64_t boot = 1;                  // counts its starts, which makes request ids unique
  std::uint64_t seed = 1;                  // for election timeouts; should differ per node
  std::uint32_t heartbeat_ticks = 5;       // a leader speaks at least this often
  std::uint32_t election_ticks = 30;       // timeouts are drawn from [election_ticks, 2 * election_ticks)
  std::size_t max_append_bytes = 1 << 20;  // of entries in one append (a single larger entry still goes)
  std::size_t max_append_entries = 4096;
  std::size_t max_window_appends = 256;  // appends on their way to one follower
  std::size_t max_window_bytes = 16 << 20;
  std::size_t max_uncommitted_entries = 1 << 16;
  std::size_t max_uncommitted_bytes = 256 << 20;
  std::size_t max_pending_reads = 1 << 16;
  // In one ready. Between two of them the node reads messages and takes new writes, so that callers, disk and
  // wire have work while the rest is applied.
  std::size_t max_apply_entries = 128;
  // A learner may lack this many entries and still become a voter. Under heavier load it may lack more, if
  // it keeps up: it has all that was committed an election timeout earlier (progress::keeps_up).
  std::uint64_t promotion_lag = 256;
  // A leader looks this often, and not before it has led so long, for a voter of a higher priority to hand
  // over to; rounded up to whole election_ticks. 0: never.
  std::uint32_t priority_check_ticks = 300;
  // The first election of a cluster needs the vote of every bootstrap voter, so that a wiped data directory
  // can't pass for a new one (ADR 2). True: a majority will do. Only for a cluster that is started
  // for the first time with some of its members down; from then on a member that is wiped together with the
  // loss of another one can cost committed entries.
  bool first_election_by_majority = false;
  // Entries kept in memory for followers, see cost(). What is not applied or not durable yet stays whatever
  // it costs.
  std::size_t max_cached_bytes = 64 << 20;
  // The cache also drops entries beyond this size if no follower is known to need them.
  std::size_t max_spare_bytes = SIZE_MAX;
};

}  // namespace confman::detail
