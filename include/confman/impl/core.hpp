// This part of confman/impl/src.hpp defines Raft, the map, storage and settings.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/control.hpp"
#include "confman/impl/detail/core.hpp"
#include "confman/impl/detail/group.hpp"
#include "confman/impl/detail/map.hpp"
#include "confman/impl/detail/partition_formats.hpp"
#include "confman/impl/detail/prometheus.hpp"
#include "confman/impl/detail/settings.hpp"
