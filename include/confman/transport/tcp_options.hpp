// What can be set of a tcp_transport.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "confman/api/core/ids.hpp"
#include "confman/detail/transport/connection_counters.hpp"
#include "confman/detail/transport/native_socket.hpp"
#include "confman/error.hpp"
#include "confman/transport/lane.hpp"

namespace confman {

class security;        // transport/security.hpp
class host_addresses;  // transport/host_addresses.hpp
// Turns the name of a host into its addresses, best first. Called on a thread of its own each time, where it
// may block for as long as it likes; that thread may outlive the transport.
using host_lookup = std::function<result<host_addresses>(const std::string& host)>;

struct tcp_options {
  node_id self{};
  std::string listen{};                    // "host:port" to accept connections at; port 0: any free one
  std::string advertise{};                 // what peers are told; empty: the address listened at
  std::map<node_id, std::string> peers{};  // "host:port"; an entry for self is ignored

  std::size_t max_frame_bytes = std::size_t{64} << 20;  // larger messages are neither sent nor accepted
  // What may wait for one peer until the kernel takes it, in bytes, per lane (see lane.hpp).
  std::size_t max_urgent_bytes = std::size_t{4} << 20;
  std::size_t max_queued_bytes = std::size_t{64} << 20;  // of the ordinary lane
  std::size_t max_bulk_bytes = default_max_bulk_bytes;
  std::size_t max_queued_messages = 16384;         // per peer and lane
  std::size_t max_incoming = 256;                  // connections of members, accepted at a time
  std::size_t max_guests = 16;                     // of those, from nodes that want to join
  std::chrono::milliseconds guest_timeout{10000};  // after a guest's last question

  std::chrono::milliseconds backoff_min{50};  // before the first try to connect again; then doubling
  std::chrono::milliseconds backoff_max{2000};
  // For connecting to one address, and then for the hello. Looking a name up may take longer.
  std::chrono::milliseconds connect_timeout{2000};
  std::chrono::milliseconds next_address{250};    // a peer's next address is tried beside one that is silent
  std::chrono::milliseconds hello_timeout{2000};  // for who connects here to say who it is
  // A peer whose machine has acknowledged nothing for so long is gone: connect anew. On Linux so is one whose
  // process has read nothing for so long, once its buffers are full. An idle connection is asked for a sign
  // of life five times in that time, which also keeps firewalls from forgetting it.
  std::chrono::milliseconds dead_peer_timeout{5000};
  std::uint64_t seed = 0;  // of the jitter in the back-off: draw one per process

  std::string cluster_name{};  // for messages; may be empty
  // The id that a newcomer which knows only the cluster's name takes for the cluster's; 0: it has no name.
  cluster_id named{};
  host_lookup look_up{};  // empty: getaddrinfo()

  // Where clients are served: connections that haven't sent their first four bytes, and at most a quarter of
  // the descriptors that the process may have. The oldest makes room. Elsewhere max_incoming bounds them.
  std::size_t max_silent = 16384;
  // After so many connections at once, of any kind, only so many are accepted in a second, and the others
  // wait in the kernel. Not while a peer isn't connected, since it would wait among them.
  std::size_t accepts_at_once = 16384;
  std::size_t accepts_per_second = 2000;
  // TLS handshakes of members that connect here: so many at a time, and so many begin in a second. Members in
  // plain text are let in ten times as fast.
  std::size_t max_handshakes = 32;
  std::size_t handshakes_per_second = 25;

  std::shared_ptr<security> tls{};                          // null: plain text
  std::shared_ptr<detail::connection_counters> counters{};  // may be null
  // Gets the descriptor of a connection that began with a client's preamble, and owns it. The preamble is
  // read, and nothing else; the socket doesn't block, no program that the host starts inherits it, and it has
  // no other options set. On Windows it is tied to no completion port. Called on the thread that accepts,
  // between start() and the return of stop(), which waits for it: it must neither block nor throw. Empty:
  // clients get a refusal frame with not_allowed.
  std::function<void(detail::native_socket descriptor)> on_client{};
  // Logs one warning if the port accepts connections without TLS at an address beyond loopback.
  bool warn_without_tls = true;
};

}  // namespace confman
