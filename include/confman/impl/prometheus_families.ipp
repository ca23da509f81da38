// Which figure has which name.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include "confman/prometheus.hpp"

namespace confman {

namespace detail {

// Begins a family with counter(), gauge() or times(); add() gives that one a series.
class family_list {
 public:
  family_list& counter(std::string_view name, std::string_view help) {
    return begin(name, help, metric_family::kind::counter);
  }
  family_list& gauge(std::string_view name, std::string_view help) {
    return begin(name, help, metric_family::kind::gauge);
  }
  family_list& times(std::string_view name, std::string_view help) {
    return begin(name, help, metric_family::kind::histogram);
  }

  template <class Value>
  family_list& add(const Value& value, metric_labels labels = {}) {
    metric_series series{std::move(labels), 0, {}};
    set(series, value);
    all_.back().series.push_back(std::move(series));
    return *this;
  }
  template <class Value>
  family_list& add_if(bool known, const Value& value, metric_labels labels = {}) {
    return known ? add(value, std::move(labels)) : *this;
  }
  template <class Value>
  void add_peers_if(bool known, const metrics& m, Value peer_metrics::*field) {
    for (const peer_metrics& p : m.peers) add_if(known, p.*field, {{"peer", std::to_string(p.id.value())}});
  }

  [[nodiscard]] std::vector<metric_family> take() noexcept { return std::move(all_); }

 private:
  family_list& begin(std::string_view name, std::string_view help, metric_family::kind type) {
    all_.push_back({name, help, type, {}});
    return *this;
  }
  static void set(metric_series& series, const histogram& value) { series.times = value; }
  template <class Tag>
  static void set(metric_series& series, const tagged<Tag>& value) {
    series.value = static_cast<double>(value.value());
  }
  template <class Count, class Period>
  static void set(metric_series& series, const std::chrono::duration<Count, Period>& value) {
    series.value = std::chrono::duration<double>(value).count();
  }
  template <class Number>
  static void set(metric_series& series, const Number& value) {
    series.value = static_cast<double>(value);
  }

  std::vector<metric_family> all_;
};

inline void add_cluster_families(family_list& f, const metrics& m) {
  f.gauge("confman_build_info", "Always 1; the label gives the confman version.")
      .add(1, {{"version", CONFMAN_VERSION_STRING}});
  f.gauge("confman_running", "1 while this member takes part in its cluster.").add(m.running);
  f.gauge("confman_has_leader", "1 while this member has a known leader.").add(m.has_leader());
  f.gauge("confman_is_leader", "1 while this member is the leader.").add(m.is_leader());
  f.gauge("confman_term", "The current Raft term.").add(m.term);
  f.gauge("confman_failure_tolerance",
          "How many more voters can fail without losing the quorum. Leader only.")
      .add_if(m.is_leader(), m.failure_tolerance);
  f.gauge("confman_members", "Members of the cluster.")
      .add(m.voters, {{"kind", "voter"}})
      .add(m.learners, {{"kind", "learner"}});
  f.counter("confman_leader_changes_total", "Terms in which this member has seen a leader.")
      .add(m.leader_changes);
  f.counter("confman_elections_total", "Elections in which this member was a candidate.")
      .add(m.elections_won, {{"result", "won"}})
      .add(m.elections_lost, {{"result", "lost"}});
}

inline void add_peer_families(family_list& f, const metrics& m) {
  f.gauge("confman_peer_connected", "1 while this member's connection to the peer is open.")
      .add_peers_if(m.counts_connections, m, &peer_metrics::connected);
  f.counter("confman_peer_sent_bytes_total", "Bytes sent to the peer.")
      .add_peers_if(m.counts_connections, m, &peer_metrics::sent_bytes);
  f.gauge("confman_peer_healthy", "1 while the follower answers and is not lagging. Leader only.")
      .add_peers_if(m.is_leader(), m, &peer_metrics::healthy);
  f.gauge("confman_peer_lag_entries", "Committed entries that the follower lacks. Leader only.")
      .add_peers_if(m.is_leader(), m, &peer_metrics::lag_entries);
  f.gauge("confman_peer_lag_seconds",
          "Age of the oldest entry that the follower lacks, or time since it last answered. Leader only.")
      .add_peers_if(m.is_leader(), m, &peer_metrics::lag);
  f.times("confman_peer_round_trip_seconds", "Round-trip time of heartbeats to the peer.")
      .add_peers_if(true, m, &peer_metrics::round_trip);
}

inline void add_request_families(family_list& f, const metrics& m) {
  f.counter("confman_writes_total", "Writes submitted to this member, by result.");
  for (std::size_t i = 0; i < write_outcome_count; ++i)
    f.add(m.writes[i], {{"outcome", std::string(to_string(static_cast<write_outcome>(i)))}});
  f.times("confman_write_duration_seconds", "Latency of writes whose result was ok or compare_failed.")
      .add(m.write_duration);
  f.times("confman_linearizable_read_duration_seconds", "Latency of successful linearizable reads.")
      .add(m.linearizable_read_duration);
  f.gauge("confman_queue_used_ratio",
          "Fraction of a queue's limit in use; at 1 the queue rejects new items.");
  for (std::size_t i = 0; i < queue_kind_count; ++i)
    if (const queue_use use = m.queues[i]; use.bound != 0)
      f.add(std::min(static_cast<double>(use.used) / static_cast<double>(use.bound), 1.0),
            {{"queue", std::string(to_string(static_cast<queue_kind>(i)))}});
}

inline void add_state_families(family_list& f, const metrics& m) {
  f.gauge("confman_last_index", "Index of the last entry in this member's log.").add(m.last_index);
  f.gauge("confman_commit_index", "Index of the last entry known to be committed.").add(m.commit_index);
  f.gauge("confman_applied_index", "Index of the last entry visible to reads on this member.")
      .add(m.applied_index);
  f.times("confman_disk_sync_duration_seconds", "Time to write one batch to the log and sync it.")
      .add(m.disk_sync_duration);
  f.gauge("confman_disk_is_slow", "1 from a slow-disk warning until the disk is fast again.")
      .add(m.disk_is_slow);
  f.gauge("confman_log_size_bytes", "Size of the log on disk, excluding preallocated space.")
      .add(m.log_bytes);
  f.gauge("confman_snapshot_index", "Index of the last entry in the newest snapshot.").add(m.snapshot_index);
  f.gauge("confman_snapshot_size_bytes", "Size of the newest snapshot.").add(m.snapshot_bytes);
  f.gauge("confman_snapshot_timestamp_seconds", "Unix time at which the newest snapshot was stored.")
      .add_if(m.snapshot_time.count() != 0, m.snapshot_time);
  f.gauge("confman_keys", "Keys in the map.").add(m.keys);
  f.gauge("confman_map_size_bytes", "Memory used by keys, values and sessions.").add(m.map_bytes);
  f.gauge("confman_memory_bytes",
          "Memory used in addition to the map. The histories share values with the map, so the sum "
          "overstates memory use.")
      .add(m.log_cache_bytes, {{"use", "log_cache"}})
      .add(m.history_bytes, {{"use", "history"}})
      .add(m.watch_history_bytes, {{"use", "watch_history"}});
  f.gauge("confman_sessions", "Open client sessions and leases in the cluster.")
      .add(m.sessions, {{"kind", "client"}})
      .add(m.live_sessions, {{"kind", "live"}});
  f.gauge("confman_watches", "Watches on this member.").add(m.watches);
  f.counter("confman_watches_lagged_total", "Watches that ended because they fell behind.")
      .add(m.watches_lagged);
}

inline void add_connection_families(family_list& f, const metrics& m) {
  f.gauge("confman_connections", "Open connections.")
      .add_if(m.counts_connections, m.member_connections, {{"role", "member"}})
      .add_if(m.counts_connections, m.client_connections, {{"role", "client"}});
  f.counter("confman_connections_refused_total", "Connections that this member refused.");
  for (const refused_connections& r : m.connections_refused) f.add(r.count, {{"reason", r.reason}});
  f.gauge("confman_certificate_expiry_timestamp_seconds", "Unix time at which a certificate expires.")
      .add_if(m.certificate_expiry.count() != 0, m.certificate_expiry, {{"use", "member"}})
      .add_if(m.authority_expiry.count() != 0, m.authority_expiry, {{"use", "authority"}});
}

inline void add_event_families(family_list& f, const metrics& m) {
  f.counter("confman_events_total", "Events of this member, whether or not they were logged.");
  for (std::size_t how = 0; how < severity_count; ++how)
    for (std::size_t kind = 0; kind < event_kind_count; ++kind)
      f.add(m.events[how][kind], {{"severity", std::string(to_string(static_cast<severity>(how)))},
                                  {"kind", std::string(to_string(static_cast<event_kind>(kind)))}});
}

}  // namespace detail

CONFMAN_DECL std::vector<metric_family> metric_families(const metrics& m) {
  detail::family_list all;
  detail::add_cluster_families(all, m);
  detail::add_peer_families(all, m);
  detail::add_request_families(all, m);
  detail::add_state_families(all, m);
  detail::add_connection_families(all, m);
  detail::add_event_families(all, m);
  return all.take();
}

}  // namespace confman
