// The loopback transport carries messages within one process, without sockets, for tests and examples.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <asio/any_io_executor.hpp>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/transport/concepts.hpp"
#include "confman/transport/lane.hpp"

namespace confman {

namespace detail {

// An endpoint is one node's end of the network. Its transport, the network and pending deliveries share it.
// Thread safety: any thread may call post(); the handlers are used only on `executor`.
class loopback_endpoint : public std::enable_shared_from_this<loopback_endpoint> {
 public:
  static constexpr std::size_t max_queued_messages = 16384;

  explicit loopback_endpoint(asio::any_io_executor executor) : executor_(std::move(executor)) {}

  CONFMAN_DECL void start(transport_handlers handlers);
  CONFMAN_DECL void stop();
  // Queues a message, or returns false if the queue is full. Excess bulk messages drop silently.
  CONFMAN_DECL bool post(message&& m);
  // Returns how many bytes of bulk messages this node would still accept from `sender`.
  [[nodiscard]] CONFMAN_DECL std::size_t bulk_room(node_id sender);
  // Queues on_unreachable(peer) for this node.
  CONFMAN_DECL void post_unreachable(node_id peer);

 private:
  void schedule_locked();
  void deliver();

  asio::any_io_executor executor_;
  std::shared_ptr<const transport_handlers> handlers_;  // Only the executor uses it. stop() empties it.
  std::mutex mutex_;
  std::vector<message> queue_;                 // mutex_ guards this field and all below.
  std::map<node_id, std::size_t> bulk_bytes_;  // It counts the bulk bytes in queue_, per sender.
  std::set<node_id> unreachable_;
  bool scheduled_ = false;  // It is set while a delivery is pending.
  bool open_ = false;
};

}  // namespace detail

// A network connects loopback_transport objects. Threads: any. Lifetime: it must outlive its transports.
class loopback_network {
 public:
  // Drops every message from `from` to `to`, until heal().
  CONFMAN_DECL void cut(node_id from, node_id to);
  // Drops every message to and from `node`, until heal().
  CONFMAN_DECL void isolate(node_id node);
  // Restores every link.
  CONFMAN_DECL void heal();

 private:
  friend class loopback_transport;
  void attach(node_id node, const std::shared_ptr<detail::loopback_endpoint>& endpoint);
  void detach(node_id node, const std::shared_ptr<detail::loopback_endpoint>& endpoint);
  [[nodiscard]] std::shared_ptr<detail::loopback_endpoint> route(node_id from, node_id to);

  std::mutex mutex_;
  std::map<node_id, std::weak_ptr<detail::loopback_endpoint>> endpoints_;
  std::set<std::pair<node_id, node_id>> cut_;
  std::set<node_id> isolated_;
};

// This transport sends over a loopback_network. Threads: call every function on `executor`, which also runs
// the handlers and must run one at a time. Lifetime: the executor's context must outlive this object.
class loopback_transport {
 public:
  // Creates the transport of the node `self`, which receives nothing until start().
  CONFMAN_DECL loopback_transport(loopback_network& network, node_id self, asio::any_io_executor executor);
  loopback_transport(loopback_transport&&) = delete;
  CONFMAN_DECL ~loopback_transport();  // Calls stop().

  // Starts delivering messages to the handlers.
  CONFMAN_DECL void start(transport_handlers handlers);
  // Drops undelivered messages. No handler runs after it returns. A handler may call it.
  CONFMAN_DECL void stop();

  // Queues a message without blocking or invoking a handler. If the link is cut, or the receiver has not
  // started or has a full queue, it drops the message and schedules on_unreachable.
  CONFMAN_DECL void send(message&& m);

  // Returns how many bytes of bulk messages send() would accept for `peer` now; see paced_transport.
  [[nodiscard]] CONFMAN_DECL std::size_t bulk_room(node_id peer) const;

 private:
  loopback_network& network_;
  node_id self_;
  std::shared_ptr<detail::loopback_endpoint> endpoint_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/loopback_transport.ipp"
#endif
