// A health report carries what only its sender knows to all other hosts (docs/format/health.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// This is a reading of one host's clock. A report says since when a replica is behind, and not for how long,
// so it does not change while nothing happens.
using health_time = std::chrono::milliseconds;

// Hosts that read an older format, which are those of release 0.2.0, neither send nor get reports.
inline constexpr format_number reports_since = 3;
// The format of a host is 0 before its first heartbeat.
[[nodiscard]] constexpr bool sends_no_reports(format_number reads) noexcept {
  return reads != 0 && reads < reports_since;
}

struct reported_lag {
  health_time since{0};
  std::uint64_t entries = 0;

  friend bool operator==(const reported_lag&, const reported_lag&) = default;
};

// A move has filled a learner this far, in bytes of a snapshot or in entries of the log.
struct reported_fill {
  bool snapshot = false;
  std::uint64_t done = 0;
  std::uint64_t total = 0;

  friend bool operator==(const reported_fill&, const reported_fill&) = default;
};

struct reported_replica {
  node_id host;
  bool voter = false;
  bool heard = false;                   // The leader receives the host's beats.
  std::optional<reported_lag> lag{};    // It is set if the replica is behind.
  std::optional<reported_fill> fill{};  // It is set for a learner of a partition.

  friend bool operator==(const reported_replica&, const reported_replica&) = default;
};

struct reported_group {
  group_id group;
  term_t term;
  std::vector<reported_replica> replicas{};  // The replicas are sorted by host.

  friend bool operator==(const reported_group&, const reported_group&) = default;
};

// The sender's replica of this group does not apply its committed entries.
struct reported_backlog {
  group_id group;
  reported_lag lag;

  friend bool operator==(const reported_backlog&, const reported_backlog&) = default;
};

// The sender's replica of this group follows a leader of release 0.2.0, which cannot report that itself.
struct reported_leader {
  group_id group;
  node_id leader;

  friend bool operator==(const reported_leader&, const reported_leader&) = default;
};

// The lists are sorted by group or by host.
struct health_report {
  std::optional<health_time> disk_stalled_since{};
  std::vector<reported_group> led{};
  std::vector<reported_backlog> backlogs{};
  std::vector<node_id> unheard{};  // The sender does not receive the beats of these hosts.
  bool starting = false;           // The sender has not been ready since its start.
  std::vector<reported_leader> old_leaders{};

  friend bool operator==(const health_report&, const health_report&) = default;
};

// Without a report, the message confirms that report number `serial` is still current.
struct health_message {
  std::uint64_t boot = 0;
  std::uint64_t serial = 0;
  health_time now{0};
  bool asks = false;  // The sender has no current report of the receiver.
  std::optional<health_report> report{};

  friend bool operator==(const health_message&, const health_message&) = default;
};

[[nodiscard]] CONFMAN_DECL shared_bytes encode_health_message(const health_message& what);
// Decodes and validates untrusted bytes. Errors: bad_frame.
[[nodiscard]] CONFMAN_DECL result<health_message> decode_health_message(std::string_view bytes);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/health_codec.ipp"
#endif
