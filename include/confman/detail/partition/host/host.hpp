// A host drives all groups of one process: the directory group, and the replicas that the shard map assigns
// to it.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/partition/host/host_options.hpp"
#include "confman/detail/partition/host/host_owner.hpp"

namespace confman::detail {

class host_groups;
class shard_controller;
struct host_peer;

// The group that a message between hosts is for; 0: a host_message. message::group holds more than that.
[[nodiscard]] constexpr group_id group_of(const message& m) noexcept {
  return group_id(m.group.value() & 0xFFFF);
}

// A host's counters since it was made, and its present state.
struct host_figures {
  std::size_t replicas = 0;  // including the directory group's
  std::size_t awake = 0;
  std::uint64_t group_turns = 0;  // how often a group was given ticks, or was pumped
  std::uint64_t wakes = 0;
  std::uint64_t beats = 0;   // messages with heartbeats, to other hosts
  std::uint64_t writes = 0;  // to the disk, for all groups together
};

// Like a group, a host has no I/O, threads or clocks. Give it the inputs first, and then call pump() once. It
// works only for groups that have something to do, and quiesces idle ones (ADR 30).
//
// Operations complete inside any input; what they call back must not call an input (post it instead).
// All deadlines are in the ticks of now(), and are noticed up to a heartbeat late.
class host {
 public:
  // `found`: all that the disk has; nothing for a new directory. Preconditions: check_recovered() has found
  // no failure in any; the options are within their bounds. Reports to the owner begin in here.
  CONFMAN_DECL host(const host_options& options, std::vector<recovered_replica> found, host_owner& owner);
  host(const host&) = delete;
  host& operator=(const host&) = delete;
  // Abandons the operations that still wait.
  CONFMAN_DECL ~host();

  // Null: nobody listens. It hears on_changed() for each replica that is here already.
  CONFMAN_DECL void set_listener(host_listener* listener);

  // --- time, the network, the pump: as in group ---

  CONFMAN_DECL void tick(tick_count passed = 1);
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const;
  // The error says why the message wasn't accepted; unknown_peer also if its replica isn't here.
  CONFMAN_DECL std::error_code receive(message&& m);
  CONFMAN_DECL void unreachable(node_id peer);
  CONFMAN_DECL void unknown_to(node_id peer);
  CONFMAN_DECL void heard_at(node_id peer, const std::string& address);
  // True: there is more, call again.
  CONFMAN_DECL bool pump();

  // --- the disk ---

  // The answers to host_owner::run(). Those for a replica that is gone are ignored.
  CONFMAN_DECL void done(disk_answer&& answer);
  CONFMAN_DECL void done(snapshot_answer&& answer);
  // The disk failed outside a job: ends the host like a failed write.
  CONFMAN_DECL void storage_failed(const failure& error);
  // These work as in a group, for all replicas together.
  CONFMAN_DECL bool follow_disk(const disk_report& report);
  [[nodiscard]] CONFMAN_DECL bool rewrites_snapshot() const;
  [[nodiscard]] CONFMAN_DECL std::uint64_t state_bytes() const;

  // --- work ---

  // For the replica here, which wakes; without one they complete at once with not_a_member. When a replica is
  // dropped, what waits ends as by group::stop().
  CONFMAN_DECL void submit(partition_id partition, write_operation& operation);
  CONFMAN_DECL void submit(partition_id partition, read_operation& operation);
  // Returns whether this write completes sooner if it is submitted here than if it is sent to the leader's
  // host (docs/internals/early-commit.md). The caller must do one of the two at once, because the write
  // measures the round trip to that host.
  [[nodiscard]] CONFMAN_DECL bool commits_early(partition_id partition, const shared_bytes& command);
  CONFMAN_DECL void cancel(partition_id partition, std::uint64_t id, std::error_code code);
  CONFMAN_DECL void submit(shard_operation& operation);
  // Cancels a shard_operation or an operation of the directory group. Its change may still happen.
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);
  // Returns the directory group for any operation but a user's write, and wakes it. Valid until the next
  // pump.
  [[nodiscard]] CONFMAN_DECL group& wake_directory();
  // Submits a user's write to the config space. Errors: those of a group's write, and of
  // check_config_command(), whose message is in `operation.why`.
  CONFMAN_DECL void submit_config(write_operation& operation);
  // Sends a control_message of the directory group, which stays quiesced.
  CONFMAN_DECL void send_control(node_id to, shared_bytes bytes);
  // To the listener of another host, on the ordinary lane; it may get lost. Precondition: service != 0.
  CONFMAN_DECL void send(node_id to, std::uint8_t service, shared_bytes bytes);

  // --- the end ---

  // Hands over every group that this host leads, and takes none from now on. Call it before stop(), and wait
  // until handing_over() is false.
  CONFMAN_DECL void hand_over();
  [[nodiscard]] CONFMAN_DECL bool handing_over() const;
  // Refuses new work and fails what waits. A write in flight still ends with done().
  CONFMAN_DECL void stop();
  // The last write before the disk is closed, while none is in flight: see write_window::last_write().
  [[nodiscard]] CONFMAN_DECL host_write last_write() const;

  // --- observers; each takes constant time unless it returns a list ---

  [[nodiscard]] CONFMAN_DECL const host_options& options() const noexcept;
  [[nodiscard]] node_id self() const noexcept { return options().group.raft.self; }
  // Doesn't begin at 0.
  [[nodiscard]] CONFMAN_DECL tick_count now() const noexcept;
  [[nodiscard]] CONFMAN_DECL const failure& failed() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool stopped() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool write_in_flight() const noexcept;
  [[nodiscard]] CONFMAN_DECL host_figures figures() const noexcept;

  // As far as this host knows. The reference stays valid, what it holds changes in pump().
  [[nodiscard]] CONFMAN_DECL const shard_map& shards() const noexcept;
  // 0 while the shard map isn't known.
  [[nodiscard]] std::uint32_t partitions() const noexcept {
    return static_cast<std::uint32_t>(shards().shards.size());
  }
  // Once since the start, all of this was true: the host was in the shard map, and voted on it if a vote was
  // free. Each replica that the map assigned to it was a voter, and had applied what a leader had committed.
  // The cluster's time was known.
  [[nodiscard]] CONFMAN_DECL bool ready() const noexcept;
  // Returns whether the cluster's time of day is known, or the owner has no clock.
  [[nodiscard]] CONFMAN_DECL bool knows_time() const;
  // Returns what this host knows of another one, or null. The pointer is valid until the next input.
  [[nodiscard]] CONFMAN_DECL const host_peer* peer(node_id id) const noexcept;
  // Returns the newest format that a peer reads. That is newest_format for this host and for an unknown one.
  [[nodiscard]] CONFMAN_DECL format_number reads(node_id id) const noexcept;
  // Nothing was heard of this host for a little more than an election timeout, or its link is broken.
  [[nodiscard]] CONFMAN_DECL bool silent(node_id id) const noexcept;

  // The replica here is a voter of its group, so it has caught up once, and it isn't left over from a move.
  // One that is leaving must also have caught up since this host started.
  [[nodiscard]] CONFMAN_DECL bool serves(partition_id partition) const noexcept;
  // As the replica here knows; else, or if it knows none, who should lead. 0 without a shard map.
  [[nodiscard]] CONFMAN_DECL node_id leader_of(partition_id partition) const noexcept;
  // Null without a replica here. Valid until the next pump().
  [[nodiscard]] CONFMAN_DECL map_state* state(group_id which) const noexcept;
  [[nodiscard]] CONFMAN_DECL const group* find(group_id which) const noexcept;
  [[nodiscard]] CONFMAN_DECL bool quiesced(group_id which) const noexcept;
  // All that are here, by group.
  [[nodiscard]] CONFMAN_DECL std::vector<replica_id> replicas() const;

 private:
  std::unique_ptr<host_groups> groups_;
  std::unique_ptr<shard_controller> controller_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/host/impl/host.ipp"
#endif
