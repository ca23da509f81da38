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
  // The role may get, list, watch and diff these paths, read their history, copy them to a reader, and
  // compare them in a conditional write.
  std::vector<std::string> read{};
  std::vector<std::string> write{};  // The role may put, erase and lock these paths. That grants no reads.
  // The role may change the membership, transfer leadership, and take snapshots and backups (of every key).
  bool administer = false;
  // The role may serve other readers, and report which sources are alive: see confman/reader.hpp.
  bool relay = false;
  // The role's catalogs and reports count for validation and rollouts, if it may read their keys. Those of
  // other roles are only listed. A relay needs this permission for the readers below it.
  bool declare = false;
  // Unless this path is empty, `declare` applies only below it. A declared secret loses its history, so a
  // strict member requires the path from roles that may not administer.
  std::string declare_below{};

  // Returns a role that may read and write every key, administer the cluster, act as a relay and declare.
  [[nodiscard]] static client_role everything() { return {{"/"}, {"/"}, true, true, true}; }
};

// These options control a member's clients. Use equal values on all members, since a client may ask any one.
struct client_access {
  // If this is false, the port serves only members, and the command line cannot reach this process.
  bool enabled = true;

  // This table maps names to roles. A certificate that names any other role is rejected. Without options.tls
  // no client has a role, so the map then refuses to start with `roles` unless `plain` is also set.
  std::map<std::string, client_role> roles{};
  // Clients without a certificate get this role. If it is unset, they have full access, provided that this
  // member accepts plain text: see options.tls.
  std::optional<client_role> plain{};

  // --- limits: a request beyond one fails with errc::busy, and the message names the option ---

  // At most this many connections may be open. Clients also get at most an eighth of the last quarter
  // of RLIMIT_NOFILE.
  std::size_t max_connections = 16'384;
  std::size_t max_handshakes = 16;  // At most this many TLS handshakes run at once. Other connections wait.
  // At most this many requests may wait for the cluster. The total is capped at max_pending_requests / 4.
  std::size_t max_requests_per_connection = 256;
  std::size_t max_requests = 4096;
  // These options limit the bytes of incoming and pending requests, and of unsent responses. A single larger
  // request or response is accepted while the total is below its limit. The total for requests is capped at a
  // quarter of max_uncommitted_bytes. Requests with more than 64 KiB of data are counted separately, and so
  // are requests that wait for CPU time.
  std::size_t max_request_bytes_per_connection = std::size_t{4} << 20;
  std::size_t max_request_bytes = std::size_t{64} << 20;
  std::size_t max_answer_bytes_per_connection = std::size_t{1} << 20;
  std::size_t max_answer_bytes = std::size_t{64} << 20;
  std::size_t max_watches_per_connection = 256;  // Each key and prefix of a watch counts as one.
  std::size_t max_watches = 32'768;
  // Watches of several keys or prefixes may use this many distinct sets. Each set costs CPU time per change.
  std::size_t max_watch_combinations = 1024;
  std::size_t max_locks_per_connection = 64;  // Both held and awaited locks count.
  std::size_t max_locks = 4096;
  // These options limit multi-page lists, histories and diffs. Each listing keeps a map version in memory.
  std::size_t max_listings_per_connection = 8;
  std::size_t max_listings = 64;

  std::chrono::milliseconds hello_timeout{10'000};  // The TLS and protocol handshakes may take this long.
  std::chrono::milliseconds idle_timeout{120'000};  // A connection that is silent for this long is closed.
  // A client may stall for this long while it sends a request, reads responses, or pages a list or backup.
  std::chrono::milliseconds stall_timeout{30'000};

  // Serving clients may use this percentage of one core while the applications in the members write to the
  // map at least 50 times a second. Beyond that share, clients are throttled. Lease renewals and pings do not
  // count, and are not throttled.
  unsigned busy_time_percent = 4;
  unsigned time_percent = 50;  // Serving clients may use this percentage of one core at other times.

  // A member or relay feeds this many readers directly. It redirects further readers to relays that
  // have room. If none has, it feeds them itself, up to max_connections.
  std::size_t max_readers = 32;

  // The clients and readers of the whole cluster may have this many leases, of the 65,536 that it can hold.
  // Each member checks its own count, so concurrent requests to several members may exceed it slightly.
  std::size_t max_leases = 32'768;
};

}  // namespace confman
