// The sampler turns a host's own replicas into its health report.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "confman/api/monitor/cluster_summary.hpp"
#include "confman/config.hpp"
#include "confman/detail/monitor/lag_times.hpp"
#include "confman/detail/partition/health_report.hpp"

namespace confman::detail {

class group;
class host;

// Lag is measured by comparing samples, so the write path records nothing for it.
class health_sampler {
 public:
  // A replica or a disk is behind after this many election timeouts.
  static constexpr int behind_from = 2;

  explicit health_sampler(health_time election_timeout) noexcept : election_(election_timeout) {}

  // Takes a sample. Returns false, in constant time, if no replica can have changed since the last one.
  CONFMAN_DECL bool sample(const host& below, health_time now, const std::vector<host_health>& hosts,
                           bool hosts_changed);

  [[nodiscard]] const health_report& report() const noexcept { return report_; }
  [[nodiscard]] const host_usage& usage() const noexcept { return usage_; }

 private:
  struct follower {
    node_id id;
    health_time first_seen;
    commit_times times{};
    bool behind = true;  // A new leader knows nothing yet about its followers.
  };
  struct sampled_group {
    term_t led_in;
    std::vector<follower> followers;
    log_index awaited;  // This entry was committed at `awaited_since`.
    health_time awaited_since{0};
  };

  [[nodiscard]] bool sample_disk(const host& below, health_time now);
  void sample_backlog(group_id id, const group& g, health_time now);
  void sample_followers(const host& below, group_id id, const group& g, health_time now);
  [[nodiscard]] std::optional<reported_lag> lag_of(follower& f, const group& g, health_time now);

  const health_time election_;
  health_report report_;
  host_usage usage_;
  std::vector<sampled_group> groups_;  // The index is the group.
  std::uint64_t group_turns_ = 0;
  bool undecided_ = true;  // The mere passing of time may change the report.
  std::uint64_t writes_ = 0;
  health_time write_seen_{0};  // Write number `writes_` was first seen at this time.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/health/impl/health_sampler.ipp"
#endif
