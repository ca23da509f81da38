// The default transport carries messages over TCP.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/error.hpp"
#include "confman/transport/concepts.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman {

namespace detail {

class tcp_engine;

}  // namespace detail

// A tcp_transport sends on one outgoing connection per peer, and receives on those that the peers open.
//
// Thread safety: call every function on `executor`, which also runs the handlers and must run one at a time.
// Each name lookup has a thread, which stop(), the destructor and process exit do not wait for. With
// options.tls or options.on_client, another thread accepts connections until stop(). These threads block
// signals. Lifetime: the executor's context must outlive this object. Both may be destroyed mid-operation.
//
// Out of memory, the transport's own threads drop a connection and continue. On the executor, std::bad_alloc
// propagates from run(); then stop the transport. An Asio strand can then stall, so a map uses none.
class tcp_transport {
 public:
  // Creates a transport, which opens no socket yet.
  CONFMAN_DECL tcp_transport(asio::any_io_executor executor, tcp_options options);
  tcp_transport(tcp_transport&&) = delete;
  CONFMAN_DECL ~tcp_transport();  // Calls stop().

  // Binds the listen address without accepting yet. Call it once, before start(). If the address is a name
  // that takes over 200 ms to resolve, or is this node's own name and does not resolve yet, it is bound later
  // and events report the delay. Errors: address_in_use; bad_address (also for a peer's address); bad_option
  // (also for a second call); bad_certificate (options.tls names another node or cluster); stopped.
  [[nodiscard]] CONFMAN_DECL failure listen();

  // Asks the peers for their cluster's id on behalf of a joining node without a data directory, and sends
  // `incarnation` along. Any thread may call it. It blocks for at most 10 s, or 1 s if options.named supplies
  // a fallback. Errors: stopped (soon after `cancelled` is set); wrong_cluster (the peers' cluster has a
  // name, but this node has none); bad_certificate; tls_mismatch; timed_out (no peer answered).
  [[nodiscard]] CONFMAN_DECL result<cluster_id> ask_cluster(incarnation_id incarnation,
                                                            const std::atomic<bool>& cancelled) const;

  // Starts accepting and connecting as this incarnation of a member of `cluster`. Call it once, after
  // listen() has succeeded. After stop() it does nothing.
  CONFMAN_DECL void start(cluster_id cluster, incarnation_id incarnation, transport_handlers handlers);

  // Writes what the kernel accepts at once, drops the rest, and closes every connection. No handler runs
  // after it returns; pending operations finish on the executor. It may be called from a handler, and twice.
  CONFMAN_DECL void stop();

  // Queues a message without blocking or invoking a handler, and never sends it twice. It drops the message
  // if the peer is unknown or unreachable, the queue is full, or the message exceeds max_frame_bytes. It then
  // schedules on_unreachable: for a full queue only once until that is half empty, and never for the bulk
  // lane. For 10 s after a join_request, a new connection to any peer that does not know this node is a guest
  // connection, which carries only join requests and their join_response.
  CONFMAN_DECL void send(message&& m);

  // Writes the messages that were sent since the last flush; see flushable_transport.
  CONFMAN_DECL void flush();

  // Connects to a peer and accepts its connections. Call it at any time. If a known peer's address changes,
  // its queue is dropped and on_unreachable follows. If the peer does not answer, the transport also tries
  // the address in the options and those that the peer advertises or connects from, and reports success
  // through on_address. A guest with this id is disconnected, so that it returns as a member. Errors:
  // bad_address.
  CONFMAN_DECL failure add_peer(node_id peer, const std::string& address);
  // Binds a peer's id to the incarnation of its data directory. While that process is connected, no other
  // process can connect under the id or change the peer's address.
  CONFMAN_DECL void bind_peer(node_id peer, incarnation_id directory);
  // Closes the peer's connections, drops its queue, and refuses it from now on.
  CONFMAN_DECL void remove_peer(node_id peer);

  // Declares that the cluster writes `format`. Peers that read only older formats are disconnected and
  // refused. The required format never decreases. It may be called before start().
  CONFMAN_DECL void require_format(format_number format);

  // Returns the listening port, or 0 before listen().
  [[nodiscard]] CONFMAN_DECL std::uint16_t port() const noexcept;
  // Returns whether messages to `peer` can be sent now. A guest connection does not count.
  [[nodiscard]] CONFMAN_DECL bool connected(node_id peer) const noexcept;
  // Returns how many bytes of bulk messages send() would accept for `peer` now; see paced_transport.
  [[nodiscard]] CONFMAN_DECL std::size_t bulk_room(node_id peer) const noexcept;

 private:
  std::shared_ptr<detail::tcp_engine> engine_;
};

static_assert(flushable_transport<tcp_transport> && paced_transport<tcp_transport>);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_transport.ipp"
#endif
