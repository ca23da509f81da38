// This unit defines a partition host's client service.
#pragma once

#include "confman/detail/node/host/impl/host_clients.ipp"
#include "confman/detail/service/impl/partition_requests.ipp"
#include "confman/detail/service/impl/partition_streams.ipp"
