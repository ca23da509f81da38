// This file runs a user's read, which may gather its answer from many partitions.
#pragma once

#include "confman/config.hpp"
#include "confman/detail/partition/routing/transaction_coordinator.hpp"

namespace confman::detail {

// get, get_many, list or barrier. The request has been checked, and is copied.
CONFMAN_DECL void gather(const route_calls& calls, const route_request& request, tick_count deadline,
                         route_handler done);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_gathering.ipp"
#endif
