// This unit defines partitioned_map and its host.
#pragma once

#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_backups.ipp"
#include "confman/detail/node/host/impl/host_config.ipp"
#include "confman/detail/node/host/impl/host_map.ipp"
#include "confman/detail/node/host/impl/host_node.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/host_requests.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
