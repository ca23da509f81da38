// This part of confman/impl/src.hpp defines partitioned_map, restore and recovery.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/partition_host.hpp"
#include "confman/impl/detail/partition_operations.hpp"
#include "confman/impl/detail/partitions.hpp"
#include "confman/impl/detail/restore.hpp"
