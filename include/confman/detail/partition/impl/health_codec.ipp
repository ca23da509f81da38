// Each *_fields() function describes one type for both directions.
#pragma once

#include <algorithm>
#include <string>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/health_report.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

inline constexpr std::uint8_t health_encoding = 1;

inline void health_time_field(bounded_writer& out, health_time time) {
  out(static_cast<std::uint64_t>(std::max(time, health_time(0)).count()));
}
// The limit keeps sums of times, and their conversion to nanoseconds, from overflowing.
inline void health_time_field(bounded_reader& in, health_time& time) {
  std::uint64_t count = 0;
  in(count);
  if (count >> 41 != 0) return in.fail("a time is out of range");
  time = health_time(static_cast<health_time::rep>(count));
}

template <class T, class Fields>
void health_list_field(bounded_writer& out, const std::vector<T>& list, std::size_t, Fields fields) {
  out(static_cast<std::uint32_t>(list.size()));
  for (const T& element : list) fields(element);
}
template <class T, class Fields>
void health_list_field(bounded_reader& in, std::vector<T>& list, std::size_t most, Fields fields) {
  const std::size_t count = in.take_count(sizeof(std::uint64_t));
  if (count > most) in.fail("a list is too long");
  while (list.size() < count && in.ok()) fields(list.emplace_back());
}

template <class T, class Fields>
void health_optional_field(bounded_writer& out, const std::optional<T>& value, Fields fields) {
  out(value.has_value());
  if (value) fields(*value);
}
template <class T, class Fields>
void health_optional_field(bounded_reader& in, std::optional<T>& value, Fields fields) {
  bool present = false;
  in(present);
  if (present) fields(value.emplace());
}

// The directory group may list hosts that the shard map has no room for.
inline constexpr std::size_t most_reported_hosts = 2 * std::size_t{max_hosts};

// --- between hosts

template <class Archive, class Report>
void health_report_fields(Archive& a, Report& report) {
  const auto lag_fields = [&a](auto& lag) {
    health_time_field(a, lag.since);
    a(lag.entries);
  };
  health_optional_field(a, report.disk_stalled_since, [&](auto& since) { health_time_field(a, since); });
  health_list_field(a, report.led, max_partitions + 1, [&](auto& led) {
    a(led.group, led.term);
    health_list_field(a, led.replicas, most_reported_hosts, [&](auto& r) {
      a(r.host, r.voter, r.heard);
      health_optional_field(a, r.lag, lag_fields);
      health_optional_field(a, r.fill, [&](auto& fill) { a(fill.snapshot, fill.done, fill.total); });
    });
  });
  health_list_field(a, report.backlogs, max_partitions + 1, [&](auto& backlog) {
    a(backlog.group);
    lag_fields(backlog.lag);
  });
  health_list_field(a, report.unheard, most_reported_hosts, [&](auto& id) { a(id); });
  a(report.starting);
  health_list_field(a, report.old_leaders, max_partitions + 1, [&](auto& old) { a(old.group, old.leader); });
}

template <class Archive, class Message>
void health_message_fields(Archive& a, Message& m) {
  a(m.boot, m.serial);
  health_time_field(a, m.now);
  a(m.asks);
  health_optional_field(a, m.report, [&a](auto& report) { health_report_fields(a, report); });
}

template <class T, class Key>
[[nodiscard]] bool ascends_by(const std::vector<T>& list, Key T::*key) {
  const auto out_of_order = [key](const T& a, const T& b) { return a.*key >= b.*key; };
  return std::adjacent_find(list.begin(), list.end(), out_of_order) == list.end();
}

[[nodiscard]] inline bool is_sorted_report(const health_report& report) {
  const auto sorted = [](const reported_group& g) { return ascends_by(g.replicas, &reported_replica::host); };
  return ascends_by(report.led, &reported_group::group) &&
         ascends_by(report.backlogs, &reported_backlog::group) &&
         ascends_by(report.old_leaders, &reported_leader::group) &&
         std::is_sorted(report.unheard.begin(), report.unheard.end()) &&
         std::all_of(report.led.begin(), report.led.end(), sorted);
}

CONFMAN_DECL shared_bytes encode_health_message(const health_message& what) {
  std::string bytes;
  bounded_writer out(bytes);
  out(health_encoding);
  health_message_fields(out, what);
  return shared_bytes::copy(bytes);
}

CONFMAN_DECL result<health_message> decode_health_message(std::string_view bytes) {
  bounded_reader in(bytes);
  std::uint8_t encoding = 0;
  in(encoding);
  if (encoding != health_encoding) in.fail("its version is unknown");
  health_message found;
  health_message_fields(in, found);
  if (found.report && !is_sorted_report(*found.report)) in.fail("a list is not sorted");
  if (!in.ok()) return in.error(errc::bad_frame, "a health report is malformed");
  return found;
}

// --- to clients

template <class Archive, class Health>
void cluster_health_fields(Archive& a, Health& health) {
  a(health.observer, health.known, health.cut_off, health.failure_tolerance);
  a(health.reserved_stop, health.reservation_revision);
  health_list_field(a, health.hosts, most_reported_hosts, [&](auto& h) {
    a(h.id, h.liveness, h.stopping, h.format, h.reports, h.lagging, h.disk_stalled);
    a(h.replicas, h.leads, h.replicas_behind, h.replicas_unknown, h.lag_entries, h.boot);
    health_time_field(a, h.silence);
    health_time_field(a, h.lag);
  });
  auto& counts = health.partition_counts;
  a(counts.healthy, counts.unknown, counts.under_replicated, counts.no_leader, counts.no_majority);
  auto& moves = health.move_counts;
  a(moves.moving, moves.stalled, moves.finished, moves.bytes_left, moves.entries_left);
  auto& usage = health.usage;
  a(usage.led_keys, usage.bytes, usage.largest_partition_bytes, usage.partition_limit_bytes);
  const auto group_fields = [&a](auto& g) {
    a(g.condition, g.leader, g.reported, g.voters, g.live_voters, g.caught_up_voters, g.wanted);
    health_list_field(a, g.replicas, most_reported_hosts,
                      [&a](auto& r) { a(r.host, r.voter, r.state, r.lag_entries); });
  };
  group_fields(health.directory);
  health_list_field(a, health.partitions, max_partitions, group_fields);
  health_list_field(a, health.moves, max_partitions, [&](auto& m) {
    a(m.partition, m.from, m.to, m.phase, m.done, m.total, m.stalled);
    health_time_field(a, m.idle);
  });
}

CONFMAN_DECL std::string encode_health(const cluster_health& health) {
  std::string bytes;
  bounded_writer out(bytes);
  out(health_encoding);
  cluster_health_fields(out, health);
  return bytes;
}

CONFMAN_DECL result<cluster_health> decode_health(std::string_view bytes) {
  bounded_reader in(bytes);
  std::uint8_t encoding = 0;
  in(encoding);
  if (encoding != health_encoding) in.fail("its version is unknown");
  cluster_health found;
  cluster_health_fields(in, found);
  for (const move_health& m : found.moves)
    if (m.partition >= found.partitions.size()) in.fail("a move has no partition");
  if (!in.ok()) return in.error(errc::bad_frame, "the host's description of its cluster is malformed");
  return found;
}

}  // namespace confman::detail
