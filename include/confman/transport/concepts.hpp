// A transport policy carries messages between members. See docs/develop/custom-policies.md for a guide, and
// conformance/transport.hpp for tests of your class.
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

// The map calls a transport on one executor, which runs one task at a time; invoke the handlers there too.
// send() must not block or invoke a handler. It may drop messages, and must limit what it queues for a peer.
// Deliver each message at most once and unchanged, including `reads`. Reordering within a lane is safe but
// slow. Reconnect automatically, and also carry the messages of a joining node that is not a member yet.
template <class T>
concept transport = requires(T& t, message&& m) {
  { t.send(std::move(m)) } -> std::same_as<void>;
};

// A flushable_transport batches the messages since the last flush() into one write. flush() only reduces
// latency: without the call, the transport flushes when the executor runs its next handler.
template <class T>
concept flushable_transport = transport<T> && requires(T& t) {
  { t.flush() } -> std::same_as<void>;
};

// Calls t.flush() if the transport has that function.
template <transport T>
void flush_if_possible(T& t) {
  if constexpr (flushable_transport<T>) t.flush();
}

// A paced_transport limits its bulk lane separately. bulk_room(peer) returns how many bytes of bulk messages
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

// A transport invokes these callbacks. A map sets all of them; confman's transports accept empty ones.
struct transport_handlers {
  // Delivers a message for this node. The message must come from the peer that it names as its sender.
  std::function<void(message&&)> on_message;
  // Reports that messages to this peer may be lost. It is required for every loss except of snapshot pieces.
  std::function<void(node_id)> on_unreachable;
  // Ends a group of calls that arrived together. The member waits for it before it replies or writes to disk.
  std::function<void()> on_batch_end;
  // Reports a problem to the operator. Report the same message at most once every ten seconds.
  std::function<void(const failure&)> on_event;
  // Reports that a member answers at another address than the one given to add_peer().
  std::function<void(node_id, const std::string&)> on_address;
  // Reports that this peer refuses the node because its member list does not include it.
  std::function<void(node_id)> on_unknown_here;
  // Reports an event that is not a failure, such as a renewed certificate, for the log only.
  std::function<void(const event&)> on_news{};
  // Reports that a member of another cluster answers at this peer's address.
  std::function<void(node_id)> on_other_cluster{};
  // Reports that this peer's process has probably ended, so that its followers need not wait for an election
  // timeout. The call is optional, and a wrong one is safe.
  std::function<void(node_id)> on_down{};
};

// A listening_transport listens at an address and admits only members of one cluster. The map calls listen(),
// then start(). stop() may be called from a handler, before start(), or twice. After it returns, the
// transport must not invoke handlers or use the executor.
template <class T>
concept listening_transport = transport<T> &&
    requires(T& t, cluster_id cluster, incarnation_id self, transport_handlers handlers) {
  { t.listen() } -> std::same_as<failure>;
  t.start(cluster, self, std::move(handlers));
  t.stop();
};

// A plain_transport needs only the handlers to start. Its stop() follows the rules of listening_transport.
template <class T>
concept plain_transport = transport<T> && requires(T& t, transport_handlers handlers) {
  t.start(std::move(handlers));
  t.stop();
};

// basic_config_map accepts any map_transport. tcp_transport documents the optional functions.
template <class T>
concept map_transport = listening_transport<T> || plain_transport<T>;

}  // namespace confman
