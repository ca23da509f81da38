// The compiled body of the adapter between a host and its client service.
#include "confman/detail/node/host/host_clients.hpp"

#include "confman/detail/node/host/impl/host_clients.ipp"
