// This unit defines partitioned_map, its host and the host's client service.
#pragma once

#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_backups.ipp"
#include "confman/detail/node/host/impl/host_clients.ipp"
#include "confman/detail/node/host/impl/host_config.ipp"
#include "confman/detail/node/host/impl/host_map.ipp"
#include "confman/detail/node/host/impl/host_node.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/host_requests.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
#include "confman/detail/service/impl/partition_requests.ipp"
#include "confman/detail/service/impl/partition_streams.ipp"
