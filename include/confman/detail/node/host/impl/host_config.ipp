// These functions of host_node run the config space, which is the directory group's map.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/node/host/host_node.hpp"
#include "confman/detail/partition/host/config_space.hpp"

namespace confman::detail {

// --- refusals

CONFMAN_DECL failure host_node::check_write_key(std::string_view key) const {
  return check_config_key(key);
}

CONFMAN_DECL failure host_node::check_transaction(std::string_view items) const {
  return check_config_transaction(items);
}

CONFMAN_DECL failure host_node::check_backup() const {
  return {errc::bad_option,
          "no backup was written: a backup of the config space alone would lack the partitioned keys; call "
          "partitioned_map::backup(), which saves both"};
}

CONFMAN_DECL void host_node::copy(version, std::string, std::function<void(result<version>)> done) {
  done(check_backup());
}

CONFMAN_DECL failure host_node::check_operation(const cluster_operation& operation) {
  if (operation.what != cluster_operation::action::change_members) return {};
  return {
      errc::bad_change,
      worded(
          "nothing was changed: a partitioned cluster chooses the voters of its directory group itself. To "
          "add a host, start it with [[options.join]]. To remove one, call partitioned_map::remove_host()")};
}

// --- the Raft thread's work

// The host reports leaders, lag and its own life itself, for all of its groups.
CONFMAN_DECL void host_node::log_group_event(event what) {
  if (what.kind == event_kind::bound || what.kind == event_kind::disk) report(std::move(what));
}

// The timeline comes from the shard map, and leases need the cluster's time.
CONFMAN_DECL bool host_node::may_become_ready() const {
  return !ready_.ready() && directory().core().leader() && host_->partitions() != 0 && host_->knows_time();
}

// This wakes the directory group only if the control has work for it, and then once in a tick.
CONFMAN_DECL void host_node::work_on_config() {
  ask_for_readiness(may_become_ready());
  const tick_count now = host_->now();
  if (running() && now >= bridge_.next_work_at() && std::exchange(control_worked_at_, now) != now)
    work_for_control();
  work_for_own_writes();
  monitor_.look_at_queues(directory());
}

// Most turns of a host concern only partitions. They publish nothing here, except as time passes.
CONFMAN_DECL void host_node::publish_config() {
  const raft_core& core = directory().core();
  const bool quiesced = host_->quiesced(meta_group);
  const tick_count period =
      host_->now() / (quiesced ? core.options().election_ticks : core.options().heartbeat_ticks);
  if (std::exchange(config_period_, period) != period) {
    config_shown_.reset();
    // The host's beats stand for those that a quiesced group does not send.
    if (core.role() == role::leader)
      for (const node_id id : core.members().ids())
        if (!host_->silent(id)) monitor_.received(id, false);
  }
  const config_progress now{core.term(),   core.leader(), core.role(),    core.log().last_index(),
                            core.stable(), core.commit(), core.applied(), ready_.ready()};
  if (std::exchange(config_shown_, now) == now) return;
  update_status();
  publish_to_control(directory());
}

CONFMAN_DECL void host_node::update_status() {
  if (host_) publish_status(directory(), !host_->quiesced(meta_group) && directory().hosts_write());
}

CONFMAN_DECL void host_node::on_metadata(const cluster_metadata& known, bool offers) {
  if (publish_metadata(known, offers)) store_metadata(*files_, /*native=*/true);
}

}  // namespace confman::detail
