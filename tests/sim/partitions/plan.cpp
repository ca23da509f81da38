#include <fmt/format.h>

#include "confman/sim/detail/dice.hpp"
#include "sim/partitions/world.hpp"

namespace confman::sim::detail::partitions {

static host_options draw_host_options(dice& d) {
  host_options o;
  o.partitions = d.pick(2u, 3u, 4u, 5u, 8u);
  o.replicas = d.pick(3u, 3u, 3u, 3u, 3u, 1u, 2u, 5u);
  o.meta_voters = d.pick(3u, 5u);
  o.rebalance_on_join = d.chance(800);
  o.max_moves = d.pick(1u, 4u);
  o.quiesce_after = d.pick<tick_count>(2, 10, 20);
  raft_options& raft = o.group.raft;
  raft.heartbeat_ticks = d.pick(2u, 5u);
  raft.election_ticks = 6 * raft.heartbeat_ticks;
  raft.priority_check_ticks = raft.election_ticks * d.pick(1u, 3u);
  raft.max_append_entries = d.pick<std::size_t>(2, 16, 4096);
  raft.max_apply_entries = d.pick<std::size_t>(1, 128, 128);
  raft.max_cached_bytes = d.pick<std::size_t>(1, 2000, 1 << 20);
  raft.promotion_lag = d.pick<std::uint64_t>(4, 256);
  o.group.live.tick = std::chrono::microseconds(plan::tick);
  snapshot_policy& snapshots = o.group.snapshots;
  snapshots.log_entries = d.pick<std::uint64_t>(3, 10, 40, 1000);
  snapshots.tail_entries = d.pick<std::uint64_t>(0, 2, 20);
  snapshots.transfer.piece_bytes = d.pick<std::size_t>(500, 3000, 100'000);
  snapshots.transfer.retry = raft.election_ticks;
  snapshots.transfer.give_up = 10 * raft.election_ticks;
  return o;
}

static void draw_faults(plan& p, dice& d) {
  p.troubles = static_cast<unsigned>(d.below(2 * full_disks));
  if (d.coin()) p.troubles |= static_cast<unsigned>(d.below(2 * full_disks));
  p.trouble_interval = p.timeout() * d.pick<micros>(1, 3, 8);
  p.jitter = d.pick<micros>(200, 2000, p.timeout() / 10, p.timeout() / 3);
  p.loss = d.pick(0u, 0u, 10u, 50u, 200u);
  p.duplication = d.pick(0u, 10u, 100u);
  p.replay = d.pick(0u, 0u, 5u, 30u);
  p.in_order = d.coin();
  p.drift = d.pick(0u, 20u, 100u);
  if (p.troubles == 0) p.troubles = crashes;
}

static void draw_users(plan& p, dice& d) {
  p.watchers = d.pick(0u, 1u, 2u, 3u);
  p.watch.max_changes = d.pick<std::size_t>(2, 4096);
  p.watch_delay = d.pick<micros>(100, 20'000);
  p.host.history.max_changes = d.pick<std::size_t>(2, 16, 8192);
  p.uses_config = d.coin();
  if (p.uses_config && d.chance(400)) p.host.max_config_bytes = d.pick<std::size_t>(4000, 12'000);
  p.floods = p.uses_config && p.sync_time == 5000 && p.change_interval != 0;
}

static void draw_operations(plan& p, dice& d) {
  p.forces = d.coin();
  if (d.chance(120)) return void(p.old_hosts = static_cast<unsigned>(d.between(1, 255)) << 1);
  p.backs_up = d.chance(400);
  p.restores = p.backs_up && d.chance(400);
  p.recovers = d.chance(300);
  // With three replicas, only the directory group of five hosts survives a partition's majority.
  if (p.recovers && p.host.replicas >= 3) {
    p.founders = p.host.meta_voters = 5;
    p.host.replicas = 3;
    p.newcomers = std::min(p.newcomers, 1u);
  }
}

static void draw_rounds(plan& p, dice& d) {
  p.fine_timers = d.chance(800);
  if (p.host.partitions < 12) return;
  p.crowd = 32;
  if (d.chance(300)) return;
  // A host waits for a shared round only if the appends for many of its groups arrive at about the same time.
  p.founders = p.host.replicas = 3;
  p.host.partitions = 32;
  p.rounds = 1;
  p.trouble_interval = 8 * p.timeout();
  p.loss = 0;
  p.jitter = p.latency;
  p.old_hosts = 0;
  p.recovers = false;
  p.fine_timers = true;
}

plan restored_plan(const plan& p) {
  dice d = dice(p.seed).fork(9);
  plan next = p;
  next.cluster = p.cluster + 1;
  next.founders = d.pick(1u, 2u, 3u, 3u, 4u);
  next.host.partitions = d.pick(p.host.partitions, 1u, 3u, 7u);
  next.host.replicas = d.pick(1u, 3u, 3u);
  next.rounds = 1;
  next.crowd = 0;
  next.restores = next.recovers = next.floods = false;
  return next;
}

plan draw_plan(std::uint64_t seed) {
  dice d = dice(seed).fork(1);
  plan p;
  p.seed = seed;
  p.founders = d.pick(3u, 3u, 3u, 4u, 4u, 5u, 1u, 2u);
  p.host = draw_host_options(d);
  p.segment_bytes = d.pick<std::uint64_t>(2048, 8192, 65536);
  p.sync_time = d.pick<micros>(100, 1000, 5000);
  p.pump_delay = d.pick<micros>(0, 0, 100, 2000);
  p.latency = d.pick<micros>(100, 1000, 5000);
  p.jitter = p.latency;
  p.skew = d.pick<micros>(0, 1000, 200'000, 3'600'000'000);
  p.clients = static_cast<unsigned>(d.between(2, 5));
  p.think_time = p.timeout() / d.pick<micros>(1, 3, 10);
  p.rounds = static_cast<unsigned>(d.between(1, 3));
  const bool gentle = d.chance(200);
  if (!gentle) draw_faults(p, d);
  if (gentle || d.chance(700)) {
    p.change_interval = p.timeout() * d.pick<micros>(1, 4, 10);
    p.newcomers = static_cast<unsigned>(d.between(1, 3));
  }
  if (d.chance(30)) {
    p.large_values = 30;
    p.host.group.snapshots.transfer.piece_bytes = 100'000;
  }
  if (d.chance(80)) p.host.partitions = d.pick(12u, 12u, 32u);
  draw_users(p, d);
  draw_operations(p, d);
  draw_rounds(p, d);
  if (d.chance(300)) p.host.group.first_candidate = confman::detail::early_candidate::by_priority;
  return p;
}

std::string describe(const plan& p) {
  const group_options& group = p.host.group;
  return fmt::format(
      "seed {}: {} founders, {} newcomers, {} partitions of {} replicas, timeout {} us, rest after {} ticks, "
      "snapshots each {} entries, troubles {} each {} us, changes each {} us, loss {}, duplicates {}, "
      "replays {}, "
      "jitter {} us{}, skew {} us, {} clients, {} watchers{}{}{}{}, old hosts {}",
      p.seed, p.founders, p.newcomers, p.host.partitions, p.host.replicas, p.timeout(), p.host.quiesce_after,
      group.snapshots.log_entries, p.troubles, p.trouble_interval, p.change_interval, p.loss, p.duplication,
      p.replay, p.jitter, p.in_order ? "" : " out of order", p.skew, p.clients, p.watchers,
      p.uses_config ? ", config space" : "",
      p.restores   ? ", restore"
      : p.backs_up ? ", backups"
                   : "",
      p.recovers ? ", recovery" : "", p.fine_timers ? "" : ", coarse timers", p.old_hosts);
}

}  // namespace confman::sim::detail::partitions
