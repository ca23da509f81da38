#pragma once

#include <memory>
#include <utility>

#include "confman/detail/node/host/host_map.hpp"
#include "confman/detail/node/host/host_node.hpp"
#include "confman/detail/transport/security_view.hpp"

namespace confman::detail {

// A member serves every client by default, but a host only those that have a role or the secret.
[[nodiscard]] inline options with_explicit_access(options o) {
  client_access& clients = o.clients;
  if (clients.roles.empty() && !clients.plain && !holds_secret(o.tls)) clients.enabled = false;
  // Without TLS, validate() refuses roles that have no `plain`.
  if (o.tls && !clients.plain) clients.plain.emplace();
  return o;
}

CONFMAN_DECL host_map::host_map(std::optional<executor_type> executor, options o, const partitioning& how)
    : any_config_map(with_explicit_access(std::move(o)), !executor) {
  tcp_options tcp = options_of_tcp();
  tcp.warn_without_tls = true;  // Even without clients, anyone who reaches the port can pose as a host.
  if (!options_.clients.enabled) tcp.on_client = nullptr;  // The transport then needs no thread for them.
  host_node_options all = translate(options_, how, std::move(tcp));
  all.node.own_callbacks = !executor;
  live_as_member(
      std::make_shared<host_node>(executor ? *std::move(executor) : own_executor(), std::move(all)));
}

}  // namespace confman::detail
