// This file translates the user's options into those of a host, its router and its disk.
#pragma once

#include "confman/api/partition/partitioned_results.hpp"
#include "confman/config.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/partition/host/host_options.hpp"
#include "confman/detail/partition/routing/router_options.hpp"
#include "confman/options.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman::detail {

struct host_node_options {
  node_options node;  // Its `group` and `history` are the directory group's.
  host_options host;
  router_options router;
  tcp_options tcp;
  std::chrono::milliseconds change_timeout{};
};

// Reports invalid options in node.invalid. `tcp` holds what a member with these options would use.
[[nodiscard]] CONFMAN_DECL host_node_options translate(const options& o, const partitioning& how,
                                                       tcp_options tcp);

}  // namespace confman::detail
