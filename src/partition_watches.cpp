// This file compiles the bodies of the replica table and of the watches over partitions.
#include "confman/detail/partition/impl/replica_table.ipp"
#include "confman/detail/partition/impl/watch_merger.ipp"
#include "confman/detail/partition/impl/watch_messages.ipp"
#include "confman/detail/partition/impl/watch_server.ipp"
