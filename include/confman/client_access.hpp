// What a member allows the clients at its port: options.clients. docs/operate/security.md explains it.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace confman {

// What a client may do; by default nothing but ask for the status. A path stands for that key and for all
// below it: "/billing" is "/billing" and "/billing/...", never "/billing2". "/" is every key. Threads and
// lifetime: as std::string.
struct client_role {
  std::vector<std::string> read{};   // get, list, watch, history, diff, a reader, what a write expects
  std::vector<std::string> write{};  // put, erase, locks; doesn't include reading
  // Change members, hand leadership over, take snapshots and backups. A backup has every key.
  bool administer = false;
  // Offer itself as a source to other readers, and tell which sources are alive: see confman/reader.hpp.
  bool relay = false;

  // Reads and writes every key, administers and relays.
  [[nodiscard]] static client_role everything() { return {{"/"}, {"/"}, true, true}; }
};

// Give all members the same: a client may ask any of them.
struct client_access {
  // False: the port serves members alone, and the command line can't reach this program.
  bool enabled = true;

  // By the role that a client's certificate names. A certificate with another role is refused.
  // Without options.tls nobody has a role, so the map starts with roles only if `plain` is set, too.
  std::map<std::string, client_role> roles{};
  // What clients without a certificate may do. Nothing here: everything, as long as this member accepts plain
  // text at all; see options.tls.
  std::optional<client_role> plain{};

  // --- bounds; beyond them a client is told errc::busy, with the option's name ---

  // Fewer if the process may not open so many: clients never get the last quarter of RLIMIT_NOFILE.
  std::size_t max_connections = 16'384;
  std::size_t max_handshakes = 16;  // TLS handshakes under way; further connections wait for their turn
  // Requests that wait for the cluster. In all they are never more than a quarter of max_pending_requests.
  std::size_t max_requests_per_connection = 256;
  std::size_t max_requests = 4096;
  // Bytes of requests that are being received or wait for the cluster, and of answers that the client hasn't
  // taken. A single larger request or answer passes while the bound for all isn't reached. Requests are never
  // more than a quarter of max_uncommitted_bytes.
  std::size_t max_request_bytes_per_connection = std::size_t{4} << 20;
  std::size_t max_request_bytes = std::size_t{64} << 20;
  std::size_t max_answer_bytes_per_connection = std::size_t{1} << 20;
  std::size_t max_answer_bytes = std::size_t{64} << 20;
  std::size_t max_watches_per_connection = 256;  // each key and prefix of a watch counts
  std::size_t max_watches = 32'768;
  // Different sets of several keys or prefixes that are watched. A change costs the member time for each.
  std::size_t max_watch_combinations = 1024;
  std::size_t max_locks_per_connection = 64;  // held or waited for
  std::size_t max_locks = 4096;
  // Lists, histories and diffs of several pages: each keeps a state of the map in memory.
  std::size_t max_listings_per_connection = 8;
  std::size_t max_listings = 64;

  std::chrono::milliseconds hello_timeout{10'000};  // for the TLS handshake and the hello together
  std::chrono::milliseconds idle_timeout{120'000};  // a connection on which the client sends nothing
  // A request that doesn't go on, answers that aren't taken, a list or backup whose next page isn't asked
  // for.
  std::chrono::milliseconds stall_timeout{30'000};

  // The share of one processor's time that serving clients may take, in per cent: while anybody else
  // writes to the map 50 times a second or more, and otherwise. Clients then wait their turn.
  unsigned busy_time_percent = 4;
  unsigned time_percent = 50;

  // A member or relay feeds so many readers, and sends further ones to relays that have room. Where no
  // relay has, it feeds them all the same, within max_connections.
  std::size_t max_readers = 32;
};

}  // namespace confman
