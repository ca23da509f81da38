// config_map::metrics() returns these measurements. confman/prometheus.hpp formats them as text.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/monitor/cluster_summary.hpp"
#include "confman/api/monitor/membership.hpp"
#include "confman/detail/base/containers_check.hpp"
#include "confman/event.hpp"

namespace confman {

// A histogram counts durations in fixed buckets. Threads and lifetime: It is a value type, like std::string.
struct histogram {
  // The buckets have these inclusive upper limits. One further bucket counts all longer durations.
  static constexpr std::array<std::chrono::microseconds, 17> bounds = [] {
    using us = std::chrono::microseconds;
    return std::array{us(50),      us(100),       us(250),       us(500),       us(1'000),     us(2'500),
                      us(5'000),   us(10'000),    us(25'000),    us(50'000),    us(100'000),   us(250'000),
                      us(500'000), us(1'000'000), us(2'500'000), us(5'000'000), us(10'000'000)};
  }();

  std::array<std::uint64_t, bounds.size() + 1> buckets{};  // The counts are not cumulative.
  double sum_seconds = 0;

  // Adds `times` samples of the duration `time`. A negative duration counts as 0.
  void add(std::chrono::nanoseconds time, std::uint64_t times = 1) noexcept {
    time = std::max(time, std::chrono::nanoseconds(0));
    const auto bucket = std::lower_bound(bounds.begin(), bounds.end(), time) - bounds.begin();
    buckets[static_cast<std::size_t>(bucket)] += times;
    sum_seconds += std::chrono::duration<double>(time).count() * static_cast<double>(times);
  }
  // Returns the number of samples.
  [[nodiscard]] std::uint64_t count() const noexcept {
    std::uint64_t all = 0;
    for (const std::uint64_t bucket : buckets) all += bucket;
    return all;
  }
  // Returns the upper limit of the bucket that holds the quantile `share` (0 to 1), so 99% of the samples
  // took at most quantile(0.99). It returns 0 without samples, and microseconds::max() for the last bucket.
  [[nodiscard]] std::chrono::microseconds quantile(double share) const noexcept {
    const std::uint64_t all = count();
    if (all == 0) return {};
    std::uint64_t within = 0;
    for (std::size_t i = 0; i < bounds.size(); ++i) {
      within += buckets[i];
      if (within != 0 && static_cast<double>(within) >= share * static_cast<double>(all)) return bounds[i];
    }
    return std::chrono::microseconds::max();
  }

  friend bool operator==(const histogram&, const histogram&) = default;
};

// The outcome says how a write ended for its caller. Later versions add values at the end.
enum class write_outcome : std::uint8_t {
  ok,
  compare_failed,
  invalid,    // The key or the value was invalid, or a blocking call would have deadlocked.
  rejected,   // The cluster refused it, as for an expired session or upload, an owned key or a new format.
  full,       // The write failed with errc::state_full.
  busy,       // A queue was full.
  no_leader,  // No leader was known before the deadline.
  stopped,    // The member was not running, or stopped before it sent the write.
  cancelled,  // The caller cancelled the write, which may have been applied.
  unknown,    // The write failed with errc::outcome_unknown.
};
inline constexpr std::size_t write_outcome_count = 10;

// These resources have a limit. At the limit, `state` refuses writes with errc::state_full, `events` drops
// events, and the others refuse requests with errc::busy. options.max_pending_requests limits each of the
// first four. Later versions add values at the end.
enum class queue_kind : std::uint8_t {
  mailbox,              // These requests wait for the Raft thread to take them.
  writes,               // These writes wait for their outcome.
  reads,                // These reads wait until the state is fresh enough.
  uncommitted_entries,  // These entries of the leader's log are not yet committed.
  uncommitted_bytes,    // options.max_uncommitted_bytes limits the bytes of those entries.
  state,                // options.max_state_bytes limits the bytes of the map.
  events,               // These events wait for on_event and on_log.
};
inline constexpr std::size_t queue_kind_count = 7;

// Returns the enumerator's name, or "unknown" for a value from a later version.
[[nodiscard]] constexpr std::string_view to_string(write_outcome outcome) noexcept {
  constexpr std::array<std::string_view, write_outcome_count> names{
      "ok",   "compare_failed", "invalid", "rejected",  "full",
      "busy", "no_leader",      "stopped", "cancelled", "unknown"};
  return detail::name_in(names, outcome);
}
[[nodiscard]] constexpr std::string_view to_string(queue_kind queue) noexcept {
  constexpr std::array<std::string_view, queue_kind_count> names{
      "mailbox", "writes", "reads", "uncommitted_entries", "uncommitted_bytes", "state", "events"};
  return detail::name_in(names, queue);
}

// This struct says how much of a limit is in use, in the unit of its queue_kind.
struct queue_use {
  std::uint64_t used = 0;
  std::uint64_t bound = 0;  // The limit is 0 if the resource is unlimited.

  friend bool operator==(const queue_use&, const queue_use&) = default;
};

// These metrics describe another member as this member sees it.
struct peer_metrics {
  node_id id;
  bool voter = false;
  // These two fields describe this member's connection to the peer; see metrics::counts_connections.
  bool connected = false;
  std::uint64_t sent_bytes = 0;
  // This member measures the round-trip times of heartbeats while it is the leader.
  histogram round_trip;

  // Only the leader knows the remaining fields. On other members they are 0 or false.
  bool healthy = false;  // The peer answers and is not lagging.
  bool lagging = false;  // It is true from a lag of ten election timeouts until the peer has caught up.
  bool needs_snapshot = false;
  log_index match;                // The peer is known to have the log up to this entry.
  std::uint64_t lag_entries = 0;  // This many committed entries follow `match`.
  // The lag is the time since the first entry after `match` was committed, but at most since this member was
  // elected, or 0 if there is no such entry. For a peer that does not answer, it is at least `silence`.
  std::chrono::milliseconds lag{0};
  // The silence is the time since the peer's last message, or since this member was elected if that is
  // shorter. The leader asks an idle follower for an answer every 1.5 election timeouts.
  std::chrono::milliseconds silence{0};

  friend bool operator==(const peer_metrics&, const peer_metrics&) = default;
};

// This struct counts the connections that this member has refused for one reason.
struct refused_connections {
  std::string reason;  // The reason is one of the words that docs/reference/metrics.md lists.
  std::uint64_t count = 0;

  friend bool operator==(const refused_connections&, const refused_connections&) = default;
};

// These are one member's metrics. The fields may be sampled at slightly different times, but a request is
// counted before its caller receives the result. Counters and histograms start at 0 when the map is created,
// and keep their values after it has stopped. Later versions add fields, so access them by name. Threads and
// lifetime: It is a value type, like std::string.
struct metrics {
  // --- the cluster ---
  node_id id;
  bool running = false;
  node_id leader;  // The id is 0 if no leader is known.
  term_t term;
  std::uint64_t voters = 0;
  std::uint64_t learners = 0;
  // This many more voters may fail. The number is negative if no majority is healthy, and 0 on a non-leader.
  std::int64_t failure_tolerance = 0;
  std::uint64_t leader_changes = 0;  // This member has seen a leader in this many terms, the first included.
  std::uint64_t elections_won = 0;   // This member has won this many elections. Pre-votes do not count.
  std::uint64_t elections_lost = 0;
  std::vector<peer_metrics> peers;  // The list holds the other members, sorted by id.

  // --- requests that were made on this member ---
  std::array<std::uint64_t, write_outcome_count> writes{};  // Each outcome has a count; a transaction is one.
  // These histograms time writes that ended as ok or compare_failed, and successful linearizable reads. A
  // sample runs from the call until the member has the result, and excludes the wait for your executor.
  histogram write_duration;
  histogram linearizable_read_duration;
  std::array<queue_use, queue_kind_count> queues{};  // The queue_kind selects each limit's use.

  // --- log and disk ---
  log_index last_index;
  log_index commit_index;
  log_index applied_index;
  histogram disk_sync_duration;  // Each sample is the time to write one batch to the log and sync it.
  // It is true from a slow-disk warning until 100 election timeouts have passed without a slow write.
  bool disk_is_slow = false;
  std::uint64_t log_bytes = 0;  // The log size excludes preallocated space. It is 0 without stored_bytes().
  log_index snapshot_index;     // The newest snapshot ends with this entry. It is 0 without a snapshot.
  std::uint64_t snapshot_bytes = 0;
  // The newest snapshot was stored here at this Unix time, which is 0 if there is none or it is unknown.
  std::chrono::seconds snapshot_time{0};

  // --- the map ---
  std::uint64_t keys = 0;
  std::uint64_t sessions = 0;
  std::uint64_t live_sessions = 0;
  std::uint64_t watches = 0;
  std::uint64_t watches_lagged = 0;  // A watch's buffer has overflowed this many times.

  // --- memory, in bytes; the histories share values with the map and with each other ---
  std::uint64_t map_bytes = 0;            // options.max_state_bytes limits this size.
  std::uint64_t log_cache_bytes = 0;      // The log entries in memory have this size.
  std::uint64_t history_bytes = 0;        // options.history_bytes limits this size.
  std::uint64_t watch_history_bytes = 0;  // options.watch_history_bytes limits this size.

  // --- connections ---
  // It is false with a custom transport. This section, `connected` and `sent_bytes` are then empty or 0.
  bool counts_connections = false;
  std::uint64_t member_connections = 0;
  std::uint64_t client_connections = 0;
  std::vector<refused_connections> connections_refused;  // Every reason is listed, even with a count of 0.
  // These Unix times say when this member's certificate and the earliest CA expire. Both are 0 without TLS,
  // and with a secret.
  std::chrono::seconds certificate_expiry{0};
  std::chrono::seconds authority_expiry{0};

  // --- events, counted even without on_log and on_event ---
  std::array<std::array<std::uint64_t, event_kind_count>, severity_count> events{};  // [severity][event_kind]

  // --- settings and the fleet ---
  // The cluster stores its data in this format. Catalogs, rollouts and durable history need 3. It is 0 in the
  // status of a member of release 0.2.0.
  std::uint64_t format = 0;
  bool awaits_upgrade = false;  // This member names its program, but the cluster needs `confman upgrade`.
  std::uint64_t refused_settings = 0;  // This many settings of this process refuse their key's value.
  std::uint64_t refused_writes = 0;    // Validation here has refused this many writes of clients.
  // The following fields describe the whole cluster as this member sees it, and lag by up to a second. Only
  // processes that name their program count.
  std::uint64_t live_processes = 0;
  std::uint64_t lost_processes = 0;       // These have been silent for 10 s, without an orderly stop.
  std::uint64_t unknown_processes = 0;    // The member or relay that reported these is gone.
  std::uint64_t unhealthy_processes = 0;  // These live processes report that they are unhealthy.
  std::uint64_t refusing_processes = 0;   // These live processes refuse the value of a key.
  std::uint64_t split_keys = 0;           // Processes use different revisions of this many keys.
  std::uint64_t catalogs = 0;
  std::uint64_t running_rollouts = 0;
  std::uint64_t holding_rollouts = 0;  // These rollouts wait for processes that do not answer.
  std::uint64_t rollbacks = 0;         // This member has seen this many rollouts being rolled back.

  // --- a partitioned cluster ---
  // Only a host of a partitioned_map has a summary. There, the fields above that describe Raft, the log's
  // indexes and the map are those of the directory group, which holds the config space. `failure_tolerance`
  // and the health and lag of `peers` cover all groups.
  std::optional<cluster_summary> cluster;

  // --- the data directory of file_storage, as of at most two seconds ago ---
  std::optional<std::uint64_t> disk_free_bytes;  // Its volume has this much free space, if that is known.
  bool disk_is_low = false;                      // Less than 16 MiB and twice the size of the data are free.
  bool disk_is_damaged = false;                  // A damaged file has not been replaced yet.
  std::uint64_t damaged_files = 0;  // The background verification has found damage this many times.

  // --- a reader ---
  bool is_reader = false;          // A reader has no leader, log or peers, so their fields are 0.
  bool reader_is_current = false;  // It has a source that has recently confirmed its state.
  std::optional<std::chrono::milliseconds> reader_age;  // reader::age() returns this value.

  // --- a confman::node on a listed machine ---
  // This is the state of node::membership(). Only the node's own map has it, and a client's copy does not.
  std::optional<member_state> membership;

  // --- the certificates of certificate_expiry and authority_expiry ---
  std::chrono::seconds certificate_issued{0};  // The certificate became valid at this Unix time, or it is 0.
  std::chrono::seconds authority_issued{0};    // The CA became valid at this Unix time, or it is 0.

  // --- shortcuts ---

  // Returns true if this member knows a leader.
  [[nodiscard]] bool has_leader() const noexcept { return static_cast<bool>(leader); }
  // Returns true if this member is the leader.
  [[nodiscard]] bool is_leader() const noexcept { return leader && leader == id; }
  // Returns the number of writes that ended with `outcome`.
  [[nodiscard]] std::uint64_t count(write_outcome outcome) const {
    return writes.at(static_cast<std::size_t>(outcome));
  }
  // Returns the number of events of this severity and kind.
  [[nodiscard]] std::uint64_t count(severity how, event_kind kind) const {
    return events.at(static_cast<std::size_t>(how)).at(static_cast<std::size_t>(kind));
  }
  // Returns how much of the limit `which` is in use.
  [[nodiscard]] queue_use queue(queue_kind which) const { return queues.at(static_cast<std::size_t>(which)); }
  // Returns the metrics of the peer `other`, or null if no other member has that id.
  [[nodiscard]] const peer_metrics* peer(node_id other) const noexcept {
    for (const peer_metrics& p : peers)
      if (p.id == other) return &p;
    return nullptr;
  }

  friend bool operator==(const metrics&, const metrics&) = default;
};

}  // namespace confman
