// The compiled bodies of partitioned_map, and of its watches.
#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_node.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
#include "confman/detail/partition/impl/replica_table.ipp"
#include "confman/detail/partition/impl/watch_merger.ipp"
#include "confman/detail/partition/impl/watch_messages.ipp"
#include "confman/detail/partition/impl/watch_server.ipp"
