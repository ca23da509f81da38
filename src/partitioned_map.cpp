// This file compiles the bodies of partitioned_map.
#include "confman/partitioned_map.hpp"

#include "confman/detail/node/host/impl/host_requests.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
