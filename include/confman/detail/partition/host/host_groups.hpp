// These classes hold a host's replicas and what they share: the clock, the disk and the heartbeats.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "confman/clock/hybrid_clock.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/group/round_trip_meter.hpp"
#include "confman/detail/partition/coalesced_heartbeat.hpp"
#include "confman/detail/partition/host/host_options.hpp"
#include "confman/detail/partition/host/host_owner.hpp"
#include "confman/detail/partition/host/round_gathering.hpp"
#include "confman/detail/partition/shared_round.hpp"

namespace confman::detail {

// The cluster's time of day is the median of the clocks of the directory group's voters. Each host stamps its
// own writes, and a stamp is final. So a host does not use its wall clock, but keeps the offset of the
// cluster's time from its boot clock, which nobody sets. A wrong or jumping clock then has no effect while
// most others are right.

// Each host stamps its own writes, and a stamp can't be taken back. So no host goes by its own clock: it
// keeps the distance of the cluster's time from its boot clock, which nobody sets. A clock that jumps, or is
// wrong from the start, then moves nothing as long as most others are right.
class host_time {
 public:
  using distance = std::chrono::microseconds;  // A time of day minus this host's boot clock.

  // Returns nothing for the reading 0, which comes from a host without a clock.
  [[nodiscard]] static std::optional<distance> distance_of(std::int64_t reading, distance boot) noexcept {
    return reading == 0 ? std::nullopt : std::optional(distance(reading) - boot);
  }

  // Returns nothing until this host has heard a majority of the voters, or a host that has.
  [[nodiscard]] std::optional<distance> agreed() const noexcept { return agreed_; }
  // Returns microseconds since 1970, or 0 if the time is not known yet.
  [[nodiscard]] std::int64_t at(distance boot) const noexcept {
    return agreed_ ? (boot + *agreed_).count() : 0;
  }

  // `heard` holds the clocks heard from the `voters`. `peer_estimate` is another host's result. A host uses
  // it only if it has none and reaches too few voters, because hosts that kept copying would fall behind.
  void agree(const std::vector<distance>& heard, std::size_t voters, std::optional<distance> peer_estimate) {
    if (2 * heard.size() > voters)
      agreed_ = lower_median(heard);
    else if (!agreed_)
      agreed_ = peer_estimate;
  }

 private:
  std::optional<distance> agreed_;
};

class host_groups;

// A hosted replica owns one group on a host, and forwards that group's requests.
class hosted_replica final : private group_owner {
 public:
  CONFMAN_DECL hosted_replica(host_groups& on, const group_options& options, configuration bootstrap,
                              recovered_replica&& found);
  ~hosted_replica() { map->share_free_records(nullptr); }

  [[nodiscard]] const raft_core& core() const noexcept { return raft.core(); }
  [[nodiscard]] bool leads() const noexcept { return core().role() == role::leader; }
  [[nodiscard]] bool is_meta_group() const noexcept { return id.group == meta_group; }
  // Returns whether the replica is a voter in its own configuration.
  [[nodiscard]] CONFMAN_DECL bool votes() const noexcept;
  // Returns the route of the messages that this leader sends to `follower`.
  [[nodiscard]] CONFMAN_DECL group_id route_to(node_id follower) const noexcept;

  host_groups& all;
  const replica_id id;
  std::shared_ptr<map_state> map;
  bool due = false;       // It is in the list of replicas to pump.
  bool held = false;      // It is in the list of replicas that wait for the disk.
  bool quiesced = false;  // Otherwise it is in the list of replicas that are awake.
  bool changed = true;    // The listener has not heard of the change yet.
  bool serving = false;   // See host::serves().
  bool leaving = false;   // The shard map says that it is leaving.
  bool current = false;   // It is leaving, and has caught up since this host started.
  bool collects = false;  // Its state has memory left to free.
  tick_count worked_at = 0;
  std::uint32_t oldest_generation =
      0;  // The shard map has no older replica of this group that may take part.
  shared_bytes::packer received{round_reader::block_bytes};  // It holds the payloads from shared rounds.
  group raft;  // It comes after the flags, because its constructor reports.
  const log_index known_at_start;

 private:
  void send(message&& m) override;
  void write(write_batch&& batch) override;
  void fetch(const entry_fetch& what) override;
  void take_snapshot(map_capture&& state, const snapshot_meta& meta) override;
  void read_snapshot(const piece_read& what) override;
  void receive_snapshot(piece_write&& piece) override;
  void settle_snapshot(const snapshot_file& file, bool good, std::vector<snapshot_file>&& sent) override;
  void destroy(loaded_map&& state) override;
  [[nodiscard]] detail::boot_time boot_time() const override;
  [[nodiscard]] std::int64_t wall_time() const override;
  void on_stamp(std::int64_t stamp) override;
  void on_role(role now, term_t term, node_id leader) override;
  void on_applied(const entry& e, const apply_result& result) override;
  void on_failed(const failure& why) override;
  void on_refused(node_id by) override;
  void on_members(const configuration& members) override;
  void on_contact(node_id peer, const std::string& address) override;
  void on_installed(const snapshot_meta& meta) override;
  void on_event(const failure& what) override;
  // The host's owner receives these only from the directory group.
  void require_format(format_number format) override;
  void on_metadata(const cluster_metadata& known, bool offers_leases) override;
  void on_leases(const lease_view& leases) override;
  void on_control(node_id from, const shared_bytes& bytes) override;
  void on_snapshot(const snapshot_meta& meta) override;

  [[nodiscard]] failure named(const failure& what) const;
};

// A host's view of another one.
struct host_peer {
  bool listed = false;         // The directory group's configuration lists it.
  incarnation_id bound;        // Its incarnation in that configuration.
  incarnation_id speaks;       // The incarnation whose beats arrive.
  std::uint64_t sequence = 0;  // The number of its latest beat.
  format_number reads = newest_format;
  tick_count heard_at = 0;
  tick_count there_since = 0;
  bool silent = false;
  bool broken = false;   // Its link has broken since its latest beat.
  bool rejects = false;  // It has refused this host as a stranger since its latest beat.
  bool stopping = false;
  std::optional<host_time::distance> clock;  // The reading in its latest beat.

  // The peer leads these quiesced groups. A beat that names this list counts as a heartbeat of each.
  std::vector<quiesced_group> theirs;
  quiesced_list_id theirs_id;
  std::uint64_t boot = 0;
  tick_count proved_at = 0;
  bool doubted = true;  // No beat has named the list lately, so it keeps no group quiesced.

  // This host leads these quiesced groups, and the peer follows them.
  std::vector<quiesced_group> mine;
  std::uint64_t mine_number = 0;
  bool has_mine = false;

  std::vector<group_heartbeat> group_beats;  // The next beat carries them.
  round_writer round;                        // end_round() sends it.
  tick_count backlog_until = 0;              // Until then, large messages may fill the ordinary lane.

  // All partitions that the peer leads share these samples. They are reset when its boot number changes.
  std::optional<round_trip_meter> round_trip;
  std::uint64_t measured_boot = 0;
};

// This class does all work of class host except for the shard map, and follows the same rules.
//
// The clocks of the groups that are awake advance together, in turns of one heartbeat, so that their
// heartbeats fit into one beat per peer. A quiesced group catches up on the missed time when it wakes.
class host_groups {
 public:
  CONFMAN_DECL host_groups(const host_options& options, host_owner& owner);

  [[nodiscard]] const host_options& options() const noexcept { return options_; }
  [[nodiscard]] const raft_options& raft() const noexcept { return options_.group.raft; }
  [[nodiscard]] host_owner& owner() const noexcept { return owner_; }
  [[nodiscard]] tick_count now() const noexcept { return now_; }
  [[nodiscard]] bool running() const noexcept { return !stopped && !failed; }
  [[nodiscard]] bool write_in_flight() const noexcept { return writing_; }
  // Returns true if the cluster's time of day is known, or the owner has no clock.
  [[nodiscard]] bool knows_time() const { return time_.agreed() || owner_.wall_time() == 0; }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] std::size_t awake() const noexcept { return awake_.size(); }

  // --- replicas ---

  [[nodiscard]] hosted_replica* find(group_id group) const noexcept {
    return group.value() < replicas_.size() ? replicas_[group.value()].get() : nullptr;
  }
  // Calls `visit(hosted_replica&)` for each replica, in group order.
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const auto& r : replicas_)
      if (r) visit(*r);
  }
  // An `eager` replica campaigns before the others do.
  CONFMAN_DECL hosted_replica& start(recovered_replica&& found, configuration bootstrap, bool eager);
  CONFMAN_DECL hosted_replica& create(replica_id id, configuration bootstrap, bool eager);
  // Begins a replica whose state is in a durable snapshot of its own. If this directly follows a drop(), both
  // steps are in the same write.
  CONFMAN_DECL hosted_replica& create(recovered_replica&& seeded);
  CONFMAN_DECL void drop(replica_id id);
  // Makes the replica's commit index durable before any later step.
  CONFMAN_DECL void note_commit(const hosted_replica& r);
  // Stores the base of a replica without entries. Release 0.3.0 kept an old block of the log for its hash.
  CONFMAN_DECL void note_base(const hosted_replica& r);
  // See host::commits_early().
  [[nodiscard]] CONFMAN_DECL bool commits_early(hosted_replica& r, const shared_bytes& command);
  // Ends a sample of commits_early() if this message brings its entry.
  CONFMAN_DECL void measure(const message& m);
  // Wakes the group, schedules it, and postpones its quiescing.
  group& busy(hosted_replica& r) {
    r.worked_at = now_;
    return touch(r);
  }
  // Wakes the group and schedules it. Unlike busy(), this does not postpone quiescing.
  group& touch(hosted_replica& r) {
    if (r.quiesced) wake(r);
    if (!std::exchange(r.due, true)) due_.push_back(&r);
    return r.raft;
  }

  // --- peers ---

  [[nodiscard]] CONFMAN_DECL const host_peer* peer(node_id id) const noexcept;
  // Returns true for this host, and for a peer whose beats arrive.
  [[nodiscard]] bool alive(node_id id) const noexcept {
    const host_peer* p = peer(id);
    return id == raft().self || (p && !p->silent && p->speaks);
  }

  // --- inputs ---

  // Returns true if a turn has begun.
  CONFMAN_DECL bool tick(tick_count passed);
  [[nodiscard]] tick_count until_turn() const noexcept { return turn_at_ + raft().heartbeat_ticks - now_; }
  [[nodiscard]] CONFMAN_DECL tick_count quiet_ticks() const;
  CONFMAN_DECL std::error_code receive(message&& m);
  CONFMAN_DECL void unknown_to(node_id id);
  CONFMAN_DECL void unreachable(node_id id);
  CONFMAN_DECL void done(disk_answer&& answer);
  CONFMAN_DECL void done(snapshot_answer&& answer);
  CONFMAN_DECL void send(node_id to, std::uint8_t service, shared_bytes bytes);
  CONFMAN_DECL void fail(const failure& why);

  // Pumps each group that is due, once.
  CONFMAN_DECL void pump();
  // Quiesces idle groups, and issues the write, the rounds and the beats. Returns true if groups are due
  // again.
  CONFMAN_DECL bool end_round();
  [[nodiscard]] CONFMAN_DECL host_write last_write() const;

  host_listener* listener = nullptr;
  // Says after each pump of the directory group whether that is news. Without it, every pump is.
  std::function<bool()> meta_has_news;
  bool news = true;       // The directory group, a leader or a peer has news for the shard_controller.
  bool stopping = false;  // This host is transferring its leaderships.
  bool stopped = false;
  failure failed;
  std::uint64_t group_turns = 0, wakes = 0, beats = 0, writes = 0;

 private:
  friend hosted_replica;
  struct unsynced {
    replica_id replica;
    std::optional<write_seq> seq;  // It is unset if the replica was dropped.
  };

  [[nodiscard]] CONFMAN_DECL hosted_replica* find(replica_id id) const noexcept;
  std::error_code deliver(message&& m, bool is_work);
  void written(const failure& error);
  void notice(hosted_replica& r);
  void report(const failure& what);
  void tidy(hosted_replica& r);

  // --- shared rounds: impl/host_rounds.ipp ---

  // Adds a partition's message to the peer's round if both allow that, and otherwise sends it at once.
  CONFMAN_DECL void send_in_round(message&& m);
  CONFMAN_DECL void send_rounds();
  // Records that a message of this size enters the peer's ordinary lane.
  CONFMAN_DECL void note_backlog(node_id to, std::size_t bytes);
  CONFMAN_DECL std::error_code receive_round(const message& m, std::string_view bytes);
  // Returns true if the next write waits for the appends of further hosts.
  [[nodiscard]] CONFMAN_DECL bool awaits_appends();
  // Prefetches for the next few groups of `pumped_`, from `first` on. Returns the position after them.
  CONFMAN_DECL std::size_t prepare_entries(std::size_t first);

  // --- beats and quiescing: impl/host_quiescing.ipp ---

  // Finds or adds the peer. Returns null if there are too many.
  host_peer* meet(node_id id);
  void follow(const configuration& hosts);
  std::error_code receive_beat(const message& m, std::string_view bytes);
  void hear(node_id id, host_peer& p, const message& m, coalesced_heartbeat& beat);
  void take_list(node_id id, host_peer& p, std::vector<quiesced_group>&& marks);
  void watch_peers();
  void compare_clocks(std::optional<host_time::distance> peer_estimate);
  [[nodiscard]] host_time::distance since_boot() const {
    return std::chrono::duration_cast<host_time::distance>(owner_.boot_time());
  }
  void wake_led_with(node_id id);
  CONFMAN_DECL void wake(hosted_replica& r);
  void remind(hosted_replica& r);
  [[nodiscard]] bool leader_may_quiesce(const hosted_replica& r);
  [[nodiscard]] bool follower_may_quiesce(const hosted_replica& r) const;
  void quiesce_idle_groups();
  void make_lists();
  void send_beats(bool in_turn);
  // Returns the ticks since `then` on the groups' clock.
  [[nodiscard]] tick_count since(tick_count then) const noexcept {
    return turn_at_ > then ? turn_at_ - then : 0;
  }
  // An idle host beats less often than a leader would, so it counts as silent this much later.
  [[nodiscard]] tick_count grace() const noexcept { return idle_beat_ - raft().heartbeat_ticks; }
  [[nodiscard]] tick_count timeout() const noexcept { return raft().election_ticks + grace(); }

  const host_options options_;
  host_owner& owner_;
  const tick_count idle_beat_;  // The interval between beats that carry nothing.
  tick_count turn_at_;          // The clock of the groups that are awake.
  tick_count now_;
  tick_count beat_at_ = 0;  // The time of the last beat to all peers.
  std::uint64_t sequence_ = 0;
  bool in_turn_ = true;           // A turn has begun since the last round.
  bool heartbeats_wait_ = false;  // Heartbeats are queued for some peer.
  bool lists_stale_ = false;
  bool stop_announced_ = false;
  host_time time_;
  std::map<node_id, host_peer> peers_;
  std::vector<node_id> open_rounds_;  // These peers may have a round that is not sent yet.
  std::map<std::error_code, tick_count> reported_at_;

  bool writing_ = false;
  tick_count writing_since_ = 0;
  host_write steps_;  // The steps of the next write.
  std::vector<unsynced> next_, in_flight_;
  round_gathering gathering_;

  record_cache::free_blocks free_records_;  // It precedes the replicas, whose maps use it.
  std::size_t size_ = 0;
  std::vector<hosted_replica*> awake_, due_, pumped_, held_;
  std::vector<std::unique_ptr<hosted_replica>> replicas_;  // The index is the group.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/host/impl/host_groups.ipp"
#include "confman/detail/partition/host/impl/host_quiescing.ipp"
#include "confman/detail/partition/host/impl/host_replica.ipp"
#include "confman/detail/partition/host/impl/host_rounds.ipp"
#endif
