// This header includes the client service, apart from the handlers in partition_requests.hpp. Its parts call
// each other, so all declarations come first.
#pragma once

#include "confman/detail/service/connection.hpp"
#include "confman/detail/service/requests.hpp"
#include "confman/detail/service/server.hpp"

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/map_state.hpp"  // has the bodies of map_reader
#include "confman/detail/service/impl/connection.ipp"
#include "confman/detail/service/impl/control_calls.ipp"
#include "confman/detail/service/impl/leases.ipp"
#include "confman/detail/service/impl/listings.ipp"
#include "confman/detail/service/impl/locks.ipp"
#include "confman/detail/service/impl/readers.ipp"
#include "confman/detail/service/impl/requests.ipp"
#include "confman/detail/service/impl/server.ipp"
#include "confman/detail/service/impl/turns.ipp"
#include "confman/detail/service/impl/watches.ipp"
#include "confman/detail/service/impl/writes.ipp"
#endif
