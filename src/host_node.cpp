// This file compiles the node of a partitioned_map.
#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_config.ipp"
#include "confman/detail/node/host/impl/host_map.ipp"
#include "confman/detail/node/host/impl/host_node.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
