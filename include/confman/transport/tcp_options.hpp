// These options configure a tcp_transport.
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
class machine_claim;
}  // namespace detail
class security;        // transport/security.hpp
class host_addresses;  // transport/host_addresses.hpp
// A host_lookup resolves a host name to its addresses, best first. Each call runs on its own thread and may
// block indefinitely. That thread may outlive the transport. The error resource_unavailable_try_again of
// std::errc means that no name server has answered, so a client uses the name's previous addresses.
using host_lookup = std::function<result<host_addresses>(const std::string& host)>;

// These options set the identity, addresses and limits of a tcp_transport.
struct tcp_options {
  node_id self{};
  std::string listen{};                    // The node listens at this "host:port"; port 0 picks a free port.
  std::string advertise{};                 // Peers are given this address, or the listen address if empty.
  std::map<node_id, std::string> peers{};  // Each peer has a "host:port"; an entry for `self` is ignored.

  std::size_t max_frame_bytes = std::size_t{64} << 20;  // Larger messages are not sent or accepted.
  // Each lane queues at most this many bytes for one peer until the kernel takes them.
  std::size_t max_urgent_bytes = std::size_t{4} << 20;
  std::size_t max_queued_bytes = std::size_t{64} << 20;  // This limit applies to the ordinary lane.
  std::size_t max_bulk_bytes = default_max_bulk_bytes;
  std::size_t max_queued_messages = 16384;  // This limit applies per peer and lane.
  std::size_t max_incoming = 256;           // Members may have this many connections open at once.
  std::size_t max_guests = 16;              // This many of those may come from joining nodes.
  // A joining node times out this long after its last request.
  std::chrono::milliseconds guest_timeout{10000};

  std::chrono::milliseconds backoff_min{50};  // The reconnect delay starts at this value and then doubles.
  std::chrono::milliseconds backoff_max{2000};
  // This timeout applies to connecting to one address, and again to the hello. It excludes name resolution.
  std::chrono::milliseconds connect_timeout{2000};
  std::chrono::milliseconds next_address{250};    // After this delay, a peer's next address is also tried.
  std::chrono::milliseconds hello_timeout{2000};  // An incoming connection must identify itself in this time.
  // The transport reconnects when a peer's machine has acknowledged nothing for this long or, on Linux, when
  // the peer has read nothing for this long and its buffers are full. An idle connection is probed five times
  // in this period, which also keeps it open in firewalls.
  std::chrono::milliseconds dead_peer_timeout{5000};
  std::uint64_t seed = 0;  // It seeds the back-off jitter. Draw one seed per process.

  std::string cluster_name{};  // Error messages use this name, which may be empty.
  // A joining node derives this cluster id from the cluster's name. It is 0 if the cluster has no name.
  cluster_id named{};
  host_lookup look_up{};  // It resolves host names. If it is empty, the transport uses getaddrinfo().

  // This limit applies to connections that have not sent their first four bytes, and is capped at a quarter
  // of the process's descriptors. The oldest is evicted. If the port serves no clients, max_incoming applies
  // instead.
  std::size_t max_silent = 16384;
  // The transport accepts connections of any kind up to this burst size and rate; others wait in the kernel.
  // The limit is lifted while a peer is disconnected, because that peer would wait too.
  std::size_t accepts_at_once = 16384;
  std::size_t accepts_per_second = 2000;
  // These fields limit the concurrent TLS handshakes of incoming members, and the new ones per second.
  // Plain-text members are admitted ten times as fast.
  std::size_t max_handshakes = 32;
  std::size_t handshakes_per_second = 25;

  std::shared_ptr<security> tls{};  // It holds the TLS credentials; null means plain text.
  std::shared_ptr<detail::connection_counters> counters{};  // It receives the metrics, and may be null.
  // Takes ownership of a connection from which exactly a client's preamble has been read. The socket is
  // non-blocking, is not inherited by child processes, has no other options set, and on Windows has no
  // completion port. The accepting thread calls it between start() and the return of stop(), which waits for
  // it, so it must not block or throw. If it is empty, clients are refused with not_allowed.
  std::function<void(detail::native_socket descriptor)> on_client{};
  // If set, the transport logs one warning if the port accepts non-TLS connections beyond loopback.
  bool warn_without_tls = true;
  std::shared_ptr<detail::machine_claim> claim{};  // This is options.claim.
};

}  // namespace confman
