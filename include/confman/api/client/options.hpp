// This header declares the options of confman::client. The defaults suit a cluster in the same data centre.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman {

// These options configure a client. Every duration must be between 1 ms and one day.
struct client_options {
  // The client dials these members (at least one), given as "host:port" or "[ipv6]:port". It resolves names
  // for each connection.
  std::vector<std::string> addresses{};
  // The client also uses the other members, at the addresses that the cluster reports. Set this to false to
  // use only `addresses`, for example behind NAT or a proxy.
  bool learn_members = true;
  // Members whose options.cluster differs from this name reject the client. If it is empty, the client
  // adopts the name that the first member reports.
  std::string cluster{};
  // The client presents this certificate (see confman/tls.hpp). A client that has one never uses plain text.
  std::shared_ptr<security> tls{};

  // A call may take this long, including retries. A large request gets one more second per MiB. A list,
  // history, diff or backup gets this time for each page.
  std::chrono::milliseconds request_timeout{10'000};
  // Resolving, connecting to and handshaking with one member may take this long. After 250 ms the client
  // tries the next member in parallel.
  std::chrono::milliseconds connect_timeout{3000};
  // The client fails over if its member is silent for this long, or has no leader for half as long.
  std::chrono::milliseconds silence_timeout{2000};
  // The destructor waits at most this long for the cluster to close the session and release the locks.
  std::chrono::milliseconds close_timeout{1000};

  // The pause after a failure doubles from backoff_min up to backoff_max. Jitter shortens it by up to half.
  std::chrono::milliseconds backoff_min{50};
  std::chrono::milliseconds backoff_max{2000};
  // A member's circuit breaker opens after this many consecutive failures. The client then tries that member
  // once per backoff_max. Calls fail at once while all breakers are open, unless wait_for_cluster is set.
  unsigned breaker_failures = 5;

  // These fields limit the pending calls and watches, and the bytes of their values. Locks have a separate,
  // equal limit. Further calls fail with errc::busy. A single value may exceed max_pending_bytes. Values and
  // transactions above 64 KiB have a second allowance of that size, so they never make a small call fail.
  std::size_t max_pending_requests = 4096;
  std::size_t max_pending_bytes = std::size_t{256} << 20;
  // The client fails a list, history, diff or watch resync with value_too_large if it exceeds this size.
  std::size_t max_result_bytes = std::size_t{1} << 30;
  // The cluster discards the session of a dead client after this time. Within it, the client can safely
  // resend a write whose response was lost.
  std::chrono::milliseconds session_time_to_live{300'000};

  // This callback receives an event when a member fails or recovers, and when the cluster was bootstrapped
  // again or restored. It gets a warning when a watch ends with an error. If no member with a leader has
  // served a watch for silence_timeout, it gets an event of kind `lag`, and another when the watch resumes.
  // It runs on the client's executor, one call at a time, and never after the destructor has returned. Events
  // are dropped while 1,024 are queued.
  std::function<void(const event&)> on_log{};
  // This function resolves host names. If it is empty, the client uses getaddrinfo().
  host_lookup look_up{};

  // If this is true, a call waits until its deadline for a cluster that is down or not up yet. Configuration
  // errors still fail it at once, and a call for a named member still tries that member only once.
  bool wait_for_cluster = false;
  // The client stores its cluster's identity and members in this file. After a restart it then finds the
  // cluster even if all of `addresses` are gone, and refuses other clusters. It creates the file but not its
  // directory. It reports a damaged, foreign or unwritable file to on_log, and works without it. If the path
  // is empty, the client stores nothing. It requires learn_members.
  std::string members_file{};

  // In a partitioned cluster, the client's reads, writes and watches address the partitioned keys. If this is
  // true, they address the config space, which is partitioned_map::config(). Locks and announcements always
  // use the config space. The option has no effect in the cluster of a config_map.
  bool config_space = false;
};

// Checks the options, and names an invalid one and its allowed values. Errors: bad_option, bad_address.
[[nodiscard]] CONFMAN_DECL failure validate(const client_options& o);

namespace detail {
[[nodiscard]] CONFMAN_DECL failure validate_addresses(const std::vector<std::string>& addresses,
                                                      std::string_view field);
}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/options.ipp"
#endif
