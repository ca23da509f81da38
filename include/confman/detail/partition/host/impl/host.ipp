#pragma once

#include <utility>

#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/placement/shard_controller.hpp"

namespace confman::detail {

CONFMAN_DECL host::host(const host_options& options, std::vector<recovered_replica> found, host_owner& owner)
    : groups_(std::make_unique<host_groups>(options, owner)),
      controller_(std::make_unique<shard_controller>(*groups_, std::move(found))) {}

// The groups are destroyed first, because they abandon operations that the controller owns.
CONFMAN_DECL host::~host() {
  groups_.reset();
}

CONFMAN_DECL void host::set_listener(host_listener* listener) {
  groups_->listener = listener;
  if (!listener) return;
  for (const replica_id id : replicas())
    if (id.group != meta_group) listener->on_changed(partition_of(id.group));
}

CONFMAN_DECL void host::tick(tick_count passed) {
  if (groups_->tick(passed) && controller_->waits()) groups_->news = true;
}

CONFMAN_DECL tick_count host::quiet_ticks() const {
  return controller_->waits() ? groups_->until_turn() : groups_->quiet_ticks();
}

CONFMAN_DECL std::error_code host::receive(message&& m) {
  groups_->measure(m);
  return controller_->receive(m) ? std::error_code() : groups_->receive(std::move(m));
}

CONFMAN_DECL void host::unreachable(node_id peer) {
  groups_->unreachable(peer);
}

CONFMAN_DECL void host::unknown_to(node_id peer) {
  groups_->unknown_to(peer);
}

CONFMAN_DECL void host::heard_at(node_id peer, const std::string& address) {
  groups_->busy(*groups_->find(meta_group)).heard_at(peer, address);
}

CONFMAN_DECL bool host::pump() {
  host_groups& groups = *groups_;
  groups.pump();
  if (groups.running() && std::exchange(groups.news, false)) {
    controller_->proceed();
    groups.pump();
  }
  if (groups.running()) return groups.end_round() || groups.news;
  if (!groups.stopped) {
    stop();
    groups.owner().on_failed(groups.failed);
  }
  return false;
}

CONFMAN_DECL void host::done(disk_answer&& answer) {
  groups_->done(std::move(answer));
}

CONFMAN_DECL void host::done(snapshot_answer&& answer) {
  if (!controller_->done(answer)) groups_->done(std::move(answer));
}

CONFMAN_DECL std::uint64_t host::state_bytes() const {
  std::uint64_t bytes = 0;
  groups_->for_each([&bytes](const hosted_replica& r) { bytes += r.raft.state_bytes(); });
  return bytes;
}

CONFMAN_DECL bool host::rewrites_snapshot() const {
  bool any = false;
  groups_->for_each([&any](const hosted_replica& r) { any = any || r.raft.rewrites_snapshot(); });
  return any;
}

CONFMAN_DECL bool host::follow_disk(const disk_report& report) {
  if (!groups_->running()) return false;
  bool missing = false;
  const std::uint64_t state = state_bytes();
  // The shared log is a few times as large as what its groups need.
  const std::uint64_t share = report.log_budget(state) / (2 * std::max<std::uint64_t>(figures().replicas, 1));
  groups_->for_each([&](hosted_replica& r) {
    r.raft.set_log_budget(std::max({share, r.raft.state_bytes() / 2, small_log_bytes / 64}));
    missing = r.raft.repair_snapshot(report, file_prefix_of(r.id)) || missing;
    if (r.raft.rewrites_snapshot()) groups_->busy(r);
    if (report.wants_compaction(state) && r.core().log().floor().index < r.core().applied())
      groups_->busy(r).compact();
    else if (report.log_is_damaged)
      groups_->note_base(r);
  });
  return missing;
}

CONFMAN_DECL void host::storage_failed(const failure& error) {
  groups_->fail(error);
}

CONFMAN_DECL void host::submit(partition_id partition, write_operation& operation) {
  hosted_replica* const r = groups_->find(group_of(partition));
  if (!groups_->running()) return operation.complete(errc::stopped, {});
  if (!r) return operation.complete(errc::not_a_member, {});
  groups_->busy(*r).submit(operation);
}

CONFMAN_DECL void host::submit(partition_id partition, read_operation& operation) {
  hosted_replica* const r = groups_->find(group_of(partition));
  if (!groups_->running()) return operation.complete(errc::stopped);
  if (!r) return operation.complete(errc::not_a_member);
  if (operation.mode == read_mode::applied_version && operation.token.index <= r->core().applied())
    return operation.complete({});  // no reason to wake
  groups_->busy(*r).submit(operation);
}

CONFMAN_DECL bool host::commits_early(partition_id partition, const shared_bytes& command) {
  hosted_replica* const r = groups_->find(group_of(partition));
  return r && groups_->commits_early(*r, command);
}

CONFMAN_DECL void host::cancel(partition_id partition, std::uint64_t id, std::error_code code) {
  hosted_replica* const r = groups_->find(group_of(partition));
  if (r && !r->quiesced) groups_->touch(*r).cancel(id, code);
}

CONFMAN_DECL void host::submit(shard_operation& operation) {
  controller_->submit(operation);
}

CONFMAN_DECL void host::cancel(std::uint64_t id, std::error_code code) {
  controller_->cancel(id, code);
  if (hosted_replica& directory = *groups_->find(meta_group); !directory.quiesced)
    groups_->touch(directory).cancel(id, code);
}

CONFMAN_DECL group& host::wake_directory() {
  return groups_->busy(*groups_->find(meta_group));
}

// The group itself refuses a command that cannot be decoded, and makes the one that opens a lease.
CONFMAN_DECL void host::submit_config(write_operation& operation) {
  if (!groups_->running()) return operation.complete(errc::stopped, {});
  const result<command_view> command = decode(operation.command);
  if (failure refused = command ? check_config_command(*command) : failure()) {
    operation.why = std::move(refused.what);
    return operation.complete(refused.code, {});
  }
  wake_directory().submit(operation);
}

CONFMAN_DECL void host::send_control(node_id to, shared_bytes bytes) {
  groups_->find(meta_group)->raft.send_control(to, std::move(bytes));
}

CONFMAN_DECL void host::send(node_id to, std::uint8_t service, shared_bytes bytes) {
  CONFMAN_ASSERT(service != 0, "service 0 is the host's own");
  groups_->send(to, service, std::move(bytes));
}

CONFMAN_DECL void host::hand_over() {
  if (groups_->running()) controller_->hand_over();
}

CONFMAN_DECL bool host::handing_over() const {
  bool any = false;
  groups_->for_each([&any](const hosted_replica& r) { any = any || r.raft.handing_over(); });
  return any;
}

CONFMAN_DECL void host::stop() {
  if (std::exchange(groups_->stopped, true)) return;
  groups_->for_each([](hosted_replica& r) { r.raft.stop(); });
  controller_->stop();
}

CONFMAN_DECL host_write host::last_write() const {
  return groups_->last_write();
}

CONFMAN_DECL const host_options& host::options() const noexcept {
  return groups_->options();
}

CONFMAN_DECL tick_count host::now() const noexcept {
  return groups_->now();
}

CONFMAN_DECL const failure& host::failed() const noexcept {
  return groups_->failed;
}

CONFMAN_DECL bool host::stopped() const noexcept {
  return groups_->stopped;
}

CONFMAN_DECL bool host::write_in_flight() const noexcept {
  return groups_->write_in_flight();
}

CONFMAN_DECL host_figures host::figures() const noexcept {
  const host_groups& g = *groups_;
  return {g.size(), g.awake(), g.group_turns, g.wakes, g.beats, g.writes};
}

CONFMAN_DECL const shard_map& host::shards() const noexcept {
  return controller_->map();
}

CONFMAN_DECL bool host::ready() const noexcept {
  return controller_->ready();
}

CONFMAN_DECL bool host::knows_time() const {
  return groups_->knows_time();
}

CONFMAN_DECL const host_peer* host::peer(node_id id) const noexcept {
  return groups_->peer(id);
}

CONFMAN_DECL format_number host::reads(node_id id) const noexcept {
  const host_peer* const p = groups_->peer(id);
  return p ? p->reads : newest_format;
}

CONFMAN_DECL bool host::silent(node_id id) const noexcept {
  const host_peer* const p = groups_->peer(id);
  return id != self() && (!p || p->silent || p->broken);
}

CONFMAN_DECL bool host::serves(partition_id partition) const noexcept {
  const hosted_replica* const r = groups_->find(group_of(partition));
  return r && r->serving;
}

CONFMAN_DECL node_id host::leader_of(partition_id partition) const noexcept {
  const hosted_replica* const r = groups_->find(group_of(partition));
  if (r && r->core().leader()) return r->core().leader();
  return partition < partitions() ? shards().shards[partition].leader : node_id{};
}

CONFMAN_DECL map_state* host::state(group_id which) const noexcept {
  const hosted_replica* const r = groups_->find(which);
  return r ? r->map.get() : nullptr;
}

CONFMAN_DECL const group* host::find(group_id which) const noexcept {
  const hosted_replica* const r = groups_->find(which);
  return r ? &r->raft : nullptr;
}

CONFMAN_DECL bool host::quiesced(group_id which) const noexcept {
  const hosted_replica* const r = groups_->find(which);
  return r && r->quiesced;
}

CONFMAN_DECL std::vector<replica_id> host::replicas() const {
  std::vector<replica_id> all;
  groups_->for_each([&all](const hosted_replica& r) { all.push_back(r.id); });
  return all;
}

}  // namespace confman::detail
