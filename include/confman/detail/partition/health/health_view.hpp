// The view combines a host's own observations and the reports of the others into a cluster_health.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/health_report.hpp"

namespace confman::detail {

class host;

// A host's current report, or null. Adding `offset` converts its times to the observer's clock.
struct current_report {
  const health_report* report = nullptr;
  health_time offset{0};
};

// Call see_hosts(), then see_groups() if anything has changed, and then see_reservation() and advance().
class health_view {
 public:
  // These limits are in election timeouts.
  static constexpr int lagging_from = 10;
  static constexpr int stalled_from = 50;

  health_view(health_time tick, health_time election_timeout) noexcept
      : tick_(tick), election_(election_timeout) {}

  [[nodiscard]] const cluster_health& health() const noexcept { return health_; }

  // Updates the list of hosts and what their beats say. Returns true if more than their silence has changed.
  CONFMAN_DECL bool see_hosts(const host& below);
  // Judges all groups and moves. `report_of` is asked for each live host.
  CONFMAN_DECL void see_groups(const host& below, health_time now, const host_usage& usage,
                               const std::function<current_report(node_id)>& report_of);
  // Finds the host whose stop is reserved.
  CONFMAN_DECL void see_reservation(const host& below, health_time now);
  // Updates what depends only on the time. It visits the hosts and the moves, but not the partitions.
  CONFMAN_DECL void advance(health_time now);

 private:
  // This is what the view keeps beside each element of health_.hosts.
  struct host_notes {
    current_report current;  // It is valid only inside see_groups().
    std::optional<health_time> behind_since;
  };
  // A host reports that it leads a group.
  struct claim {
    const reported_group* led = nullptr;
    node_id leader;
    health_time offset{0};
  };
  struct move_notes {
    node_id to, leader;
    // Each phase has come this far. A transfer that keeps restarting therefore makes no progress.
    std::array<std::optional<std::uint64_t>, 5> furthest{};
    health_time progressed_at{0};
    bool blocked = false;  // The move lacks a leader, a majority or its target.
  };

  [[nodiscard]] std::optional<std::size_t> index_of(node_id id) const noexcept;
  [[nodiscard]] bool is_silent(node_id id) const noexcept;
  [[nodiscard]] std::vector<claim> collect_claims(const host& below,
                                                  const std::function<current_report(node_id)>& report_of);
  void judge(const host& below, group_id id, const claim& by, group_health& g);
  [[nodiscard]] bool infer(const host& below, group_id id, group_health& g) const;
  [[nodiscard]] node_id old_leader_of(group_id id, node_id follower) const noexcept;
  void judge_unreported(group_id id, group_health& g);
  void judge_replica(group_id id, std::optional<reported_lag> lag, replica_health& r);
  void judge_links(group_health& g);
  [[nodiscard]] const health_report* report_by(node_id id) const noexcept;
  void count_partition(const group_health& g);
  void see_move(const shard& s, partition_id partition, const claim& by, health_time now);

  const health_time tick_, election_;
  cluster_health health_;
  std::vector<host_notes> notes_;
  std::map<partition_id, move_notes> moves_;
  health_time any_progress_at_{0};
  health_time reserved_at_{0};  // The observer first saw the current reservation at this time.
  bool links_broken_ = false;   // Some host does not hear another one that the observer hears.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/health/impl/health_view.ipp"
#endif
