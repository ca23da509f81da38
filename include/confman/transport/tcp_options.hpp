// The options of a tcp_transport.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "confman/api/core/ids.hpp"
#include "confman/detail/transport/native_socket.hpp"
#include "confman/error.hpp"
#include "confman/transport/lane.hpp"

namespace confman {

namespace detail {
struct connection_counters;
}
class security;        // transport/security.hpp
class host_addresses;  // transport/host_addresses.hpp
// Resolves a host name to its addresses, best first. Each call runs on its own thread and may block
// indefinitely. That thread may outlive the transport.
using host_lookup = std::function<result<host_addresses>(const std::string& host)>;

// The identity, addresses and limits of a tcp_transport.
struct tcp_options {
  node_id self{};
  std::string listen{};                    // the "host:port" to listen at; port 0 picks a free port
  std::string advertise{};                 // the address given to peers; if empty, the listen address
  std::map<node_id, std::string> peers{};  // each peer's "host:port"; an entry for `self` is ignored

  std::size_t max_frame_bytes = std::size_t{64} << 20;  // larger messages are neither sent nor accepted
  // The bytes that may be queued for one peer in each lane (lane.hpp) until the kernel takes them.
  std::size_t max_urgent_bytes = std::size_t{4} << 20;
  std::size_t max_queued_bytes = std::size_t{64} << 20;  // the limit of the ordinary lane
  std::size_t max_bulk_bytes = default_max_bulk_bytes;
  std::size_t max_queued_messages = 16384;         // the limit per peer and lane
  std::size_t max_incoming = 256;                  // the limit of concurrent connections from members
  std::size_t max_guests = 16;                     // how many of those may come from joining nodes
  std::chrono::milliseconds guest_timeout{10000};  // the timeout after a joining node's last request

  std::chrono::milliseconds backoff_min{50};  // the first reconnect delay, which then doubles
  std::chrono::milliseconds backoff_max{2000};
  // The timeout for connecting to one address, and again for the hello. It excludes name resolution.
  std::chrono::milliseconds connect_timeout{2000};
  std::chrono::milliseconds next_address{250};    // the delay before a peer's next address is also tried
  std::chrono::milliseconds hello_timeout{2000};  // the time for an incoming connection to identify itself
  // The transport reconnects when a peer's machine has acknowledged nothing for this long or, on Linux, when
  // the peer has read nothing for this long and its buffers are full. An idle connection is probed five times
  // in this period, which also keeps it open in firewalls.
  std::chrono::milliseconds dead_peer_timeout{5000};
  std::uint64_t seed = 0;  // the seed of the back-off jitter; draw one per process

  std::string cluster_name{};  // the name for error messages; it may be empty
  // The cluster id that a joining node derives from the cluster's name, or 0 if the cluster has no name.
  cluster_id named{};
  host_lookup look_up{};  // the resolver; if empty, getaddrinfo()

  // The limit of connections that have not sent their first four bytes, capped at a quarter of the process's
  // descriptors. The oldest is evicted. If the port serves no clients, max_incoming applies instead.
  std::size_t max_silent = 16384;
  // The burst size and the rate for accepting connections of any kind; others wait in the kernel. The limit
  // is lifted while a peer is disconnected, because that peer would wait too.
  std::size_t accepts_at_once = 16384;
  std::size_t accepts_per_second = 2000;
  // The limits of concurrent TLS handshakes of incoming members, and of new ones per second. Plain-text
  // members are admitted ten times as fast.
  std::size_t max_handshakes = 32;
  std::size_t handshakes_per_second = 25;

  std::shared_ptr<security> tls{};                          // the TLS credentials, or null for plain text
  std::shared_ptr<detail::connection_counters> counters{};  // the metrics, or null
  // Takes ownership of a connection from which exactly a client's preamble has been read. The socket is
  // non-blocking, is not inherited by child processes, has no other options set, and on Windows has no
  // completion port. The accepting thread calls it between start() and the return of stop(), which waits for
  // it, so it must not block or throw. If it is empty, clients are refused with not_allowed.
  std::function<void(detail::native_socket descriptor)> on_client{};
  // Logs one warning if the port accepts connections without TLS at an address beyond loopback.
  bool warn_without_tls = true;
};

}  // namespace confman
