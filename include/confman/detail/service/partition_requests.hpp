// These functions handle the client requests that only a host of a partitioned cluster can serve. The rest of
// the service reaches them through served_partitions::serve().
#pragma once

#include "confman/config.hpp"
#include "confman/detail/service/service.hpp"

namespace confman::detail::service {

// Answers now or later. Precondition: serve() has accepted the request, which concerns partitioned keys or
// hosts.
CONFMAN_DECL void serve_on_host(const request_context& o, protocol::request_body&& asked);

// impl/partition_streams.ipp
CONFMAN_DECL void handle_on_host(const request_context& o, protocol::list&& r);
CONFMAN_DECL void handle_on_host(const request_context& o, protocol::watch_partitions&& r);
CONFMAN_DECL void handle_on_host(const request_context& o, protocol::backup&& r);

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/partition_requests.ipp"
#include "confman/detail/service/impl/partition_streams.ipp"
#endif
