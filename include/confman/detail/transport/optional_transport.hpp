// Calls the optional functions of a transport, and does nothing if the transport lacks them.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <utility>

#include "confman/transport/concepts.hpp"

namespace confman::detail {

template <class Transport>
[[nodiscard]] failure listen(Transport& t) {
  if constexpr (requires { t.listen(); })
    return t.listen();
  else
    return {};
}

template <class Transport>
// NOLINTNEXTLINE(performance-unnecessary-value-param): most transports take the handlers by value
void start(Transport& t, cluster_id cluster, incarnation_id incarnation, transport_handlers handlers) {
  if constexpr (requires { t.listen(); })
    t.start(cluster, incarnation, std::move(handlers));
  else
    t.start(std::move(handlers));
}

template <class Transport>
[[nodiscard]] failure add_peer(Transport& t, node_id peer, const std::string& address) {
  if constexpr (requires { t.add_peer(peer, address); })
    return t.add_peer(peer, address);
  else
    return {};
}

template <class Transport>
void remove_peer(Transport& t, node_id peer) {
  if constexpr (requires { t.remove_peer(peer); }) t.remove_peer(peer);
}

template <class Transport>
void bind_peer(Transport& t, node_id peer, incarnation_id directory) {
  if constexpr (requires { t.bind_peer(peer, directory); }) t.bind_peer(peer, directory);
}

// Asks which cluster the peers belong to. Returns nothing if the transport lacks this function.
template <class Transport>
[[nodiscard]] std::optional<result<cluster_id>> ask_cluster(const Transport& t, incarnation_id incarnation,
                                                            const std::atomic<bool>& cancelled) {
  if constexpr (requires { t.ask_cluster(incarnation, cancelled); })
    return t.ask_cluster(incarnation, cancelled);
  else
    return std::nullopt;
}

template <class Transport>
void require_format(Transport& t, format_number format) {
  if constexpr (requires { t.require_format(format); }) t.require_format(format);
}

}  // namespace confman::detail
