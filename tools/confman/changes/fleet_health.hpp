// What is wrong with the settings of a cluster's processes, in plain words. No I/O.
#pragma once

#include <string>
#include <vector>

#include "cluster/health.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/control/messages.hpp"

namespace confman::cli {

// An upgraded cluster has given these answers.
struct fleet_report {
  result<detail::control::fleet_summary> fleet;  // It has only the keys with a problem.
  result<detail::control::rollout_list> rollouts;
  result<detail::catalog::verdict> stored;  // This is the verdict on the stored values.
  std::vector<std::string> unread{};        // No running program reads these keys beside its settings.
};

// Returns at least one finding for each of the checks values, splits, strays, rollouts, limits and processes.
// Without survey::fleet it has only the members' metrics, which name no keys.
[[nodiscard]] std::vector<finding> examine_fleet(const survey& all);

[[nodiscard]] std::string unread_text(const std::vector<std::string>& keys);

// Returns whether a member has said that the cluster stores catalogs, rollouts and durable history.
[[nodiscard]] bool is_upgraded(const survey& all);
// Returns the members that run release 0.2.0.
[[nodiscard]] std::vector<std::string> members_too_old(const survey& all);
// Returns whether `confman upgrade` has not been run yet, and would succeed.
[[nodiscard]] bool upgrade_is_due(const survey& all);

}  // namespace confman::cli
