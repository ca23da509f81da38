#pragma once

#include <string>
#include <utility>
#include <variant>

#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

CONFMAN_DECL hosted_replica::hosted_replica(host_groups& on, const group_options& options,
                                            configuration bootstrap, recovered_replica&& found)
    : all(on),
      id(found.id),
      map(std::move(found.map)),
      raft(options, std::move(bootstrap), std::move(found.log), *this, *map, found.newest, found.since),
      known_at_start(core().commit()) {
  if (!is_meta_group()) map->share_free_records(&all.free_records_);
}

CONFMAN_DECL bool hosted_replica::votes() const noexcept {
  const raft_options& own = core().options();
  const member* const me = core().members().find_member(own.self);
  return core().members().is_voter(own.self) && (!me->incarnation || me->incarnation == own.incarnation);
}

// A leader's messages rely on what the follower has acknowledged, so a later replica on that host must not
// get them. The directory group has one replica on each host, and a wiped one has to hear that it is refused.
CONFMAN_DECL group_id hosted_replica::route_to(node_id follower) const noexcept {
  const member* const to = is_meta_group() ? nullptr : core().members().find_member(follower);
  return replica_route{id.group, id.generation, to ? replica_route::tag_of(to->incarnation) : 0}.packed();
}

// A partition refuses only replicas that a move has left behind, which the shard map ends. Their successor on
// that host could conclude from the refusal that it has lost its log.
CONFMAN_DECL void hosted_replica::send(message&& m) {
  if (std::holds_alternative<refused>(m.body) && !is_meta_group()) return;
  const auto* const beat = std::get_if<heartbeat>(&m.body);
  const bool to_follower = beat || std::holds_alternative<append_request>(m.body) ||
                           std::holds_alternative<commit_notice>(m.body) ||
                           std::holds_alternative<snapshot_piece>(m.body) ||
                           std::holds_alternative<timeout_now>(m.body);
  m.group = to_follower ? route_to(m.to) : replica_route{id.group, id.generation, 0}.packed();
  m.incarnation = all.raft().incarnation;
  const auto* const answer = std::get_if<heartbeat_response>(&m.body);
  if (!beat && !answer)
    return is_meta_group() ? all.owner_.send(std::move(m)) : all.send_in_round(std::move(m));
  host_peer* const to = all.meet(m.to);
  if (!to) return;
  to->group_beats.push_back(
      beat ? group_heartbeat{m.group, m.term, false, beat->commit, beat->round, beat->clock}
           : group_heartbeat{m.group, m.term, true, {}, answer->round, answer->clock});
  all.heartbeats_wait_ = true;
}

CONFMAN_DECL void hosted_replica::write(write_batch&& batch) {
  all.next_.push_back({id, batch.seq});
  const auto released =
      batch.release_before ? core().log().place_at(*batch.release_before - 1) : std::nullopt;
  all.steps_.push_back({replica_write::action::write, id, std::move(batch), released});
}

CONFMAN_DECL void hosted_replica::fetch(const entry_fetch& what) {
  all.owner_.run(disk_job(replica_fetch{id, what}));
}

CONFMAN_DECL void hosted_replica::take_snapshot(map_capture&& state, const snapshot_meta& meta) {
  all.owner_.run(snapshot_job{id, snapshot_job::take{std::move(state), meta}});
}

CONFMAN_DECL void hosted_replica::read_snapshot(const piece_read& what) {
  all.owner_.run(snapshot_job{id, what});
}

CONFMAN_DECL void hosted_replica::receive_snapshot(piece_write&& piece) {
  all.owner_.run(snapshot_job{id, std::move(piece)});
}

CONFMAN_DECL void hosted_replica::settle_snapshot(const snapshot_file& file, bool good,
                                                  std::vector<snapshot_file>&& sent) {
  all.owner_.run(snapshot_job{id, snapshot_job::settle{file, good, std::move(sent)}});
}

CONFMAN_DECL void hosted_replica::destroy(loaded_map&& state) {
  all.owner_.destroy(std::move(state));
}

CONFMAN_DECL boot_time hosted_replica::boot_time() const {
  return all.owner_.boot_time();
}

// A group may have a single voter, so it gets the cluster's time and not the machine's.
CONFMAN_DECL std::int64_t hosted_replica::wall_time() const {
  return all.time_.at(all.since_boot());
}

CONFMAN_DECL void hosted_replica::on_stamp(std::int64_t stamp) {
  all.owner_.on_stamp(stamp);
}

CONFMAN_DECL void hosted_replica::on_role(role now, term_t term, node_id leader) {
  changed = all.news = true;
  all.owner_.on_role(id, now, term, leader);
}

CONFMAN_DECL void hosted_replica::on_applied(const entry& e, const apply_result& result) {
  changed = true;
  all.owner_.on_applied(id, e, result);
}

CONFMAN_DECL void hosted_replica::on_failed(const failure& why) {
  all.fail(named(why));
}

CONFMAN_DECL void hosted_replica::on_refused(node_id by) {
  all.owner_.on_refused(by);
}

CONFMAN_DECL void hosted_replica::on_members(const configuration& members) {
  changed = all.news = true;
  if (!is_meta_group()) return;
  all.follow(members);
  all.owner_.on_hosts(members);
}

CONFMAN_DECL void hosted_replica::on_contact(node_id peer, const std::string& address) {
  all.owner_.on_contact(peer, address);
}

CONFMAN_DECL void hosted_replica::on_installed(const snapshot_meta& meta) {
  changed = true;
  all.owner_.on_installed(id, meta);
}

CONFMAN_DECL void hosted_replica::on_event(const failure& what) {
  if (is_meta_group()) return all.owner_.on_event(named(what));
  all.report(named(what));
}

CONFMAN_DECL void hosted_replica::require_format(format_number format) {
  if (is_meta_group()) all.owner_.require_format(format);
}

CONFMAN_DECL void hosted_replica::on_metadata(const cluster_metadata& known, bool offers_leases) {
  if (is_meta_group()) all.owner_.on_metadata(known, offers_leases);
}

CONFMAN_DECL void hosted_replica::on_leases(const lease_view& leases) {
  if (is_meta_group()) all.owner_.on_leases(leases);
}

CONFMAN_DECL void hosted_replica::on_control(node_id from, const shared_bytes& bytes) {
  if (is_meta_group()) all.owner_.on_control(from, bytes);
}

CONFMAN_DECL void hosted_replica::on_snapshot(const snapshot_meta& meta) {
  if (is_meta_group()) all.owner_.on_snapshot(meta);
}

CONFMAN_DECL failure hosted_replica::named(const failure& what) const {
  if (is_meta_group()) return {what.code, "the directory group: " + what.what};
  return {what.code, "partition " + std::to_string(partition_of(id.group)) + ": " + what.what};
}

}  // namespace confman::detail
