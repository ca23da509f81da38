// Messages over TCP.
#pragma once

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

// One outgoing connection per peer to send on; what peers send arrives on connections they made.
//
// Thread safety: all methods must be called on `executor`, which must run one handler at a time (a strand, or
// a context with one thread); the handlers run there too. Each look-up of a host's name has a thread, which
// neither stop() nor the destructor nor the end of the process waits for. With options.tls or
// options.on_client one more thread accepts connections, until stop(). These threads block signals. Lifetime:
// the executor's context must outlive this object. It may be destroyed, and so may its context, with
// operations pending. Memory: the transport's own threads lose a connection when there is none, and go on. On
// the executor std::bad_alloc comes out of run(): then stop the transport, as a map does. A strand of Asio's
// may stand still for good once a post to it has got no memory, so a map uses none.
class tcp_transport {
 public:
  CONFMAN_DECL tcp_transport(asio::any_io_executor executor, tcp_options options);
  tcp_transport(tcp_transport&&) = delete;
  CONFMAN_DECL ~tcp_transport();  // stops

  // Takes the listen address, before anything else starts; nothing is accepted yet. Once. Where it is a name
  // whose look-up takes longer than 200 ms, or this node's own name and not known yet, the address is taken
  // later, and events say what is missing meanwhile. Errors: address_in_use; bad_address (here or of a peer);
  // bad_option (also: it listens already); bad_certificate (options.tls names another node or cluster);
  // stopped (after stop()).
  [[nodiscard]] CONFMAN_DECL failure listen();

  // For a newcomer that has no data directory yet: which cluster the peers belong to. Blocks the calling
  // thread, which may be any, for at most a second where options.named says what to assume without an answer,
  // else 10 s. Sends `incarnation` along. Errors: stopped (soon after `cancelled` was set); wrong_cluster
  // (they are of one that has a name, and this node knows none); bad_certificate, tls_mismatch; timed_out
  // (none answered).
  [[nodiscard]] CONFMAN_DECL result<cluster_id> ask_cluster(incarnation_id incarnation,
                                                            const std::atomic<bool>& cancelled) const;

  // Accepts and connects from now on, as this incarnation in this cluster. Precondition: listen() succeeded.
  // Once. After stop() it does nothing.
  CONFMAN_DECL void start(cluster_id cluster, incarnation_id incarnation, transport_handlers handlers);

  // Writes what the kernel takes at once, closes every connection, and drops the rest. No handler is called
  // any more once this has returned; pending operations end by themselves on the executor. May be called from
  // a handler, and twice.
  CONFMAN_DECL void stop();

  // Never blocks, never calls a handler, never sends a message twice. Drops the message if the peer is
  // unknown or can't be reached now, if its queue is full, or if it exceeds max_frame_bytes; then
  // on_unreachable(to) follows from the executor (once for a full queue, until it is half empty; not for a
  // full bulk lane). Two messages go where others can't: a join_request to a peer that
  // doesn't know this node makes it come there as a guest from its next connection on, and a join_response
  // answers a guest.
  CONFMAN_DECL void send(message&& m);

  // Writes what was sent since the last flush: see flushable_transport.
  CONFMAN_DECL void flush();

  // Connects to a peer, and accepts its connections, at any time. If a known peer gets another address, what
  // was queued is dropped, and on_unreachable follows. Where nobody answers as this peer, the transport tries
  // the address in its options and those that the peer itself comes from and names; on_address tells. A guest
  // of that id is disconnected, to come back as a member. Errors: bad_address.
  CONFMAN_DECL failure add_peer(node_id peer, const std::string& address);
  // The cluster has bound this peer's id to that data directory: while it is connected, no other process can
  // come in its name, and no other is believed where the peer is.
  CONFMAN_DECL void bind_peer(node_id peer, incarnation_id directory);
  // Closes its connections, drops what is queued, and refuses it from now on.
  CONFMAN_DECL void remove_peer(node_id peer);

  // The cluster writes this format from now on: peers that read only older ones are refused when they
  // connect, and parted from if they are connected. Never goes back. Before start(), too.
  CONFMAN_DECL void require_format(format_number format);

  // The port listened at, 0 before listen().
  [[nodiscard]] CONFMAN_DECL std::uint16_t port() const noexcept;
  // Whether messages to `peer` can leave now; as a guest only a join_request could, which doesn't count.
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
