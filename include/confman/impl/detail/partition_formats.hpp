// This unit defines what clients read of a partitioned cluster. It must not depend on a host.
#pragma once

#include "confman/detail/partition/impl/backup_file.ipp"
#include "confman/detail/partition/impl/config_space.ipp"
#include "confman/detail/partition/impl/health_codec.ipp"
#include "confman/detail/partition/impl/health_text.ipp"
#include "confman/detail/partition/impl/shard_map.ipp"
#include "confman/detail/partition/impl/shard_stop.ipp"
#include "confman/detail/partition/impl/transaction_records.ipp"
