// options.clients holds the permissions and limits of a member's clients. See docs/operate/security.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace confman {

// A role is a set of permissions. The default role may only read the status. A path covers that key and all
// keys below it: "/billing" covers "/billing" and "/billing/...", but not "/billing2". "/" covers every key.
// Threads and lifetime: a role is a value, like std::string.
struct client_role {
  // The paths that the role may get, list, watch, diff, read the history of, copy to a reader, or compare in
  // a conditional write.
  std::vector<std::string> read{};
  std::vector<std::string> write{};  // The paths that it may put, erase and lock, but not thereby read.
  // The role may change the membership, transfer leadership, and take snapshots and backups (of every key).
  bool administer = false;
  // The role may serve other readers, and report which sources are alive: see confman/reader.hpp.
  bool relay = false;

  // Returns a role that may read and write every key, administer the cluster and act as a relay.
  [[nodiscard]] static client_role everything() { return {{"/"}, {"/"}, true, true}; }
};

// These options control a member's clients. Use equal values on all members, since a client may ask any one.
struct client_access {
  // If this is false, the port serves only members, and the command line cannot reach this process.
  bool enabled = true;

  // The roles by name. A certificate that names any other role is rejected. Without options.tls no client has
  // a role, so the map then refuses to start with `roles` unless `plain` is also set.
  std::map<std::string, client_role> roles{};
  // The role of clients without a certificate. If it is unset, they have full access, provided that this
  // member accepts plain text: see options.tls.
  std::optional<client_role> plain{};

  // --- limits: a request beyond one fails with errc::busy, and the message names the option ---

  // The limit on open connections. Clients also never get the last quarter of RLIMIT_NOFILE.
  std::size_t max_connections = 16'384;
  std::size_t max_handshakes = 16;  // The limit on concurrent TLS handshakes. Further connections wait.
  // The limits on requests that wait for the cluster. The total is at most max_pending_requests / 4.
  std::size_t max_requests_per_connection = 256;
  std::size_t max_requests = 4096;
  // The limits on the bytes of incoming and pending requests, and of unsent responses. A single larger
  // request or response is accepted while the total is below its limit. The total for requests is capped at a
  // quarter of max_uncommitted_bytes.
  std::size_t max_request_bytes_per_connection = std::size_t{4} << 20;
  std::size_t max_request_bytes = std::size_t{64} << 20;
  std::size_t max_answer_bytes_per_connection = std::size_t{1} << 20;
  std::size_t max_answer_bytes = std::size_t{64} << 20;
  std::size_t max_watches_per_connection = 256;  // Each key and prefix of a watch counts as one.
  std::size_t max_watches = 32'768;
  // The limit on distinct sets among watches of several keys or prefixes. Each set costs CPU time per change.
  std::size_t max_watch_combinations = 1024;
  std::size_t max_locks_per_connection = 64;  // Both held and awaited locks count.
  std::size_t max_locks = 4096;
  // The limits on multi-page lists, histories and diffs. Each keeps one version of the map in memory.
  std::size_t max_listings_per_connection = 8;
  std::size_t max_listings = 64;

  std::chrono::milliseconds hello_timeout{10'000};  // The deadline for the TLS and protocol handshakes.
  std::chrono::milliseconds idle_timeout{120'000};  // A connection that is silent for this long is closed.
  // The limit on a client's stall while it sends a request, reads responses, or pages a list or backup.
  std::chrono::milliseconds stall_timeout{30'000};

  // The percentage of one core that serving clients may use while anyone else writes to the map at least 50
  // times a second. Beyond that share, clients are throttled.
  unsigned busy_time_percent = 4;
  unsigned time_percent = 50;  // The percentage of one core that serving clients may use at other times.

  // The number of readers that a member or relay feeds directly. It redirects further readers to relays that
  // have room. If none has, it feeds them itself, up to max_connections.
  std::size_t max_readers = 32;
};

}  // namespace confman
