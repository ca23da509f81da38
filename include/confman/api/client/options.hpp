// Everything that can be set of a confman::client. The defaults suit a cluster in the same data centre.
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

// No time may be longer than a day.
struct client_options {
  // Of any members, at least one: "host:port" or "[ipv6]:port". Names are looked up for each connection.
  std::vector<std::string> addresses{};
  // The client uses the other members, too, at the addresses that the cluster has for them. False: these
  // addresses alone, as behind NAT or a proxy.
  bool learn_members = true;
  // Members of another options.cluster refuse the client. Empty: the name that the first member tells.
  std::string cluster{};
  // A client's certificate, see confman/tls.hpp. With one the client never speaks plain text.
  std::shared_ptr<security> tls{};

  // How long a call may take, with all of its tries. A request of many megabytes gets a second more for each;
  // a list, history, diff or backup gets this time for each page.
  std::chrono::milliseconds request_timeout{10'000};
  // For one member's name, connection, handshake and welcome together. The next member is tried beside it
  // after a quarter of a second.
  std::chrono::milliseconds connect_timeout{3000};
  // The client leaves a member that hasn't answered for so long, or has known no leader for half of it.
  std::chrono::milliseconds silence_timeout{2000};
  // How long the destructor may wait for the cluster to end the session and to release the locks.
  std::chrono::milliseconds close_timeout{1000};

  // The pause after a failure doubles from the first to the second. Each is between half of that and all.
  std::chrono::milliseconds backoff_min{50};
  std::chrono::milliseconds backoff_max{2000};
  // After so many failures in a row a member's circuit breaker is open: it gets one try in backoff_max, and
  // while all are open, calls fail at once.
  unsigned breaker_failures = 5;

  // So many calls, watches and locks may be under way, with so many bytes of values unless there is only
  // one; then errc::busy.
  std::size_t max_pending_requests = 4096;
  std::size_t max_pending_bytes = std::size_t{256} << 20;
  // What the client collects for one list, history, diff, or difference of a watch; then value_too_large.
  std::size_t max_result_bytes = std::size_t{1} << 30;
  // The cluster forgets the session of a client that was killed after this time. A write whose answer is
  // lost can be sent again for so long.
  std::chrono::milliseconds session_time_to_live{300'000};

  // Told when a member fails, when it serves again, and when the cluster was founded anew. It also gets a
  // warning when a watch ends with an error, or has had no member for request_timeout. Runs where the
  // client's callbacks run, one call at a time, and never after the destructor has returned. Events are
  // dropped while 1,024 wait.
  std::function<void(const event&)> on_log{};
  // Empty: getaddrinfo().
  host_lookup look_up{};
};

// Says which option is wrong, what it is and what it may be. Errors: bad_option, bad_address.
[[nodiscard]] CONFMAN_DECL failure validate(const client_options& o);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/options.ipp"
#endif
