// A scenario sets a simulation run's cluster size, speeds, limits, and fault kinds and rates.
#pragma once

#include <cstdint>
#include <string>

#include "confman/config.hpp"
#include "confman/sim/timeline.hpp"

namespace confman::sim {

// A scenario can enable these kinds of fault, each of which is one bit of a set.
struct fault {
  using set = std::uint32_t;
  static constexpr set crash = 1 << 0;           // A member loses power at a random time.
  static constexpr set effect_crash = 1 << 1;    // A member loses power during an effect.
  static constexpr set recovery_crash = 1 << 2;  // A member loses power during recovery.
  static constexpr set power_loss = 1 << 3;      // All members lose power at once.
  static constexpr set pause = 1 << 4;           // A process pauses, and its messages wait.
  static constexpr set stall = 1 << 5;           // A disk stalls for a long time.
  static constexpr set disk_error = 1 << 6;      // One disk call fails.
  // The network is partitioned: into two sides, in one direction, around one member, or as a bridge or ring.
  static constexpr set partition = 1 << 7;
  static constexpr set leader_cut = 1 << 8;      // A leader reaches only some followers, then crashes.
  static constexpr set leader_crash = 1 << 9;    // A leader crashes right after its election.
  static constexpr set stop = 1 << 10;           // A process shuts down cleanly and restarts.
  static constexpr set clock_jump = 1 << 11;     // A member's clock jumps ahead.
  static constexpr set rot = 1 << 12;            // A bit flips on a crashed member's disk.
  static constexpr set wipe = 1 << 13;           // A member restarts with its id and an empty disk.
  static constexpr set bad_disk = 1 << 14;       // Reads, writes or syncs fail for a while.
  static constexpr set full_disk = 1 << 15;      // A disk is full for a while.
  static constexpr set frozen_clock = 1 << 16;   // A member's clock stops or jumps back.
  static constexpr set rot_tail = 1 << 17;       // A bit flips in a crashed member's last synced data.
  static constexpr set latent_rot = 1 << 18;     // A bit flips on a running member's disk.
  static constexpr set split_change = 1 << 19;   // Only the leader and new voters see a membership change.
  static constexpr set go_between = 1 << 20;     // A follower can reach only a former leader.
  static constexpr set late_snapshot = 1 << 21;  // A snapshot is requested while a newer one arrives.
  static constexpr set absent_member = 1 << 22;  // A member that never answers is added.
  static constexpr set move = 1 << 23;           // A crashed member restarts at another address.
  static constexpr set put_back = 1 << 24;       // Some disks are rolled back at the end of the run.
  static constexpr unsigned kinds = 25;
};

inline constexpr unsigned most_nodes = 15;

// A scenario holds the parameters of one run. Times are in virtual microseconds, and rates are per 1,000.
// Change its fields to study one behaviour in isolation. Threads and lifetime: It is a value type, like
// std::string.
struct scenario {
  std::uint64_t seed = 1;

  // the cluster
  unsigned nodes = 3;  // The cluster starts with this many members; with the spares, it has 1 to most_nodes.
  micros tick = 10'000;
  std::uint32_t heartbeat_ticks = 3;
  std::uint32_t election_ticks = 15;
  unsigned drift = 0;     // A member's clock is fast or slow by at most this rate.
  micros pump_delay = 0;  // Inputs for the event loop are batched for this long.
  std::size_t max_append_entries = 4096;
  std::size_t max_append_bytes = 1 << 20;
  std::size_t max_window_appends = 256;
  std::size_t max_apply_entries = 4096;
  std::size_t max_uncommitted_entries = 1 << 16;
  std::size_t max_window_bytes = 16 << 20;
  std::size_t max_uncommitted_bytes = 256 << 20;

  bool mixed = false;       // If set, each member draws its own limits.
  unsigned slow_nodes = 0;  // Members are ten times slower at this rate.
  // The wall clocks that timestamp commands are wrong by at most this many milliseconds.
  std::uint64_t skew_ms = 0;

  // the network
  micros latency = 500;
  micros jitter = 500;
  bool in_order = true;  // If set, each link delivers in order, as TCP does.
  bool encode = true;    // If set, messages pass through the real codec.
  unsigned loss = 0;
  unsigned duplication = 0;
  unsigned replay = 0;      // At this rate, messages are redelivered up to many election timeouts later.
  unsigned flips = 0;       // At this rate, frames get a bit flip, if `encode` is set.
  unsigned cut_frames = 0;  // At this rate, a broken connection cuts off a frame, if `encode` is set.
  unsigned storms = 0;      // At this rate, a message starts a reconnect storm on its link.
  unsigned spikes = 0;      // At this rate, a message starts a delay spike on its link.

  // the disks
  micros append_time = 50;
  micros sync_time = 500;
  std::uint64_t segment_bytes = 64 << 10;
  std::size_t recycled_segments = 2;
  bool prepare_ahead = true;
  bool maintain = true;  // If set, an idle log runs its maintenance.
  // The event loop of a follower, or of a leader with one writer, blocks on a disk write for between this
  // time and twice this time before a standby thread takes over. With 0 the loop never blocks.
  micros disk_wait = 0;

  // the snapshots
  std::uint64_t snapshot_entries = 0;  // A snapshot follows this many applied entries; 0 disables snapshots.
  std::uint64_t tail_entries = 1000;   // This many entries stay in the log after a snapshot.
  std::size_t cached_bytes = std::size_t{64} << 20;  // The entry cache holds this many bytes.
  std::size_t piece_bytes = std::size_t{256} << 10;
  std::size_t piece_window = 4;
  std::size_t transfer_bytes_per_tick = 0;
  std::uint64_t snapshot_sync_bytes = 4 << 20;
  unsigned round_trips = 50;  // At this rate, snapshots are checked by loading and saving them.

  // the members
  bool founded_by_majority = false;  // If set, a majority of the initial members can bootstrap.
  unsigned spares = 0;               // This many nodes can join later.
  micros churn_interval = 0;         // Administrative actions are this far apart on average; 0 disables them.
  std::uint64_t promotion_lag = 256;
  std::uint32_t priority_check_ticks = 0;

  // the clients
  unsigned clients = 3;
  unsigned keys = 4;
  micros think_time = 50'000;  // A client's turns are this far apart on average.
  unsigned burst = 1;          // A client starts at most this many operations in one turn.
  std::size_t max_value_bytes = 64;
  unsigned reads = 400;                 // Operations are reads at this rate.
  unsigned sessions = 0;                // Writes belong to a session at this rate.
  unsigned uploads = 0;                 // Writes send a large value in pieces at this rate.
  unsigned transactions = 0;            // Writes are transactions at this rate.
  unsigned expectations = 0;            // Expectations test a value or presence at this rate.
  unsigned notes = 0;                   // Transaction branches have audit metadata at this rate.
  std::uint64_t session_ttl_ms = 1000;  // A session lives this long in log time; each call takes 1 ms.
  std::size_t max_sessions = 65'536;    // Every member's map allows this many sessions.
  unsigned cancellations = 20;          // Client turns cancel an operation at this rate.

  // the watchers
  unsigned watchers = 0;
  micros watch_interval = 1'000'000;  // On average, a watcher considers another member after this time.
  micros watch_delay = 10'000;        // A watcher takes its changes at most this long after a notification.
  std::size_t watch_buffer_changes = 4096;
  std::size_t watch_buffer_bytes = std::size_t{4} << 20;
  std::size_t watch_history_changes = 8192;
  std::size_t watch_history_bytes = std::size_t{16} << 20;
  unsigned followers = 0;  // This many watchers keep a copy of the map, even across snapshots.

  // the past
  std::size_t replaced_bytes = 0;  // It sets history_limits::replaced_bytes.
  unsigned past_reads = 0;         // Client turns read an earlier revision or a setting at this rate.

  // the locks
  unsigned lockers = 0;  // This many processes take locks.

  // the faults
  fault::set faults = 0;
  bool ruin = false;  // If set, all disks are corrupted at the end; no member may run without its data.
  micros fault_interval = 500'000;
  // Downtime after a crash is usually at most this, sometimes up to 6 times this.
  micros down_time = 300'000;
  micros safety = 15'000'000;  // The fault phase lasts this long, and then the cluster is healed.

  bool campaigns_early = false;  // If set, the first election does not wait for a timeout, as in a real map.

  // Draws a scenario from `seed`. Equal seeds give equal scenarios.
  [[nodiscard]] static scenario draw(std::uint64_t seed);

  // Returns the longest time that a member with the slowest clock waits for a leader before it campaigns.
  [[nodiscard]] micros election_timeout() const noexcept {
    return 2 * tick * election_ticks * (1000 + drift) / 1000;
  }
  // Returns all fields on one line, each as name=value.
  [[nodiscard]] std::string describe() const;
};

// Calls visit(name, field) for each field of a scenario, in a fixed order. Add every new field here.
// tidy: long-function one line per field
template <class Scenario, class Visit>
void for_each_field(Scenario&& s, Visit&& visit) {
  visit("seed", s.seed);
  visit("nodes", s.nodes);
  visit("tick", s.tick);
  visit("heartbeat_ticks", s.heartbeat_ticks);
  visit("election_ticks", s.election_ticks);
  visit("drift", s.drift);
  visit("pump_delay", s.pump_delay);
  visit("max_append_entries", s.max_append_entries);
  visit("max_append_bytes", s.max_append_bytes);
  visit("max_window_appends", s.max_window_appends);
  visit("max_apply_entries", s.max_apply_entries);
  visit("max_uncommitted_entries", s.max_uncommitted_entries);
  visit("max_window_bytes", s.max_window_bytes);
  visit("max_uncommitted_bytes", s.max_uncommitted_bytes);
  visit("mixed", s.mixed);
  visit("slow_nodes", s.slow_nodes);
  visit("skew_ms", s.skew_ms);
  visit("latency", s.latency);
  visit("jitter", s.jitter);
  visit("in_order", s.in_order);
  visit("encode", s.encode);
  visit("loss", s.loss);
  visit("duplication", s.duplication);
  visit("replay", s.replay);
  visit("flips", s.flips);
  visit("cut_frames", s.cut_frames);
  visit("storms", s.storms);
  visit("spikes", s.spikes);
  visit("append_time", s.append_time);
  visit("sync_time", s.sync_time);
  visit("segment_bytes", s.segment_bytes);
  visit("recycled_segments", s.recycled_segments);
  visit("prepare_ahead", s.prepare_ahead);
  visit("maintain", s.maintain);
  visit("disk_wait", s.disk_wait);
  visit("snapshot_entries", s.snapshot_entries);
  visit("tail_entries", s.tail_entries);
  visit("cached_bytes", s.cached_bytes);
  visit("piece_bytes", s.piece_bytes);
  visit("piece_window", s.piece_window);
  visit("transfer_bytes_per_tick", s.transfer_bytes_per_tick);
  visit("snapshot_sync_bytes", s.snapshot_sync_bytes);
  visit("round_trips", s.round_trips);
  visit("spares", s.spares);
  visit("churn_interval", s.churn_interval);
  visit("promotion_lag", s.promotion_lag);
  visit("priority_check_ticks", s.priority_check_ticks);
  visit("clients", s.clients);
  visit("keys", s.keys);
  visit("think_time", s.think_time);
  visit("burst", s.burst);
  visit("max_value_bytes", s.max_value_bytes);
  visit("reads", s.reads);
  visit("sessions", s.sessions);
  visit("uploads", s.uploads);
  visit("transactions", s.transactions);
  visit("expectations", s.expectations);
  visit("notes", s.notes);
  visit("session_ttl_ms", s.session_ttl_ms);
  visit("max_sessions", s.max_sessions);
  visit("cancellations", s.cancellations);
  visit("watchers", s.watchers);
  visit("watch_interval", s.watch_interval);
  visit("watch_delay", s.watch_delay);
  visit("watch_buffer_changes", s.watch_buffer_changes);
  visit("watch_buffer_bytes", s.watch_buffer_bytes);
  visit("watch_history_changes", s.watch_history_changes);
  visit("watch_history_bytes", s.watch_history_bytes);
  visit("followers", s.followers);
  visit("replaced_bytes", s.replaced_bytes);
  visit("past_reads", s.past_reads);
  visit("lockers", s.lockers);
  visit("faults", s.faults);
  visit("ruin", s.ruin);
  visit("founded_by_majority", s.founded_by_majority);
  visit("campaigns_early", s.campaigns_early);
  visit("fault_interval", s.fault_interval);
  visit("down_time", s.down_time);
  visit("safety", s.safety);
}

namespace detail {

// Returns why the scenario cannot run, or null if it can.
[[nodiscard]] const char* impossible(const scenario& s);

}  // namespace detail

}  // namespace confman::sim
