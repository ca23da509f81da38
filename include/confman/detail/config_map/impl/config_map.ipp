#pragma once

#include <chrono>
#include <cstddef>
#include <random>
#include <string>

#include "confman/config_map.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/map/session_table.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/transport/connection_counters.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman::detail {

// Rounded up, so that a tick never makes a timeout shorter than asked.
inline std::uint32_t ticks(std::chrono::milliseconds time, std::chrono::milliseconds tick) {
  return static_cast<std::uint32_t>((time + tick - std::chrono::milliseconds(1)) / tick);
}

// A program that has chosen another segment size gets that size from the first segment on.
inline std::size_t first_segment_of(const options& o) {
  const bool is_default = o.first_segment_bytes == 0 && o.segment_bytes == options().segment_bytes;
  return is_default ? std::size_t{2} << 20 : o.first_segment_bytes;
}

CONFMAN_DECL node_options translate(const options& o) {
  node_options n;
  n.on_event = o.on_event;  // This comes first, because invalid options are an event too.
  n.on_log = o.on_log;
  n.invalid = validate(o);
  if (n.invalid) return n;
  n.cluster = {o.cluster, o.members, o.join, false};
  n.group.join = {{}, {}, o.auto_join, {}, o.claim};
  for (const auto& [id, address] : o.members) {
    const auto found = o.priorities.find(id);
    const std::uint8_t priority = found == o.priorities.end() ? std::uint8_t{1} : found->second;
    if (!o.join) n.members.incoming.push_back({node_id(id), incarnation_id{}, address, priority});
    if (o.auto_join) n.group.join.addresses.emplace(node_id(id), address);
    if (!o.join && !o.auto_join) continue;
    if (id == o.self)
      n.group.join.request = {address, o.join_as_learner, priority};
    else
      n.group.join.contacts.push_back(node_id(id));
  }
  // Five ticks per heartbeat suffice for random election timeouts, and let the thread sleep in between.
  n.tick = std::max(o.heartbeat_interval / 5, std::chrono::milliseconds(1));
  raft_options& r = n.group.raft;
  r.cluster = identify_cluster(o);
  r.group = group_id(1);
  r.self = node_id(o.self);
  r.heartbeat_ticks = ticks(o.heartbeat_interval, n.tick);
  r.election_ticks = ticks(o.election_timeout, n.tick);
  n.group.live.tick = n.tick;
  r.max_uncommitted_bytes = o.max_uncommitted_bytes;
  r.max_uncommitted_entries = o.max_pending_requests;
  r.max_pending_reads = o.max_pending_requests;
  r.max_cached_bytes = o.log_cache_bytes;
  r.first_election_by_majority = o.first_election_by_majority;
  // This outlasts the TCP transport's limits for connecting and for the hello together.
  if (o.first_election_by_majority) n.group.founding_wait = ticks(std::chrono::seconds(5), n.tick);
  snapshot_policy& s = n.group.snapshots;
  s.log_bytes = o.snapshot_log_bytes;
  s.log_entries = o.snapshot_log_entries;
  s.tail_bytes = o.log_tail_bytes;
  s.tail_entries = o.log_tail_entries;
  s.transfer.retry = r.election_ticks;
  s.transfer.give_up = 20 * r.election_ticks;
  if (o.snapshot_send_bytes_per_second != 0)
    s.transfer.bytes_per_tick = std::max<std::size_t>(
        o.snapshot_send_bytes_per_second * static_cast<std::size_t>(n.tick.count()) / 1000, 1);
  n.snapshots.cluster = r.cluster;
  n.snapshots.group = r.group;
  n.snapshots.compress = o.compress_snapshots;
  n.snapshot_on_stop = o.snapshot_on_stop;
  n.reports_process = !o.process.program.empty();
  n.validates_own_writes = n.reports_process && o.process.strict;
  n.keeps_format = o.keep_format;
  if (n.reports_process && !o.keep_format) n.group.format_if_new = system_keys_format;
  n.mailbox_capacity = n.group.max_waiting = o.max_pending_requests;
  n.group.max_state_bytes = o.max_state_bytes;
  n.request_timeout = o.request_timeout;
  n.directory = from_here(o.directory);  // The application may call chdir() or daemon() before the start.
  std::random_device device;
  n.log.cluster = r.cluster;
  n.log.node = r.self;
  n.log.group = r.group;
  n.log.fresh_incarnation = incarnation_id((std::uint64_t{device()} << 32 | device()) | 1);
  n.log.segment_bytes = o.segment_bytes;
  n.group.snapshots.small_log_bytes = r.max_spare_bytes = small_log_bytes;
  n.group.snapshots.pause = static_cast<tick_count>(std::chrono::seconds(1) / n.tick);
  n.log.first_segment_bytes = first_segment_of(o);
  n.history = {o.watch_history_changes, o.watch_history_bytes, o.history_bytes};
  n.watch = {o.watch_buffer_changes, o.watch_buffer_bytes};
  return n;
}

CONFMAN_DECL tcp_options translate_tcp(const options& o) {
  tcp_options t;
  t.self = node_id(o.self);
  for (const auto& [id, address] : o.members) {
    if (id == o.self) {
      t.listen = o.listen.empty() ? address : o.listen;
      t.advertise = address;
    } else {
      t.peers.emplace(node_id(id), address);
    }
  }
  t.cluster_name = o.cluster;
  if (!o.cluster.empty()) t.named = cluster_of_name(o.cluster);
  t.seed = std::random_device{}();
  t.claim = o.claim;
  return t;
}

CONFMAN_DECL std::string from_here(const std::string& path) {
  return absolute_path(path);
}

inline command_view command_by(const options& o, command_kind kind) {
  command_view command;
  command.kind = kind;
  command.author = node_id(o.self);
  command.timestamp = std::chrono::duration_cast<std::chrono::microseconds>(
                          std::chrono::system_clock::now().time_since_epoch())
                          .count();
  return command;
}

// Validates `token`, and copies it into `command`.
inline failure enter_session(const once& token, command_view& command) {
  if (token.session == 0 ? token.sequence != 0 : token.sequence == 0 || token.acknowledged > token.sequence)
    return {errc::bad_option,
            "the `once` token of this write is invalid: once.session must be a session id, once.sequence "
            "must be at least 1, and once.acknowledged must not exceed once.sequence"};
  command.session = token.session;
  command.sequence = token.sequence;
  command.acknowledged = token.acknowledged;
  return {};
}

CONFMAN_DECL result<prepared_write> prepare(const options& o, command_kind kind, std::string_view key,
                                            std::string_view value, std::uint64_t expected_revision,
                                            const once& token) {
  if (failure error = validate_key(key)) return error;
  if (failure error = validate_value(key, value.size(), o.max_value_bytes)) return error;
  prepared_write write;
  command_view command = command_by(o, kind);
  command.expected_revision = expected_revision;
  if (failure error = enter_session(token, command)) return error;
  write.repeatable = token.session != 0;
  if (value.size() > max_piece_bytes) {
    write.last = command;
    write.key = key;
    write.value = shared_bytes::copy(value);
    return write;
  }
  command.key = key;
  command.value = value;
  write.command = encode(command);
  return write;
}

CONFMAN_DECL result<prepared_commit> prepare_commit(const options& o, const transaction& t,
                                                    const once& token) {
  if (failure error = t.problem()) return error;
  const std::string items = t.encoded();
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);)
    if (item.describes() || is_system_key(item.key))
      continue;
    else if (failure error = validate_value(item.key, item.value.size(), o.max_value_bytes))
      return error;
  command_view command = command_by(o, command_kind::transaction);
  if (failure error = enter_session(token, command)) return error;
  prepared_commit commit;
  commit.write.repeatable = token.session != 0;
  if (items.size() > max_piece_bytes) {
    commit.write.last = command;
    commit.write.key = upload_key_of(items);
    commit.items = commit.write.value = shared_bytes::copy(items);
    return commit;
  }
  command.value = items;
  commit.write.command = encode(command);
  commit.items = commit.write.command.slice(commit.write.command.size() - items.size(), items.size());
  return commit;
}

CONFMAN_DECL result<prepared_write> prepare_session(const options& o, command_kind kind,
                                                    std::uint64_t session,
                                                    std::chrono::milliseconds time_to_live) {
  command_view command = command_by(o, kind);
  if (kind == command_kind::session_open) {
    if (failure wrong = check_session_ttl(time_to_live.count())) return wrong;
    command.time_to_live_ms = static_cast<std::uint64_t>(time_to_live.count());
  } else if (session == 0) {
    return failure(errc::bad_option, "0 is not a valid session id: open a session with async_open_session()");
  }
  command.session = session;
  prepared_write write;
  write.command = encode(command);
  write.repeatable = kind == command_kind::session_keep_alive;
  return write;
}

[[noreturn]] CONFMAN_DECL void throw_failure(const failure& error) {
  throw failure_exception(error);
}

inline void add_connections(const connection_counters& counters, metrics& m) {
  m.counts_connections = true;
  m.member_connections = counters.members;
  m.client_connections = counters.clients;
  m.connections_refused.reserve(refusal_reason_names.size());
  for (std::size_t i = 0; i < refusal_reason_names.size(); ++i)
    m.connections_refused.push_back({std::string(refusal_reason_names[i]), counters.refused[i]});
  m.certificate_expiry = std::chrono::seconds(counters.certificate_expiry.load());
  m.certificate_issued = std::chrono::seconds(counters.certificate_issued.load());
  m.authority_issued = std::chrono::seconds(counters.authority_issued.load());
  m.authority_expiry = std::chrono::seconds(counters.authority_expiry.load());
  for (const connection_counters::peer_figures& link : counters.peers())
    for (peer_metrics& peer : m.peers) {
      if (peer.id != link.peer) continue;
      peer.connected = link.connected;
      peer.sent_bytes = link.sent_bytes;
    }
}

}  // namespace confman::detail

namespace confman {

CONFMAN_DECL confman::metrics any_config_map::metrics() const {
  confman::metrics m = node_->metrics();
  m.id = node_id(options_.self);  // The node has no id if the options are invalid.
  m.keys = map_->read().size();
  if (node_->forked()) return m;  // the parent's threads may have held any lock
  const detail::watch_hub::figures watches = node_->map().watches().measure();
  m.watches += watches.watches;  // The node has counted those of partitioned keys, or of its own member.
  m.watches_lagged += watches.lagged;
  m.watch_history_bytes = watches.history_bytes;
  events_->counts().add_to(m);
  if (connections_) detail::add_connections(*connections_, m);
  m.refused_settings = settings_->refused();
  if (clients_) clients_->add_to(m);
  return m;
}

}  // namespace confman
