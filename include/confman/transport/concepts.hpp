// What a node asks of its transport. What these functions must do, on which threads, and what a transport of
// your own has to keep to is in docs/develop/custom-policies.md; conformance/transport.hpp checks it.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <limits>
#include <string>
#include <utility>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"

namespace confman {

// Carries messages between members.
template <class T>
concept transport = requires(T& t, message&& m) {
  { t.send(std::move(m)) } -> std::same_as<void>;
};

// A transport that gathers what was sent since the last flush() into one write. Calling flush() is never
// needed, only quicker: without it the transport flushes when the executor comes to its next handler.
template <class T>
concept flushable_transport = transport<T> && requires(T& t) {
  { t.flush() } -> std::same_as<void>;
};

template <transport T>
void flush_if_possible(T& t) {
  if constexpr (flushable_transport<T>) t.flush();
}

// A transport whose bulk lane has its own limit. bulk_room(peer) returns how many bytes of bulk messages
// send() would accept for this peer now, or 0 if the peer is unreachable. A snapshot piece needs up to 128
// bytes more than it carries. The map does not call bulk_room().
template <class T>
concept paced_transport = transport<T> && requires(const T& t, node_id peer) {
  { t.bulk_room(peer) } -> std::same_as<std::size_t>;
};

// Returns t.bulk_room(peer), or the largest size if the transport has no such limit.
template <transport T>
[[nodiscard]] std::size_t bulk_room_if_paced(const T& t, node_id peer) {
  if constexpr (paced_transport<T>)
    return t.bulk_room(peer);
  else
    return std::numeric_limits<std::size_t>::max();
}

// What a transport calls. A map sets all of them; confman's own transports also take empty ones.
struct transport_handlers {
  // A message for this node, from the peer it says it is from.
  std::function<void(message&&)> on_message;
  // What was queued or sent lately for this peer may be lost.
  std::function<void(node_id)> on_unreachable;
  // The calls that came together are over: drain now, once for all of them.
  std::function<void()> on_batch_end;
  // Something a person may have to know. The same sentence at most every ten seconds.
  std::function<void(const failure&)> on_event;
  // A member answers at this address, which isn't the one that add_peer() was given for it.
  std::function<void(node_id, const std::string&)> on_address;
  // This peer refuses the node, which isn't in its list of members.
  std::function<void(node_id)> on_unknown_here;
  // For the log alone, since nothing has failed: a certificate was renewed, say.
  std::function<void(const event&)> on_news{};
  // A member of another cluster answers at this peer's address.
  std::function<void(node_id)> on_other_cluster{};
};

// A transport that has addresses to listen at, and makes sure that only members of one cluster meet.
template <class T>
concept listening_transport = transport<T> &&
    requires(T& t, cluster_id cluster, incarnation_id self, transport_handlers handlers) {
  { t.listen() } -> std::same_as<failure>;
  t.start(cluster, self, std::move(handlers));
  t.stop();
};

// A transport that needs nothing to start.
template <class T>
concept plain_transport = transport<T> && requires(T& t, transport_handlers handlers) {
  t.start(std::move(handlers));
  t.stop();
};

// What basic_config_map takes.
template <class T>
concept map_transport = listening_transport<T> || plain_transport<T>;

}  // namespace confman
