// This part of confman/impl/src.hpp defines Raft, the map and storage.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/core.hpp"
#include "confman/impl/detail/group.hpp"
#include "confman/impl/detail/map.hpp"
#include "confman/impl/detail/partition_formats.hpp"
