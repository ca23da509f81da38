// This file turns changes of a cluster's health and of its shard map into events for the log.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/health_report.hpp"
#include "confman/event.hpp"

namespace confman::detail {

// A topic follows one kind of fault on any number of hosts, and combines simultaneous news. It announces a
// fault that has lasted, repeats it every ten minutes, and ends each announced fault exactly once. After a
// burst it delays further announcements to one a minute.
class health_topic {
 public:
  // A fault with this delay is not announced, but stays open if it has been.
  static constexpr health_time never = health_time::max();
  static constexpr std::chrono::minutes reminder{10}, interval{1};
  static constexpr int burst = 10;

  struct news {
    std::vector<node_id> faulty, recovered;
  };

  // Records that `subject` has the fault now. It is announced once it has lasted for `delay`.
  CONFMAN_DECL void note(health_time now, health_time delay, node_id subject = {});
  // Returns true if the fault of `subject` has been announced, and has not ended.
  [[nodiscard]] CONFMAN_DECL bool open(node_id subject = {}) const;
  // Call this after the notes of a round. A fault ends when it has not been noted for `quiet_period`.
  [[nodiscard]] CONFMAN_DECL news take(health_time now, health_time quiet_period);
  // Call this instead of note() and take() while the faults cannot be observed.
  CONFMAN_DECL void pause(health_time now);

 private:
  struct fault {
    health_time since, noted_at, delay;
    std::optional<health_time> announced_at{};
  };
  std::map<node_id, fault> faults_;
  health_time refilled_at_{0};  // From this time on, a whole burst may pass again.
};

class health_events {
 public:
  // A fault is announced after this many election timeouts, so a failover or a quick restart logs nothing.
  static constexpr int fault_delay = 10;
  static constexpr int under_replicated_delay = 20;
  static constexpr int orderly_stop_delay = 100;
  // Moves report their progress after this many election timeouts, and from then on at the longer interval.
  static constexpr int first_progress = 30, later_progress = 200;

  health_events(health_time election_timeout, std::function<void(event)> sink) noexcept
      : election_(election_timeout), sink_(std::move(sink)) {}

  // Logs what has become due. It visits the partitions only to write a message.
  CONFMAN_DECL void update(health_time now, const cluster_health& health);

 private:
  void follow_isolation(health_time now, const cluster_health& health);
  void follow_silence(health_time now, const cluster_health& health);
  void follow_lag(health_time now, const cluster_health& health);
  void follow_groups(health_time now, const cluster_health& health);
  void follow_moves(health_time now, const cluster_health& health);
  void end_host_faults(const cluster_health& health, const std::vector<node_id>& hosts, event_kind kind,
                       const char* text);

  const health_time election_;
  const std::function<void(event)> sink_;
  health_topic cut_off_, silent_, lagging_, stalled_;
  std::array<health_topic, 3> groups_;  // The topics are under_replicated, no_leader and no_majority.
  std::optional<health_time> progress_at_;
};

// Logs the hosts that have joined, left or changed their state, and the start and end of moves.
CONFMAN_DECL void log_shard_map_changes(const shard_map& before, const shard_map& after, node_id self,
                                        const std::function<void(event)>& sink);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/health/impl/health_events.ipp"
#endif
