// These functions list the fields of each request and answer in wire order, for both encoding and decoding.
#pragma once

#include <cstdint>
#include <type_traits>

#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail::protocol::codec {

// `a` is a writer or a reader of protocol.ipp. a.within(x, first, last) is an enumerator, a.require() a rule
// that a reader checks.

template <class A, class T>
requires std::is_empty_v<T>
void fields(A&, T&) {}

// Whether a reader is at the end of an older version's answer, which lacks the fields that were added since.
bool ends_here(const auto& a) {
  if constexpr (requires { a.state(); })
    return a.state().complete();
  else
    return false;
}

// Returns whether the fields that a request of version 2 may append follow. A member of version 1 refuses a
// request with further bytes, so a writer leaves them out unless one of them `is_set`.
bool continues(const auto& a, bool is_set) {
  if constexpr (requires { a.state(); })
    return !a.state().complete();
  else
    return is_set;
}
inline constexpr const char* unset_addition = "it appends fields that are not set";

// A request has this optional field of version 2 only if it has a value.
void if_set(auto& a, auto& field) {
  if (!continues(a, field.has_value())) return;
  a(field);
  a.require(field.has_value(), unset_addition);
}

// --- parts

void fields(auto& a, freshness& x) {
  a.within(x.kind, freshness::level::local, freshness::level::at_least)(x.token);
}
void fields(auto& a, session_name& x) {
  a(x.id, x.proof);
}
void fields(auto& a, once_token& x) {
  a(x.session, x.sequence, x.acknowledged);
}
void fields(auto& a, lease_name& x) {
  a(x.id, x.secret[0], x.secret[1]);
}
void fields(auto& a, lease_entry& x) {
  a(x.key, x.fence, x.time_to_live_ms, x.revoked);
  a.require(static_cast<bool>(x.key), "an entry has no key");
}
void fields(auto& a, watch_options& x) {
  a(x.keys, x.prefixes, x.after, x.every_change);
  if (!continues(a, static_cast<bool>(x.timeline))) return;
  a(x.timeline);
  a.require(static_cast<bool>(x.timeline), unset_addition);
}
void fields(auto& a, member& x) {
  a(x.id, x.incarnation, x.address, x.priority);
}
void fields(auto& a, member_change& x) {
  a.within(x.what, member_change::action::add_voter, member_change::action::update)(x.who);
}
void fields(auto& a, configuration& x) {
  a(x.incoming, x.outgoing, x.learners, x.learners_next, x.auto_leave);
}
void fields(auto& a, node_status& x) {
  a(x.id).within(x.role, role::follower, role::leader);
  a(x.leader, x.term, x.last, x.stable, x.commit, x.applied, x.running, x.first, x.snapshot, x.members,
    x.change_under_way, x.refused_by);
}
void fields(auto& a, change& x) {
  a.within(x.kind, change_kind::put, change_kind::erase)(x.at, x.entry, x.erasure);
  a.require(static_cast<bool>(x.entry), "a change has no key");
}
void fields(auto& a, difference& x) {
  a(x.before, x.after, x.erasure);
  a.require(x.before || x.after, "a diff entry has no key");
}

// --- metrics. Arrays go with their length, since later versions have longer ones.

void fields(auto& a, histogram& x) {
  a(x.buckets, x.sum_seconds);
}
void fields(auto& a, queue_use& x) {
  a(x.used, x.bound);
}
void fields(auto& a, refused_connections& x) {
  a(x.reason, x.count);
}
void fields(auto& a, peer_metrics& x) {
  a(x.id, x.voter, x.connected, x.sent_bytes, x.round_trip, x.healthy, x.lagging, x.needs_snapshot, x.match,
    x.lag_entries, x.lag, x.silence);
}
void fields(auto& a, metrics& x) {
  a(x.id, x.running, x.leader, x.term, x.voters, x.learners, x.failure_tolerance, x.leader_changes,
    x.elections_won, x.elections_lost, x.peers);
  a(x.writes, x.write_duration, x.linearizable_read_duration, x.queues);
  a(x.last_index, x.commit_index, x.applied_index, x.disk_sync_duration, x.log_bytes, x.snapshot_index,
    x.snapshot_bytes, x.snapshot_time);
  a(x.keys, x.sessions, x.live_sessions, x.watches, x.watches_lagged);
  a(x.map_bytes, x.log_cache_bytes, x.history_bytes, x.watch_history_bytes);
  a(x.counts_connections, x.member_connections, x.client_connections, x.connections_refused,
    x.certificate_expiry, x.authority_expiry, x.events, x.disk_is_slow);
}

// --- answers

void fields(auto& a, welcome& x) {
  a(x.version, x.member, x.leader, x.cluster, x.build, x.role, x.ready, x.members, x.max_value_bytes,
    x.max_requests, x.max_request_bytes, x.election_timeout_ms, x.request_timeout_ms, x.idle_timeout_ms);
  if constexpr (requires { a.state(); })
    if (a.state().remaining() < sizeof(std::uint64_t)) return;  // the welcome of 0.2.0 ends here
  a(x.id);
  if (!ends_here(a)) a(x.timeline, x.replaces, x.partitioned, x.partitions);
  a.require(x.partitions <= max_partitions, "it has too many partitions");
}
void fields(auto& a, pong& x) {
  a(x.leader, x.revision, x.ready, x.incarnations);
  if (!ends_here(a)) a(x.timeline, x.members_at, x.certificate_replaced, x.partitions);
  a.require(x.partitions <= max_partitions, "it has too many partitions");
}
void fields(auto& a, value_answer& x) {
  a(x.entry, x.at);
  if (!ends_here(a)) a(x.placed);
}
void fields(auto& a, list_page& x) {
  a(x.entries, x.value_bytes, x.directories, x.at, x.truncated);
  if (!ends_here(a)) a(x.placed);
  for (const map_entry& entry : x.entries) a.require(static_cast<bool>(entry), "an entry has no key");
  a.require(x.value_bytes.empty() || x.value_bytes.size() == x.entries.size(),
            "the number of value sizes differs from the number of keys");
}
void fields(auto& a, write_answer& x) {
  a(x.result.at, x.result.revision, x.result.previous_revision, x.result.existed, x.result.replayed);
  if (!ends_here(a)) a(x.placed);
}
void fields(auto& a, commit_answer& x) {
  a(x.result.at, x.result.revision).size(x.result.branch).size(x.result.failed)(x.result.failed_key);
  if (!ends_here(a)) a(x.placed);
}
void fields(auto& a, session_answer& x) {
  a(x.session, x.at);
}
void fields(auto& a, watch_answer& x) {
  watch_batch& b = x.batch;
  a(b.changes).replaced(b.changes, b.before);
  a(b.first, b.last, b.through, b.more, b.from_snapshot, b.anew, b.restart_at);
  if (!ends_here(a)) a(b.timeline);
}
void fields(auto& a, history_page& x) {
  a(x.changes, x.oldest_revision, x.at);
}
void fields(auto& a, diff_page& x) {
  a(x.differences, x.to);
}
void fields(auto& a, revert_answer& x) {
  a(x.items);
}
void fields(auto& a, lock_answer& x) {
  a(x.fence, x.place, x.revision, x.time_to_live_ms);
}
void fields(auto& a, lease_answer& x) {
  a(x.lease_ms);
}
void fields(auto& a, status_answer& x) {
  a(x.node, x.cluster, x.build, x.ready, x.state_hash, x.hash_revision, x.keys, x.oldest_revision, x.metrics);
  if (!ends_here(a)) a(x.plain_beyond_loopback);
  if (ends_here(a)) return;
  a(x.timeline, x.client_leases, x.renewed_here, x.certificate_issued, x.authority_issued);
  a(x.authority_id, x.holders_on_other_authority);
  metrics& m = x.metrics;
  a(m.format, m.awaits_upgrade, m.refused_settings, m.refused_writes, m.live_processes, m.lost_processes);
  a(m.unknown_processes, m.unhealthy_processes, m.refusing_processes, m.split_keys, m.catalogs);
  a(m.running_rollouts, m.holding_rollouts, m.rollbacks, x.health);
  a(x.node.problem);  // Version 1 has the other fields of node_status.
  if (!continues(a, m.disk_free_bytes || m.damaged_files != 0 || !x.dropped.empty())) return;
  a(m.disk_free_bytes, m.disk_is_low, m.disk_is_damaged, m.damaged_files);
  if (continues(a, !x.dropped.empty())) a(x.dropped);
}
void fields(auto& a, cluster_answer& x) {
  a(x.at, x.leader, x.leader_address);
}
void fields(auto& a, backup_piece& x) {
  a(x.at, x.total_bytes, x.offset, x.bytes);
}
void fields(auto& a, carried_answer& x) {
  a(x.bytes);
}
void fields(auto& a, lease_opened& x) {
  a(x.id, x.fence_base, x.at);
}
void fields(auto& a, leases_renewed& x) {
  a(x.alive);
}
void fields(auto& a, turn_answer& x) {
  a.within(x.place, turn_answer::state::first, turn_answer::state::gone)(x.holder, x.at);
}
void fields(auto& a, lease_page& x) {
  a(x.entries, x.at, x.truncated);
}
void fields(auto& a, control_answer& x) {
  a(x.bytes);
}

// --- requests

void fields(auto& a, hello& x) {
  a(x.newest, x.oldest, x.cluster);
  if (x.newest < 2 || ends_here(a)) return;
  a(x.bulk, x.holds_leases, x.follows);
  a.within(x.skipped, control::skipped_checks::none, control::skipped_checks::all);
  a(x.session.time_to_live_ms, x.session.timeline, x.session.config_space, x.session.key_hash);
}
void fields(auto& a, more& x) {
  a(x.answers);
}
void fields(auto& a, get& x) {
  a(x.key, x.fresh, x.revision);
  if_set(a, x.partitioned);
}
void fields(auto& a, list& x) {
  a(x.prefix, x.fresh, x.revision, x.start_after, x.limit, x.keys_only, x.one_level);
  if_set(a, x.partitioned);
}
void fields(auto& a, write& x) {
  a.within(x.kind, command_kind::put, command_kind::compare_erase);
  a(x.key, x.value, x.expected_revision, x.once);
  if (!continues(a, x.after != 0 || x.partitioned)) return;
  a(x.after);
  if (!continues(a, x.partitioned)) return a.require(x.after != 0, unset_addition);
  a(x.partitioned, x.repeated);
  a.require(x.partitioned, unset_addition);
}
void fields(auto& a, commit& x) {
  a(x.items, x.once);
  if (!continues(a, x.after != 0 || x.lease.id != 0 || x.partitioned)) return;
  a(x.after, x.lease);
  if (!continues(a, x.partitioned)) return a.require(x.after != 0 || x.lease.id != 0, unset_addition);
  a(x.partitioned);
  a.require(x.partitioned, unset_addition);
}
void fields(auto& a, open_session& x) {
  a(x.time_to_live_ms);
  if_set(a, x.partition);
}
void fields(auto& a, keep_session& x) {
  a(x.session);
}
void fields(auto& a, close_session& x) {
  a(x.session);
  if_set(a, x.partition);
}
void fields(auto& a, watch& x) {
  a(x.what);
}
void fields(auto& a, history& x) {
  a(x.key, x.fresh);
}
void fields(auto& a, diff& x) {
  a(x.from, x.to, x.prefix, x.fresh);
}
void fields(auto& a, revert& x) {
  a(x.what, x.to, x.fresh);
  if_set(a, x.start_after);
}
void fields(auto& a, lock& x) {
  a(x.key, x.time_to_live_ms, x.wait_ms, x.who);
}
void fields(auto& a, renew_lock& x) {
  a(x.lock_id);
}
void fields(auto& a, holder& x) {
  a(x.key, x.fresh);
}
void fields(auto& a, status& x) {
  a(x.hash_at);
  if (!continues(a, x.counts_holders || x.wants_health)) return;
  a(x.counts_holders);
  if (!continues(a, x.wants_health)) return a.require(x.counts_holders, unset_addition);
  a(x.wants_health);
  a.require(x.wants_health, unset_addition);
}
void fields(auto& a, change_members& x) {
  a(x.changes, x.forced);
}
void fields(auto& a, transfer_leadership& x) {
  a(x.to);
}
void fields(auto& a, backup& x) {
  if_set(a, x.wait_ms);
}
void fields(auto& a, feed& x) {
  a(x.bytes);
}
void fields(auto& a, gossip& x) {
  a(x.bytes);
}
void fields(auto& a, open_lease& x) {
  a(x.secret[0], x.secret[1], x.time_to_live_ms);
}
void fields(auto& a, renew_leases& x) {
  a(x.leases);
  a.require(x.leases.size() <= max_renewals, "it renews too many leases");
}
void fields(auto& a, close_lease& x) {
  a(x.lease);
}
void fields(auto& a, await_turn& x) {
  a(x.lease, x.lock, x.place, x.revision, x.wait);
}
void fields(auto& a, list_leases& x) {
  a(x.prefix, x.start_after);
}
void fields(auto& a, revoke_lock& x) {
  a(x.lock, x.fence);
}
void fields(auto& a, control_call& x) {
  a(x.bytes);
}

}  // namespace confman::detail::protocol::codec
