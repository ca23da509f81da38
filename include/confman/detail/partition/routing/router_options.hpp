// This file declares a router's limits, timeouts and counters.
#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/detail/group/operation.hpp"

namespace confman::detail {

struct router_options {
  // Another one at each start of the process: names of requests and transactions are made of it.
  std::uint64_t seed = 0;
  // So many operations may wait at once, and so many requests of other hosts; more: errc::busy.
  std::size_t max_waiting = 1 << 16;
  // Of writes on their way to one host; more are kept back. Well below what a transport queues for a peer.
  std::size_t max_bytes_away = std::size_t{16} << 20;
  // A request that has no answer after so long is sent again, with twice the time. About two election
  // timeouts.
  tick_count resend_ticks = 100;
  // A transaction across partitions that has held its keys for so long counts as abandoned. Keys wait that
  // long when its host dies. If it was only slow, it begins anew with twice the time.
  tick_count abandoned_ticks = 150;
};

// Since the router was made.
struct router_counters {
  std::uint64_t resent = 0;     // requests that went again
  std::uint64_t blocked = 0;    // times that a transaction's lock refused a write of this host
  std::uint64_t committed = 0;  // transactions across partitions that this host began
  std::uint64_t restarted = 0;  // times that one of those began anew
  // Abandoned transactions that this host has found.
  std::uint64_t completed = 0;
  std::uint64_t aborted = 0;
  std::uint64_t bad_messages = 0;  // from other hosts, dropped
};

}  // namespace confman::detail
