#pragma once

#include <chrono>
#include <cstddef>
#include <string>

#include "confman/config_map.hpp"
#include "confman/impl/config_map_events.hpp"
#include "confman/map/watch.hpp"
#include "confman/transport/connection_counters.hpp"

namespace confman {

namespace detail {

inline void add_connections(const connection_counters& counters, metrics& m) {
  m.counts_connections = true;
  m.member_connections = counters.members;
  m.client_connections = counters.clients;
  m.connections_refused.reserve(refusal_reason_names.size());
  for (std::size_t i = 0; i < refusal_reason_names.size(); ++i)
    m.connections_refused.push_back({std::string(refusal_reason_names[i]), counters.refused[i]});
  m.certificate_expiry = std::chrono::seconds(counters.certificate_expiry.load());
  m.authority_expiry = std::chrono::seconds(counters.authority_expiry.load());
  for (const connection_counters::peer_figures& link : counters.peers())
    for (peer_metrics& peer : m.peers) {
      if (peer.id != link.peer) continue;
      peer.connected = link.connected;
      peer.sent_bytes = link.sent_bytes;
    }
}

}  // namespace detail

CONFMAN_DECL confman::metrics any_config_map::metrics() const {
  confman::metrics m = node_->metrics();
  m.id = node_id(options_.self);  // also if the options are bad
  m.keys = map_->read().size();
  if (node_->forked()) return m;  // the parent's threads may have held any lock
  const watch_hub::figures watches = node_->map().watches().measure();
  m.watches = watches.watches;
  m.watches_lagged = watches.lagged;
  m.watch_history_bytes = watches.history_bytes;
  events_->counts().add_to(m);
  if (connections_) detail::add_connections(*connections_, m);
  return m;
}

}  // namespace confman
