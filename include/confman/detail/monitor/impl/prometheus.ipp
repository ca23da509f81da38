// This file names the metrics, and writes them in version 0.0.4 of the Prometheus text format.
#pragma once

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/base/error_text.hpp"
#include "confman/prometheus.hpp"

namespace confman {

namespace detail {

// counter(), gauge() and times() each begin a family, and add() appends a series to the latest family.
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
  f.gauge("confman_has_leader", "1 while this member has a known leader.")
      .add_if(!m.is_reader, m.has_leader());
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
      .add_peers_if(!m.cluster, m, &peer_metrics::round_trip);  // Hosts combine their heartbeats.
}

[[nodiscard]] inline double used_ratio(queue_use use) noexcept {
  return use.bound == 0 ? 0 : std::min(static_cast<double>(use.used) / static_cast<double>(use.bound), 1.0);
}

[[nodiscard]] inline queue_use largest_partition(const metrics& m) noexcept {
  if (!m.cluster) return {};
  return {m.cluster->usage.largest_partition_bytes, m.cluster->usage.partition_limit_bytes};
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
  for (std::size_t i = 0; i < queue_kind_count; ++i) {
    const auto kind = static_cast<queue_kind>(i);
    // A host refuses puts when its config space or any partition is full.
    const queue_use use = m.queues[i], other = kind == queue_kind::state ? largest_partition(m) : queue_use{};
    f.add_if(use.bound != 0 || other.bound != 0, std::max(used_ratio(use), used_ratio(other)),
             {{"queue", std::string(to_string(kind))}});
  }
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
  f.gauge("confman_disk_free_bytes", "Free space on the volume of the data directory.")
      .add_if(m.disk_free_bytes.has_value(), m.disk_free_bytes.value_or(0));
  f.gauge("confman_disk_is_low", "1 while the volume has little free space for the size of the data.")
      .add(m.disk_is_low);
  f.gauge("confman_disk_is_damaged", "1 while a damaged file has not been replaced.").add(m.disk_is_damaged);
  f.counter("confman_damaged_files_total", "Damaged files that the background verification has found.")
      .add(m.damaged_files);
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
  f.counter("confman_watches_lagged_total", "Times that a watch fell behind and overflowed its buffer.")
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
  f.gauge("confman_certificate_issue_timestamp_seconds", "Unix time at which a certificate became valid.")
      .add_if(m.certificate_issued.count() != 0, m.certificate_issued, {{"use", "member"}})
      .add_if(m.authority_issued.count() != 0, m.authority_issued, {{"use", "authority"}});
}

inline void add_fleet_families(family_list& f, const metrics& m) {
  f.gauge("confman_format", "The format in which the cluster stores its data.")
      .add_if(m.format != 0, m.format);
  f.gauge("confman_awaits_upgrade", "1 while this member names its program, but the cluster is not upgraded.")
      .add(m.awaits_upgrade);
  f.gauge("confman_refused_settings", "Settings of this process that refuse their key's value.")
      .add(m.refused_settings);
  f.counter("confman_writes_refused_total", "Writes of clients that validation has refused.")
      .add(m.refused_writes);
  f.gauge("confman_processes", "Processes in the fleet that name their program.")
      .add(m.live_processes, {{"kind", "live"}})
      .add(m.lost_processes, {{"kind", "lost"}})
      .add(m.unknown_processes, {{"kind", "unknown"}});
  f.gauge("confman_unhealthy_processes", "Live processes that report that they are unhealthy.")
      .add(m.unhealthy_processes);
  f.gauge("confman_refusing_processes", "Live processes that refuse the value of a key.")
      .add(m.refusing_processes);
  f.gauge("confman_split_keys", "Keys of which processes use different revisions.").add(m.split_keys);
  f.gauge("confman_catalogs", "Catalogs that the cluster stores.").add(m.catalogs);
  f.gauge("confman_rollouts", "Rollouts that have not ended.")
      .add(m.running_rollouts, {{"kind", "running"}})
      .add(m.holding_rollouts, {{"kind", "holding"}});
  f.counter("confman_rollouts_rolled_back_total", "Rollouts that this member has seen being rolled back.")
      .add(m.rollbacks);
}

// The labels reuse the names `peer` and `kind`, because a new name would rename a user's constant label.
inline void add_host_families(family_list& f, const cluster_summary& c, bool judges) {
  const auto each_host = [&](auto value, auto shown) {
    for (const host_health& h : c.hosts)
      if (judges && shown(h)) f.add(std::invoke(value, h), {{"peer", std::to_string(h.id.value())}});
  };
  const auto is_silent = [](const host_health& h) { return h.liveness == host_liveness::silent; };
  const auto is_live = [](const host_health& h) { return h.liveness == host_liveness::live; };
  const auto is_behind = [](const host_health& h) { return h.replicas_behind != 0; };
  const auto count = [&c](auto counts) { return std::count_if(c.hosts.begin(), c.hosts.end(), counts); };
  const auto healthy = count(std::mem_fn(&host_health::healthy)), silent = count(is_silent),
             behind = count([&](const host_health&h) { return !is_silent(h) && is_behind(h); });
  f.gauge("confman_hosts", "Hosts of the partitioned cluster, by health.")
      .add_if(judges, healthy, {{"kind", "healthy"}})
      .add_if(judges, behind, {{"kind", "behind"}})
      .add_if(judges, silent, {{"kind", "silent"}})
      .add_if(judges, std::ssize(c.hosts) - healthy - behind - silent, {{"kind", "unknown"}});
  f.gauge("confman_host_up", "1 while this host receives the heartbeats of that host.");
  each_host(is_live, [](const host_health& h) { return h.liveness != host_liveness::unknown; });
  f.gauge("confman_host_silence_seconds", "Time since the last heartbeat of a silent host.");
  each_host(&host_health::silence, is_silent);
  f.gauge("confman_host_replicas_behind", "Replicas of the host that are behind, if there are any.");
  each_host(&host_health::replicas_behind, is_behind);
  f.gauge("confman_host_lag_entries", "Entries that the host's replicas lack, if any is behind.");
  each_host(&host_health::lag_entries, is_behind);
  f.gauge("confman_host_lag_seconds", "The longest lag of the host's replicas, if any is behind.");
  each_host(&host_health::lag, is_behind);
}

inline void add_partition_families(family_list& f, const metrics& m) {
  const cluster_summary none, &c = m.cluster ? *m.cluster : none;
  // A host that is cut off would blame the others for its own network.
  const bool judges = c.known && !c.cut_off;
  f.gauge("confman_health_known", "1 while this host has a current view of its partitioned cluster.")
      .add_if(m.cluster.has_value(), c.known);
  f.gauge("confman_cut_off", "1 while this host hears only a minority of its cluster.")
      .add_if(c.known, c.cut_off);
  add_host_families(f, c, judges);
  f.gauge("confman_partitions", "Partitions of the cluster, by condition.")
      .add_if(judges, c.partition_counts.healthy, {{"kind", "healthy"}})
      .add_if(judges, c.partition_counts.unknown, {{"kind", "unknown"}})
      .add_if(judges, c.partition_counts.under_replicated, {{"kind", "under_replicated"}})
      .add_if(judges, c.partition_counts.no_leader, {{"kind", "no_leader"}})
      .add_if(judges, c.partition_counts.no_majority, {{"kind", "no_majority"}});
  f.gauge("confman_moves", "Partition moves of the current batch, by state.")
      .add_if(judges, c.move_counts.moving - std::min(c.move_counts.stalled, c.move_counts.moving),
              {{"kind", "moving"}})
      .add_if(judges, c.move_counts.stalled, {{"kind", "stalled"}})
      .add_if(judges, c.move_counts.finished, {{"kind", "finished"}});
  f.gauge("confman_move_remaining_bytes", "Snapshot bytes that the running moves have yet to send.")
      .add_if(judges, c.move_counts.bytes_left);
  f.gauge("confman_move_remaining_entries", "Log entries that the running moves have yet to send.")
      .add_if(judges, c.move_counts.entries_left);
  f.gauge("confman_partition_keys", "Keys in the partitions that this host leads.")
      .add_if(c.known, c.usage.led_keys);
  f.gauge("confman_partition_size_bytes", "Memory used by this host's replicas of partitions.")
      .add_if(c.known, c.usage.bytes);
  const queue_use config = m.queue(queue_kind::state), partition = largest_partition(m);
  f.gauge("confman_space_used_ratio",
          "Fraction of the size limit in use by the config space, and by the largest local partition.")
      .add_if(m.cluster && config.bound != 0, used_ratio(config), {{"kind", "config"}})
      .add_if(partition.bound != 0, used_ratio(partition), {{"kind", "partition"}});
}

inline void add_reader_families(family_list& f, const metrics& m) {
  f.gauge("confman_reader_is_current", "1 while this reader has a source that confirms its state.")
      .add_if(m.is_reader, m.reader_is_current);
  f.gauge("confman_reader_age_seconds", "Time since this reader's state was last known to be current.")
      .add_if(m.reader_age.has_value(), m.reader_age.value_or(std::chrono::milliseconds(0)));
  f.gauge("confman_member_state", "1 for the state of this node's member, and 0 for the other states.");
  for (std::size_t i = 0; m.membership && i < member_state_count; ++i) {
    const auto state = static_cast<member_state>(i);
    f.add(std::uint64_t{state == m.membership}, {{"kind", std::string(to_string(state))}});
  }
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
  detail::add_fleet_families(all, m);
  detail::add_event_families(all, m);
  detail::add_partition_families(all, m);
  detail::add_reader_families(all, m);
  return all.take();
}

namespace detail {

// --- the text format

// Appends name="value" to a list of labels.
inline void append_label(std::string& list, std::string_view name, std::string_view value) {
  list.append(list.empty() ? "" : ",").append(name).append("=\"");
  while (!value.empty()) {
    const std::size_t size = printable_bytes(value);
    if (value[0] == '\\' || value[0] == '"') list += '\\';
    list += value[0] == '\n' ? "\\n" : size == 0 ? "\xef\xbf\xbd" : value.substr(0, size);
    value.remove_prefix(std::max<std::size_t>(size, 1));
  }
  list += '"';
}

// A single label with a bad or repeated name would make Prometheus drop the whole scrape.
[[nodiscard]] inline std::string constant_labels(const metric_labels& labels) {
  // The set includes labels that this member does not use now, so that no name changes with its role.
  std::set<std::string> taken{"kind",   "le",     "outcome", "peer",     "quantile", "queue",
                              "reason", "result", "role",    "severity", "use",      "version"};
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  std::string list;
  for (const auto& [given, value] : labels) {
    std::string name = given.empty() || is_digit(given[0]) ? "_" + given : given;
    for (char& c : name)
      if (!is_digit(c) && !(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z')) c = '_';
    while (name.starts_with("__") || !taken.insert(name).second) name.insert(0, "exported_");
    append_label(list, name, value);
  }
  return list;
}

// fmt writes the shortest form that parses back to the same value, and ignores the locale.
template <class Number>
void append_sample(std::string& text, std::string_view name, std::string_view suffix,
                   const std::string& labels, Number value) {
  text.append(name).append(suffix);
  if (!labels.empty()) text.append("{").append(labels).append("}");
  fmt::format_to(std::back_inserter(text), " {}\n", value);
}

inline void append_histogram(std::string& text, std::string_view name, const std::string& labels,
                             const histogram& times) {
  std::uint64_t within = 0;
  for (std::size_t i = 0; i < times.buckets.size(); ++i) {
    within += times.buckets[i];
    std::string with_bound = labels;
    append_label(with_bound, "le",
                 i < histogram::bounds.size()
                     ? fmt::format("{}", std::chrono::duration<double>(histogram::bounds[i]).count())
                     : "+Inf");
    append_sample(text, name, "_bucket", with_bound, within);
  }
  append_sample(text, name, "_sum", labels, times.sum_seconds);
  append_sample(text, name, "_count", labels, within);
}

[[nodiscard]] inline std::string_view type_name(metric_family::kind type) noexcept {
  if (type == metric_family::kind::counter) return "counter";
  return type == metric_family::kind::gauge ? "gauge" : "histogram";
}

CONFMAN_DECL std::string families_text(const std::vector<metric_family>& families,
                                       const metric_labels& labels) {
  const std::string constant = detail::constant_labels(labels);
  std::string text;
  for (const metric_family& family : families) {
    if (family.series.empty()) continue;
    fmt::format_to(std::back_inserter(text), "# HELP {0} {1}\n# TYPE {0} {2}\n", family.name, family.help,
                   detail::type_name(family.type));
    for (const metric_series& series : family.series) {
      std::string all = constant;
      for (const auto& [name, value] : series.labels) detail::append_label(all, name, value);
      if (family.type == metric_family::kind::histogram)
        detail::append_histogram(text, family.name, all, series.times);
      else
        detail::append_sample(text, family.name, "", all, series.value);
    }
  }
  return text;
}

}  // namespace detail

CONFMAN_DECL std::string to_prometheus(const metrics& m, const metric_labels& labels) {
  return detail::families_text(metric_families(m), labels);
}

}  // namespace confman
