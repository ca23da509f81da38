// What the parts of one tcp_transport share.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/detail/transport/connection_counters.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/repeat_filter.hpp"
#include "confman/detail/transport/socket_calls.hpp"
#include "confman/error.hpp"
#include "confman/transport/concepts.hpp"
#include "confman/transport/security.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman::detail {

class name_lookup;
class tcp_session;

// Who owns whom: the engine owns this, the links and the acceptor; links and sessions own this; pending
// operations own their link, session or engine. Nothing here owns any of those, so there is no cycle. Used on
// `executor` only, but for what is constant or atomic.
class tcp_context : public std::enable_shared_from_this<tcp_context> {
 public:
  CONFMAN_DECL tcp_context(asio::any_io_executor executor_in, tcp_options options_in);

  const asio::any_io_executor executor;
  const tcp_options options;
  const std::shared_ptr<name_lookup> names;
  const std::shared_ptr<connection_counters> counters;  // never null
  std::atomic<std::size_t> handed_over{0};              // connections in transit from the tcp_acceptor
  std::atomic<std::size_t> peer_count{0};               // known.size(), for the tcp_acceptor
  cluster_id cluster;
  incarnation_id incarnation;
  std::string advertised;
  format_number least_format = oldest_format;              // peers that read only older ones are refused
  std::set<node_id> known;                                 // peers that may connect
  std::map<node_id, incarnation_id> bound;                 // the data directory that each id belongs to
  std::map<node_id, std::weak_ptr<tcp_session>> incoming;  // the connection each peer sends on
  std::map<node_id, std::weak_ptr<tcp_session>> guests;    // the same of nodes that want to become peers
  std::chrono::steady_clock::time_point joining_until{};   // each hello says "guest" until this time
  // A peer has connected to this node, from that address; `again`: while its last connection seemed to live.
  std::function<void(const hello&, const asio::ip::address&, bool again)> on_peer;
  std::function<failure(const hello&)> check_process;  // See tcp_link::check_process().

  CONFMAN_DECL void start(transport_handlers handlers);
  CONFMAN_DECL void stop();
  [[nodiscard]] bool running() const noexcept { return handlers_ != nullptr; }

  // Handlers are called from the top of an executor turn only; each call checks running() again, because the
  // one before may have stopped the transport.
  CONFMAN_DECL void deliver(message&& m);
  CONFMAN_DECL void end_batch();
  // Whether the sender's id is known to belong to another data directory.
  [[nodiscard]] CONFMAN_DECL bool stray(const hello& theirs) const;
  // Whether this node has lately asked to join.
  [[nodiscard]] bool joining() const noexcept { return std::chrono::steady_clock::now() < joining_until; }
  // Calls on_unreachable later, once for all calls of this turn.
  CONFMAN_DECL void unreachable(node_id peer);
  // Calls on_down later.
  CONFMAN_DECL void down(node_id peer);
  // Calls on_unknown_here or on_other_cluster later, if `why` is one of these refusals.
  CONFMAN_DECL void refused_by(node_id peer, std::error_code why);
  // Calls on_address later.
  CONFMAN_DECL void found_at(node_id peer, std::string address);
  // Calls on_event later, unless the same text was reported within the last ten seconds.
  CONFMAN_DECL void report(failure event);
  // Calls on_news now.
  CONFMAN_DECL void tell(const event& news);
  // Any thread.
  void count_refusal(std::error_code why) const noexcept { counters->count_refusal(why); }

  // What this node says to `to` at the start of a connection.
  [[nodiscard]] CONFMAN_DECL hello greeting(node_id to) const;
  // check_hello(), which in a cluster's stead names what people call it.
  [[nodiscard]] CONFMAN_DECL failure check(const hello& theirs, const hello_expectation& ours) const;

 private:
  void schedule_notices();
  void deliver_notices();

  std::shared_ptr<const transport_handlers> handlers_;  // empty before start() and after stop()
  std::set<node_id> unreachable_, down_;
  std::map<node_id, std::error_code> refusals_;
  std::vector<failure> events_;
  std::map<node_id, std::string> found_at_;
  bool notices_scheduled_ = false;
  repeat_filter reported_{128};
};

// The system's text, and after it what to do, where a person can mend the error.
[[nodiscard]] CONFMAN_DECL std::string with_advice(std::error_code error);
// The advice for asio::error::address_in_use.
[[nodiscard]] CONFMAN_DECL std::string port_is_taken();

// Whether the certificate of a connection, if it has one, is that of the node which its hello names. `where`:
// for the message. Errors: bad_certificate.
[[nodiscard]] CONFMAN_DECL failure check_certified(const tls_identity* certified, const hello& theirs,
                                                   const std::string& where);

// An IPv4 address as such, also where it has come to an IPv6 socket.
[[nodiscard]] CONFMAN_DECL asio::ip::address unmapped(const asio::ip::address& address);

// Of the other side.
template <class Socket>
[[nodiscard]] asio::ip::address remote_address(const Socket& socket) {
  std::error_code ignored;
  return unmapped(socket.remote_endpoint(ignored).address());
}

// "1.2.3.4:5", for messages.
[[nodiscard]] CONFMAN_DECL std::string endpoint_text(const asio::ip::tcp::endpoint& endpoint);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_context.ipp"
#endif
