// This part of confman/impl/src.hpp defines config_map, local_map and locks.
#pragma once

#include "confman/detail/base/require_compiled.hpp"

#include "confman/impl/detail/local_cluster.hpp"
#include "confman/impl/detail/locks.hpp"
#include "confman/impl/detail/member.hpp"
