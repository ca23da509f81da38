// This file compiles the bodies of partitioned_map and of its node.
#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_node.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
