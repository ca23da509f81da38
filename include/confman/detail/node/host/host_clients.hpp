// This adapter lets the client service reach a host's partitioned keys, shard map and backups.
#pragma once

#include <memory>

#include "confman/config.hpp"
#include "confman/detail/node/host/host_calls.hpp"

namespace confman::detail {

// The node must outlive every call of the result. Watches and backup streams may outlive the node.
[[nodiscard]] CONFMAN_DECL std::shared_ptr<service::served_partitions> make_host_clients(any_host_node& node);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_clients.ipp"
#endif
