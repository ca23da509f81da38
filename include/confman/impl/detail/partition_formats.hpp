// This unit defines what clients read of a partitioned cluster. It must not depend on a host.
#pragma once

#include "confman/detail/partition/backup/impl/backup_file.ipp"
#include "confman/detail/partition/health/impl/health_text.ipp"
#include "confman/detail/partition/host/impl/config_space.ipp"
#include "confman/detail/partition/impl/health_codec.ipp"
#include "confman/detail/partition/placement/impl/shard_map.ipp"
#include "confman/detail/partition/placement/impl/shard_stop.ipp"
#include "confman/detail/partition/routing/impl/transaction_records.ipp"
