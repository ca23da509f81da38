// The host monitor connects a host's health_monitor to its status, its metrics and its log.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/partition/health/health_monitor.hpp"
#include "confman/detail/partition/host/host_options.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// Thread safety: any thread may call health() and add_to(). The rest runs on the host's queue.
class host_monitor {
 public:
  // `log` receives the events for on_log, and `warn` the failures that on_event gets too.
  CONFMAN_DECL host_monitor(const host_options& options, std::chrono::milliseconds tick,
                            std::function<void(event)> log, std::function<void(const failure&)> warn);

  // See health_monitor.
  void receive(node_id from, std::string_view bytes) { monitor_.receive(from, bytes); }
  void unreachable(node_id peer) { monitor_.unreachable(peer); }
  void work(host& below) {
    if (monitor_.poll(below)) note_round();
  }
  const cluster_health& refresh(const host& below) { return monitor_.refresh(below); }

  CONFMAN_DECL void on_shard_map(const shard_map& before, const shard_map& after);
  void stopped() noexcept { expires_at_.store(clock::time_point::min(), std::memory_order_relaxed); }

  // The view is not `known` while the host is not running, or its queue hangs.
  [[nodiscard]] CONFMAN_DECL cluster_health health() const;
  // Adds the summary to the metrics of the directory group, and extends their verdicts to all groups.
  CONFMAN_DECL void add_to(metrics& m) const;

 private:
  using clock = std::chrono::steady_clock;
  // The view expires after this many election timeouts without a round.
  static constexpr int expires_after = 10;

  CONFMAN_DECL void note_round() noexcept;
  [[nodiscard]] bool current() const noexcept {
    return clock::now() < expires_at_.load(std::memory_order_relaxed);
  }

  const node_id self_;
  const std::uint32_t partitions_, replicas_;  // These come from the options.
  const std::chrono::milliseconds election_;
  const std::function<void(event)> log_;
  const std::function<void(const failure&)> warn_;
  health_monitor monitor_;
  std::atomic<clock::time_point> expires_at_{clock::time_point::min()};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_monitor.ipp"
#endif
