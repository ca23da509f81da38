// What a member measures: config_map::metrics(). confman/prometheus.hpp writes it as text.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/event.hpp"

namespace confman {

// How often something took how long. Threads and lifetime: as std::string.
struct histogram {
  // The longest time of each bucket but the last, which has all that took longer.
  static constexpr std::array<std::chrono::microseconds, 17> bounds = [] {
    using us = std::chrono::microseconds;
    return std::array{us(50),      us(100),       us(250),       us(500),       us(1'000),     us(2'500),
                      us(5'000),   us(10'000),    us(25'000),    us(50'000),    us(100'000),   us(250'000),
                      us(500'000), us(1'000'000), us(2'500'000), us(5'000'000), us(10'000'000)};
  }();

  std::array<std::uint64_t, bounds.size() + 1> buckets{};  // each by itself, not summed up
  double sum_seconds = 0;

  // Counts `time`, so many times; a negative one as 0.
  void add(std::chrono::nanoseconds time, std::uint64_t times = 1) noexcept {
    time = std::max(time, std::chrono::nanoseconds(0));
    const auto bucket = std::lower_bound(bounds.begin(), bounds.end(), time) - bounds.begin();
    buckets[static_cast<std::size_t>(bucket)] += times;
    sum_seconds += std::chrono::duration<double>(time).count() * static_cast<double>(times);
  }
  // How many times were counted.
  [[nodiscard]] std::uint64_t count() const noexcept {
    std::uint64_t all = 0;
    for (const std::uint64_t bucket : buckets) all += bucket;
    return all;
  }
  // The bound of the first bucket up to which this share (0 to 1) of all times reaches: quantile(0.99) is a
  // time that 99% stayed within. 0 without any; microseconds::max() if that is the last bucket.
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

// How a write ended for its caller. Later versions add values at the end, here and to queue_kind.
enum class write_outcome : std::uint8_t {
  ok,
  compare_failed,
  invalid,    // the caller's mistake: the key, the value's size, a blocking call on the map's own thread
  rejected,   // by the cluster's state: an expired session or upload, an owned key, a format too new
  full,       // state_full
  busy,       // a queue was at its bound
  no_leader,  // in time
  stopped,    // the member didn't run, or ended before it sent the write
  cancelled,  // by the caller; it may have been applied
  unknown,    // outcome_unknown
};
inline constexpr std::size_t write_outcome_count = 10;

// What has a bound. At the bound more is refused: with errc::busy, by `state` with state_full; events are
// dropped.
enum class queue_kind : std::uint8_t {
  mailbox,              // requests that the member's thread has not seen yet: options.max_pending_requests
  writes,               // that wait for their outcome: the same
  reads,                // that wait until the state is fresh enough: the same
  uncommitted_entries,  // of a leader's log: the same
  uncommitted_bytes,    // options.max_uncommitted_bytes
  state,                // bytes of the map: options.max_state_bytes
  events,               // that wait for on_event and on_log
};
inline constexpr std::size_t queue_kind_count = 7;

// The value's name, as in the source; "unknown" for one of a later version.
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

// How much of a bound is in use: see queue_kind.
struct queue_use {
  std::uint64_t used = 0;
  std::uint64_t bound = 0;  // 0: there is none

  friend bool operator==(const queue_use&, const queue_use&) = default;
};

// Another member, as this one sees it.
struct peer_metrics {
  node_id id;
  bool voter = false;
  // Of this member's connection to it. With a transport of your own: see metrics::counts_connections.
  bool connected = false;
  std::uint64_t sent_bytes = 0;
  // From a heartbeat to its answer, in the times when this member led.
  histogram round_trip;

  // Only a leader knows the rest; elsewhere it is 0.
  bool healthy = false;  // it answers, and isn't lagging
  bool lagging = false;  // from a lag of ten election timeouts until it has caught up
  bool needs_snapshot = false;
  log_index match;                // it has the log up to here
  std::uint64_t lag_entries = 0;  // committed, and not known to be there
  // Since the oldest of those was committed, or since this member leads if that is shorter; 0 without any.
  // Of a follower that doesn't answer: at least its silence.
  std::chrono::milliseconds lag{0};
  // Since its last message, or since this member leads. An idle follower is asked every 1.5 election
  // timeouts.
  std::chrono::milliseconds silence{0};

  friend bool operator==(const peer_metrics&, const peer_metrics&) = default;
};

// How many connections this member has refused for one reason.
struct refused_connections {
  std::string reason;  // one of a few words, see docs/reference/metrics.md
  std::uint64_t count = 0;

  friend bool operator==(const refused_connections&, const refused_connections&) = default;
};

// One member's figures. Fields may be of slightly different moments; a request is counted before its caller
// hears of it. Counters and histograms begin at 0 when the map is made, and keep their values when it ends.
// Later versions add fields: use them by name. Threads and lifetime: as std::string.
struct metrics {
  // --- the cluster ---
  node_id id;
  bool running = false;
  node_id leader;  // 0: none is known
  term_t term;
  std::uint64_t voters = 0;
  std::uint64_t learners = 0;
  // On the leader: how many more voters may fail; negative if fewer than a majority are healthy. Else 0.
  std::int64_t failure_tolerance = 0;
  std::uint64_t leader_changes = 0;  // terms in which this member has seen a leader, the first one too
  std::uint64_t elections_won = 0;   // of those in which this member stood; pre-votes are none
  std::uint64_t elections_lost = 0;
  std::vector<peer_metrics> peers;  // sorted by id

  // --- requests that were made on this member ---
  std::array<std::uint64_t, write_outcome_count> writes{};  // by write_outcome; a transaction is one
  // Of writes that ended as ok or compare_failed, and of linearizable reads that succeeded: from the call
  // until the member has the answer, without the way of the handler through your executor.
  histogram write_duration;
  histogram linearizable_read_duration;
  std::array<queue_use, queue_kind_count> queues{};  // by queue_kind

  // --- log and disk ---
  log_index last_index;
  log_index commit_index;
  log_index applied_index;
  histogram disk_sync_duration;  // of writing one batch to the log and syncing it
  // From the warning of a slow write until 100 election timeouts have passed without one.
  bool disk_is_slow = false;
  std::uint64_t log_bytes = 0;  // without room that is only reserved; 0 of a storage without stored_bytes()
  log_index snapshot_index;     // of the newest snapshot; 0: there is none
  std::uint64_t snapshot_bytes = 0;
  std::chrono::seconds snapshot_time{0};  // since 1970, when it was stored here; 0: none, or not known

  // --- the map ---
  std::uint64_t keys = 0;
  std::uint64_t sessions = 0;
  std::uint64_t live_sessions = 0;
  std::uint64_t watches = 0;
  std::uint64_t watches_lagged = 0;  // that ended with errc::watch_lagged

  // --- memory, in bytes; the histories share values with the map and with each other ---
  std::uint64_t map_bytes = 0;            // what options.max_state_bytes bounds
  std::uint64_t log_cache_bytes = 0;      // entries in memory
  std::uint64_t history_bytes = 0;        // what options.history_bytes bounds
  std::uint64_t watch_history_bytes = 0;  // what options.watch_history_bytes bounds

  // --- connections ---
  // False with a transport of your own: then this part, and peers' `connected` and `sent_bytes`, are empty.
  bool counts_connections = false;
  std::uint64_t member_connections = 0;
  std::uint64_t client_connections = 0;
  std::vector<refused_connections> connections_refused;  // every reason, also at 0
  // Since 1970, when this member's certificate ends, and the authority's that ends first. 0: no TLS.
  std::chrono::seconds certificate_expiry{0};
  std::chrono::seconds authority_expiry{0};

  // --- events, whether or not anybody listens ---
  std::array<std::array<std::uint64_t, event_kind_count>, severity_count> events{};  // [severity][event_kind]

  // --- shortcuts ---

  // Whether this member knows a leader.
  [[nodiscard]] bool has_leader() const noexcept { return static_cast<bool>(leader); }
  // Whether it leads itself.
  [[nodiscard]] bool is_leader() const noexcept { return leader && leader == id; }
  // How many writes ended in this way.
  [[nodiscard]] std::uint64_t count(write_outcome outcome) const {
    return writes.at(static_cast<std::size_t>(outcome));
  }
  // How many such events there were.
  [[nodiscard]] std::uint64_t count(severity how, event_kind kind) const {
    return events.at(static_cast<std::size_t>(how)).at(static_cast<std::size_t>(kind));
  }
  // How much of this bound is in use.
  [[nodiscard]] queue_use queue(queue_kind which) const { return queues.at(static_cast<std::size_t>(which)); }
  // Null: no other member has this id.
  [[nodiscard]] const peer_metrics* peer(node_id other) const noexcept {
    for (const peer_metrics& p : peers)
      if (p.id == other) return &p;
    return nullptr;
  }

  friend bool operator==(const metrics&, const metrics&) = default;
};

}  // namespace confman
