// Drives one Raft group: hands what the core wants done to the group's owner and to the map.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/auto_join.hpp"
#include "confman/detail/group/cluster_clock.hpp"
#include "confman/detail/group/cluster_format.hpp"
#include "confman/detail/group/disk_monitor.hpp"
#include "confman/detail/group/early_campaign.hpp"
#include "confman/detail/group/fast_failover.hpp"
#include "confman/detail/group/founding_guard.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/group_snapshots.hpp"
#include "confman/detail/group/group_writes.hpp"
#include "confman/detail/group/host_activity.hpp"
#include "confman/detail/group/joining.hpp"
#include "confman/detail/group/lease_writes.hpp"
#include "confman/detail/group/live_sessions.hpp"
#include "confman/detail/group/member_changes.hpp"
#include "confman/detail/group/member_operations.hpp"
#include "confman/detail/group/metadata_exchange.hpp"
#include "confman/detail/group/read_waiters.hpp"
#include "confman/detail/group/sole_voter_guard.hpp"
#include "confman/detail/map/map_state.hpp"

namespace confman::detail {

struct group_options {
  raft_options raft;
  // So many writes, so many reads and so many operations on the cluster may wait at once; more: errc::busy.
  std::size_t max_waiting = 1 << 16;
  // So many writes may be on their way from a follower to the leader; more are kept back, in order. Well
  // below what a transport queues for one peer, since what it drops has to be sent again.
  std::size_t max_forwarded = 4096;
  std::size_t max_forwarded_bytes = std::size_t{16} << 20;  // of commands; a single larger one still goes
  // A follower asks for early commit of its writes while its round trip to the leader takes at least this
  // long. With 0 it always asks. On faster links the notices gain little (docs/internals/early-commit.md).
  std::chrono::microseconds early_commit_round_trip{1000};
  // Of the map: puts that would exceed it are refused with errc::state_full. 0: no bound.
  std::size_t max_state_bytes = 0;
  state_limit_terms state_limit;
  live_options live;
  snapshot_policy snapshots;
  join_plan join;  // for a node that is no member yet
  // Every member there can be reads this format. The group writes it from its first leader on, whoever is
  // away.
  format_number assured_format = oldest_format;
  // If this member leads a cluster that has never had a write, it first raises the format to this one.
  format_number format_if_new = oldest_format;
  // Before a majority founds the cluster, it waits up to this many ticks for each other voter to answer or to
  // be unreachable. With 0 a founder neither waits nor abstains, which suits a unanimous first election.
  tick_count founding_wait = 0;
  early_candidate first_candidate = early_candidate::none;
  // What group_owner::on_metadata() reported last in the previous run. Without a value the group exchanges no
  // metadata, and so has no timeline and offers clients no leases.
  std::optional<cluster_metadata> metadata = cluster_metadata{};
  std::vector<node_id> listed{};  // These are the ids in options.members.
};

// Free of I/O, threads and clocks: under Asio it is a server, under the simulator the same code is a
// replayable world. Everything is called by one owner, the group's queue: inputs first, then pump() once for
// all of them.
//
// Operations complete inside pump(), tick(), receive(), persisted() or stop(); what they call back must not
// call into the group again (post it instead).
class group {
 public:
  CONFMAN_DECL group(const group_options& options, configuration bootstrap, recovered_log recovered,
                     group_owner& owner, map_state& map, std::optional<snapshot_file> newest_snapshot = {},
                     const executed_entries& since = {});

  group(const group&) = delete;
  group& operator=(const group&) = delete;
  CONFMAN_DECL ~group();

  [[nodiscard]] const raft_core& core() const noexcept { return core_; }
  [[nodiscard]] const group_owner& owner() const noexcept { return owner_; }
  [[nodiscard]] tick_count now() const noexcept { return now_; }
  // Why the group stopped working, if it did: a failed write, or a log that differs from a peer's.
  [[nodiscard]] const failure& failed() const noexcept { return failed_; }
  [[nodiscard]] bool stopped() const noexcept { return stopped_; }

  // So many units of time passed. Time that has passed is told before any other input: a message that comes
  // after a long sleep must not count as heard at its beginning.
  CONFMAN_DECL void tick(tick_count passed = 1);
  // So many ticks may pass at once without anything to do; at least 1. Any other input may change it.
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const;

  // Nothing waits here, all of the log is durable and applied, and only heartbeats and elections need ticks.
  [[nodiscard]] CONFMAN_DECL bool idle() const;
  // So many ticks passed while an idle group was left alone, since its owner has watched the other members
  // for it. They count for no election and no heartbeat.
  CONFMAN_DECL void skip_ticks(tick_count passed);

  // A message from a peer. The error says why it was not accepted.
  CONFMAN_DECL std::error_code receive(message&& m);

  // Storage finished the write with this sequence number. A failure ends the group: it is never retried,
  // since after a failed sync nobody knows what the disk holds.
  CONFMAN_DECL void persisted(write_seq seq, const failure& error);

  // The storage failed outside a write: ends the group like a failed write.
  void storage_failed(const failure& error) {
    if (running()) fail(error);
  }

  // Compacts the log or replaces damaged files, if the report calls for that. Returns whether a snapshot
  // was deleted, which the report itself cannot tell.
  bool follow_disk(const disk_report& report) {
    set_log_budget(report.log_budget(state_bytes()));
    const bool missing = repair_snapshot(report, {});
    if (report.wants_compaction(state_bytes())) compact();
    return missing;
  }
  // A host, whose groups share a disk, takes these steps separately. group_snapshots describes them.
  void set_log_budget(std::uint64_t bytes) noexcept { snapshots_.set_log_budget(bytes); }
  bool repair_snapshot(const disk_report& report, const std::string& prefix) {
    const bool missing = snapshots_.is_missing(report, prefix);
    const bool is_damaged = !report.damaged_snapshot.empty() && report.damaged_snapshot.starts_with(prefix);
    if (is_damaged || missing) rewrite_snapshot();
    return missing;
  }
  void rewrite_snapshot() {
    if (running()) snapshots_.rewrite();
  }
  void compact() {
    if (running()) snapshots_.compact();
  }
  [[nodiscard]] bool rewrites_snapshot() const noexcept { return snapshots_.rewrites(); }
  [[nodiscard]] std::uint64_t state_bytes() const noexcept { return map_.state_bytes(); }
  // The entries that a lagging follower needs from the disk; a failure is reported, and the follower gets a
  // snapshot.
  CONFMAN_DECL void fetched(const entry_fetch& what, result<std::vector<entry>> entries);
  // A snapshot is durable, or wasn't made. Here and in the functions below, sync_failed ends the group like a
  // failed write; after any other failure it goes on.
  CONFMAN_DECL void snapshot_taken(const result<snapshot_file>& outcome);
  // A received snapshot has replaced older ones, or was set aside; or why not.
  CONFMAN_DECL void snapshot_settled(const failure& outcome);
  void snapshot_read_done(const piece_read& what, result<shared_bytes> bytes) {
    if (running()) snapshots_.read(what, std::move(bytes));
  }
  CONFMAN_DECL void snapshot_received(node_id, result<received_piece> outcome);

  CONFMAN_DECL void unreachable(node_id peer);
  // See transport_handlers::on_down.
  void peer_down(node_id peer) {
    if (running()) failover_.peer_down(core_, peer, now_);
  }

  // This peer runs, and refuses the node as one that it doesn't know.
  void unknown_to(node_id peer) {
    missed_.unknown_to(peer, now_);
    founding_.unknown_to(peer);
  }
  // A member of another cluster answers at this peer's address.
  void other_cluster_at(node_id peer) { founding_.other_cluster_at(peer); }
  // The transport was refused, because another process runs under this id or at a peer's address.
  void id_refused(const failure& why) {
    if (auto_join_) auto_join_->id_refused(why);
  }
  // The owner could not store the metadata. It gets on_metadata() again after an election timeout.
  void metadata_not_stored() noexcept { metadata_.repeat_at(now_ + options_.raft.election_ticks); }
  // Sends a join_request if one is due, as each tick does.
  CONFMAN_DECL void ask_to_join();
  // Returns false until the vote of a joining voter is committed.
  [[nodiscard]] bool has_joined() const noexcept { return !joining_.incomplete(); }
  // Returns whether this sole voter must not lead, because its directory may be an old copy.
  [[nodiscard]] bool awaits_listed_members() const noexcept { return sole_voter_.waits(); }
  // Returns why this member has no leader or has not joined, as far as it knows, and what to do.
  [[nodiscard]] CONFMAN_DECL failure problem() const;

  // A member, this node itself too, was reached at this address, which isn't the one that the log has for it.
  // The leader corrects the log as soon as no other change is under way; the others remember it in case they
  // lead. What a person sets later wins.
  CONFMAN_DECL void heard_at(node_id peer, const std::string& address);

  CONFMAN_DECL void submit(write_operation& operation);

  CONFMAN_DECL void submit(read_operation& operation);

  CONFMAN_DECL void submit(cluster_operation& operation);

  // Performs a call on clients' leases. `deadline` is absolute.
  CONFMAN_DECL void submit(lease_call call, tick_count deadline, lease_handler done);

  // Sends a control_message. It is dropped unless `peer` is a member and the cluster writes format 3.
  CONFMAN_DECL void send_control(node_id peer, shared_bytes bytes);

  // Ends the live sessions of this process, but for those under which work runs: whoever waits for what they
  // own gets it at once. Call it before hand_over(), and wait for a moment until ending_live_sessions() is
  // false. Returns whether work of the application keeps a session.
  CONFMAN_DECL bool end_live_sessions();
  [[nodiscard]] bool ending_live_sessions() const { return running() && live_.any_given_up(); }
  // Hands leadership over, if this node leads and another member can take over. Call it before stop(), and
  // wait until handing_over() is false.
  CONFMAN_DECL void hand_over();
  [[nodiscard]] bool handing_over() const noexcept {
    return running() && core_.role() == role::leader && core_.transferring_to();
  }

  // Completes the operation of that id with `code` if it still waits; its write may still happen.
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);

  // Does what the inputs so far have made necessary. True: there is more, call again (a long replay is cut
  // into pieces so that a node that catches up still answers).
  CONFMAN_DECL bool pump();
  // While the disk is busy with other groups, pump() hands out no write: what comes meanwhile joins it.
  void hold_writes(bool hold) noexcept { writes_held_ = hold; }
  // While this is set, the host's own writes wait in order. Their deadlines still apply.
  void hold_own_writes(bool hold) noexcept { writes_.hold_own(hold); }
  // An owner that measures round trips itself reports whether the one to this leader warrants early commit.
  void set_leader_distant(bool distant) noexcept { writes_.set_leader_distant(distant); }

  // Refuses new work and fails what waits. A write in flight still ends with persisted().
  CONFMAN_DECL void stop();

  // The timeline, the name of the cluster that this one replaces, and the members' formats.
  [[nodiscard]] const cluster_metadata& metadata() const noexcept { return metadata_.known(); }
  // If this is true when a linearizable read is submitted, metadata() has the timeline when the read
  // completes, unless the leader knows none.
  [[nodiscard]] bool knows_timeline() const noexcept {
    return metadata_.knows_timeline(formats_.leader_reads(core_));
  }
  // Returns false while a member was last heard as 0.2.0 or older, and until most voters were heard once.
  [[nodiscard]] bool offers_leases() const noexcept { return metadata_.offers_leases(); }
  // Returns whether host applications anywhere in the cluster have been writing steadily in the last second.
  [[nodiscard]] bool hosts_write() const noexcept { return hosts_.hosts_write(); }

  // What waits for an answer here.
  [[nodiscard]] std::size_t waiting_writes() const noexcept { return writes_.waiting(); }
  [[nodiscard]] std::size_t waiting_reads() const noexcept { return reads_.size(); }
  [[nodiscard]] bool write_in_flight() const noexcept { return write_in_flight_; }
  [[nodiscard]] const disk_monitor& disk() const noexcept { return disk_; }
  [[nodiscard]] const std::optional<snapshot_file>& newest_snapshot() const noexcept {
    return snapshots_.newest();
  }
  [[nodiscard]] const outgoing_snapshots& snapshot_senders() const noexcept { return snapshots_.senders(); }

 private:
  static constexpr int max_pump_rounds = 16;
  static constexpr tick_count expiry_interval = 4;

  [[nodiscard]] bool running() const noexcept { return !stopped_ && !failed_; }
  [[nodiscard]] bool may_write() const noexcept { return !write_in_flight_ && !writes_held_; }
  [[nodiscard]] std::size_t cluster_operations() const noexcept {
    return changes_.size() + transfers_.size() + snapshots_.waiting();
  }

  void tick_once();

  void pump_once();

  // Passes a message to the core.
  std::error_code step(message&& m);

  void apply(log_index first, log_index last);
  void notify_stamp();
  void notify_leases();

  void wait_until_applied(log_index index, read_operation& operation);

  // After a change of leader, writes that waited for one are passed on; those that the old one has may or may
  // not have happened.
  void notice_changes();

  // --- membership, leadership, snapshots ---

  // All members dial the addresses that are committed, so each must be a good one. An empty address is fine:
  // the others know that member's already, or the transport needs none.
  [[nodiscard]] failure check_addresses(const std::vector<member_change>& changes) const;

  // Reports changes of the configuration and of the metadata, and also the first ones.
  void notice_members();
  void record_listed();
  [[nodiscard]] bool holds_election() const noexcept;

  void end_cluster_operations();

  // A leader whose disk stalls gives up leadership: its entries can only be committed by the others' disks,
  // and what it promised to clients hangs on one sync. A single voter goes on, since no other could lead.
  void watch_disk();

  void correct_addresses();

  // This member can't tell which of the two histories is right: a person has to decide.
  [[nodiscard]] failure lost_history() const;
  [[nodiscard]] failure another_history(errc code, const std::string& found) const;

  void ask_before_pre_vote(const message& m);

  std::error_code receive_control(message&& m);

  std::error_code receive_join(const message& m);

  std::error_code receive_snapshot(message&& m);

  template <class Pick>
  std::vector<cluster_operation*> take_cluster(Pick&& pick) {
    std::vector<cluster_operation*> taken = changes_.take_if(pick);
    for (cluster_operation* o : snapshots_.take_if(pick)) taken.push_back(o);
    std::erase_if(transfers_, [&](cluster_operation* o) {
      if (!pick(*o)) return false;
      taken.push_back(o);
      return true;
    });
    return taken;
  }
  template <class Pick>
  void finish_cluster(Pick&& pick, std::error_code code) {
    for (cluster_operation* o : take_cluster(pick)) o->complete({code, code.message()}, {});
  }

  void expire();

  void finish_all(std::error_code reason);
  template <class Pick>
  void finish_reads(Pick&& pick, std::error_code code) {
    const read_waiters::taken_reads taken = reads_.take_if(pick);
    if (!taken.asked.empty()) core_.forget_reads(taken.asked);
    for (read_operation* r : taken.operations) r->complete(code);
  }

  void fail(const failure& why);

  group_options options_;
  moved_members moved_;
  raft_core core_;
  group_owner& owner_;
  map_state& map_;
  host_activity hosts_;
  metadata_exchange metadata_;
  cluster_format formats_;
  write_gate gate_;
  cluster_clock clock_;
  group_writes writes_;
  read_waiters reads_;
  live_sessions live_;
  lease_writes lease_writes_;
  group_snapshots snapshots_;
  joining joining_;
  std::unique_ptr<auto_join> auto_join_;  // It is null without options.auto_join.
  member_changes changes_;
  missed_members missed_;
  detail::founding_guard founding_;
  sole_voter_guard sole_voter_{core_, options_.listed, metadata_.known().listed};
  early_campaign early_{options_.first_candidate, core_};
  fast_failover failover_;
  std::vector<cluster_operation*> transfers_;
  tick_count now_ = 0;
  bool write_in_flight_ = false;
  bool writes_held_ = false;
  bool has_leases_ = false;  // A lease has existed or was asked for. Until then pump() skips their work.
  disk_monitor disk_;
  bool stopped_ = false;
  failure failed_;
  // what was last reported
  node_id leader_;
  term_t term_;
  role role_ = role::follower;
  node_id refused_by_;
  std::optional<log_index> members_at_;
  std::optional<term_t> members_term_;
  std::optional<log_index>
      members_floor_;  // The log's floor, if the entry at members_at_ was committed then.
  std::uint64_t lease_changes_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/group.ipp"
#include "confman/detail/group/impl/group_joining.ipp"
#endif
