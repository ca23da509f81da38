#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/node/host/host_monitor.hpp"
#include "confman/detail/partition/health/health_events.hpp"
#include "confman/detail/partition/health/health_view.hpp"

namespace confman::detail {

CONFMAN_DECL host_monitor::host_monitor(const host_options& options, std::chrono::milliseconds tick,
                                        std::function<void(event)> log,
                                        std::function<void(const failure&)> warn)
    : self_(options.group.raft.self),
      partitions_(options.partitions),
      replicas_(options.replicas),
      election_(tick * options.group.raft.election_ticks),
      log_(std::move(log)),
      warn_(std::move(warn)),
      monitor_(tick, log_) {}

CONFMAN_DECL void host_monitor::note_round() noexcept {
  expires_at_.store(clock::now() + expires_after * election_, std::memory_order_relaxed);
}

CONFMAN_DECL void host_monitor::on_shard_map(const shard_map& before, const shard_map& after) {
  if (before.shards.empty() && after.shards.size() != partitions_)
    warn_({errc::bad_option,
           "partitioning.partitions is " + std::to_string(partitions_) +
               ", but the cluster was bootstrapped with " + std::to_string(after.shards.size()) +
               worded(", and that number can't be changed: correct the option. Until you do, the "
                      "per-partition limits on this host are wrong, because the host divides "
                      "[[options.max_state_bytes]] and its other limits by the value of this option")});
  if (before.shards.empty() && after.replicas != replicas_)
    log_({severity::warning, event_kind::host, errc::bad_option,
          "partitioning.replicas is " + std::to_string(replicas_) +
              ", but the cluster was bootstrapped with " + std::to_string(after.replicas) +
              ", and that number can't be changed: correct the option"});
  log_shard_map_changes(before, after, self_, log_);
}

CONFMAN_DECL cluster_health host_monitor::health() const {
  cluster_health view = current() ? monitor_.read() : cluster_health{};
  view.observer = self_;
  return view;
}

// A quiesced directory group exchanges no heartbeats of its own, so its leader's measurements are replaced.
CONFMAN_DECL void host_monitor::add_to(metrics& m) const {
  cluster_summary& view = m.cluster.emplace(current() ? monitor_.summary() : cluster_summary{});
  view.observer = self_;
  if (const host_health* const own = view.find(self_); own && own->disk_stalled) m.disk_is_slow = true;
  if (!m.is_leader()) return;
  m.failure_tolerance = view.failure_tolerance;
  for (peer_metrics& peer : m.peers) {
    const host_health* const found = view.find(peer.id);
    const host_health h = found ? *found : host_health{};
    peer.healthy = h.healthy();
    peer.lag_entries = h.lag_entries;
    peer.silence = h.silence;
    peer.lag = h.liveness == host_liveness::live ? h.lag : std::max(h.lag, h.silence);
    peer.lagging = peer.lag >= health_view::lagging_from * election_;
  }
}

}  // namespace confman::detail
