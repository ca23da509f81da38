// This unit defines a member's client service.
#pragma once

#include "confman/detail/service/service.hpp"

#include "confman/detail/config_map/impl/config_map_clients.ipp"
#include "confman/detail/protocol/impl/protocol.ipp"
#include "confman/detail/service/impl/access.ipp"
#include "confman/detail/service/impl/connection.ipp"
#include "confman/detail/service/impl/control_calls.ipp"
#include "confman/detail/service/impl/control_host.ipp"
#include "confman/detail/service/impl/leases.ipp"
#include "confman/detail/service/impl/listings.ipp"
#include "confman/detail/service/impl/locks.ipp"
#include "confman/detail/service/impl/readers.ipp"
#include "confman/detail/service/impl/renewals.ipp"
#include "confman/detail/service/impl/request_reader.ipp"
#include "confman/detail/service/impl/requests.ipp"
#include "confman/detail/service/impl/scheduler.ipp"
#include "confman/detail/service/impl/server.ipp"
#include "confman/detail/service/impl/turns.ipp"
#include "confman/detail/service/impl/watches.ipp"
#include "confman/detail/service/impl/writes.ipp"
