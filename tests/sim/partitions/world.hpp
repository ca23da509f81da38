// Simulates a partitioned cluster of real hosts and routers under faults, on one thread in virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/partition/host/host_options.hpp"
#include "sim/partitions/call.hpp"

namespace confman::sim::detail::partitions {

// The faults of a world; a plan has some of these.
enum trouble : unsigned {
  crashes = 1,  // between two events, at an effect, or while a host recovers
  power_losses = 2,
  stops = 4,  // orderly ones
  pauses = 8,
  stalls = 16,  // of a disk
  disk_errors = 32,
  cuts = 64,  // of the network
  clock_jumps = 128,
  deaths = 256,      // a host is lost for ever, and replaced
  full_disks = 512,  // A disk fills up, and is freed later.
};

// All that decides a run. Rates are in thousandths.
struct plan {
  static constexpr micros tick = 10'000;

  std::uint64_t seed = 0;
  cluster_id cluster{0x5eed};
  unsigned founders = 3;
  unsigned newcomers = 0;  // so many more hosts may join
  host_options host;       // but for what tells one host from another
  std::uint64_t segment_bytes = 4096;
  micros sync_time = 1000;
  micros pump_delay = 0;
  bool fine_timers = true;  // With coarse timers, a host neither paces its calls nor waits for appends.

  micros latency = 500;
  micros jitter = 0;
  bool in_order = true;
  unsigned loss = 0;
  unsigned duplication = 0;
  unsigned replay = 0;  // messages that come again much later

  unsigned drift = 0;  // of the hosts' ticks
  micros skew = 0;     // of their times of day

  unsigned troubles = 0;
  micros trouble_interval = 1'000'000;  // on average
  micros change_interval = 0;           // of the operator's calls; 0: there are none
  unsigned clients = 3;
  micros think_time = 100'000;
  unsigned crowd = 0;         // Now and then, so many callers write through one host at once.
  unsigned large_values = 0;  // those that travel in pieces
  unsigned rounds = 2;        // each has a busy time and an idle one

  unsigned watchers = 0;
  watch_limits watch;
  micros watch_delay = 100;  // The watch thread starts a task at most this late.
  bool uses_config = false;  // Clients and holders of locks use the config space.
  bool floods = false;  // After the healing, replicas move while the config space is flooded with writes.
  bool forces = false;  // The operator sometimes forces a drain or removal.
  bool backs_up = false;
  bool restores = false;   // A second cluster of another shape then starts from one of the backups.
  bool recovers = false;   // At the end, some partitions lose their majority.
  unsigned old_hosts = 0;  // If bit n is set, host n reads only format 2.

  // For tests of the world itself.
  bool forgetful_disks = false;  // they only say that they sync
  unsigned call_timeouts = 40;   // election timeouts, of a call that must not fail

  // No fault, so no call may fail.
  [[nodiscard]] bool gentle() const noexcept { return troubles == 0 && loss == 0; }
  // Returns whether the config space is small enough to be filled.
  [[nodiscard]] bool fills_config() const noexcept { return host.max_config_bytes < 100'000; }
  // Returns the newest format that the host reads.
  [[nodiscard]] format_number format_of(node_id id) const noexcept {
    return (old_hosts >> id.value() & 1) != 0 ? format_number{2} : newest_format;
  }
  // The shortest election timeout.
  [[nodiscard]] micros timeout() const noexcept { return tick * host.group.raft.election_ticks; }
};

// The plan of this seed.
[[nodiscard]] plan draw_plan(std::uint64_t seed);
// Returns the plan of the cluster into which the backups of this one are restored.
[[nodiscard]] plan restored_plan(const plan& p);
// One line for a person.
[[nodiscard]] std::string describe(const plan& p);

// The outcome of a run.
struct run_result {
  std::optional<invariant_violation> broken;
  micros ended = 0;
  std::vector<call> calls;  // for the checkers of histories; it ends before a recovery that loses entries
  std::vector<call> restored_calls;  // These are the calls in the restored cluster.
  std::map<std::string, std::uint64_t> counts;
  std::uint64_t digest = 0;  // of every message and its time: equal for equal plans
};

// Runs the simulation to its end or to the first violation. If `trace` is set, it receives a line per event.
[[nodiscard]] run_result run(const plan& p, const std::function<void(const std::string&)>& trace = {});

}  // namespace confman::sim::detail::partitions
