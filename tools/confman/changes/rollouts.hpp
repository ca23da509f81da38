// The leader drives a rollout. These functions only start and watch one.
#pragma once

#include <string>

#include "changes/rollout_views.hpp"
#include "cluster/cluster.hpp"

namespace confman::cli {

[[nodiscard]] result<rollout::status> start_rollout(cluster& in, const transaction& t,
                                                    const rollout::plan& planned);
// Lets one process of each program check the values of `t` without using them. Returns how that has ended,
// which is `unanswered` if the cluster has not decided in time.
[[nodiscard]] rollout::status run_trial(cluster& in, const invocation& asked, const transaction& t);
// Prints the progress on standard error, and returns the rollout when it has ended.
[[nodiscard]] rollout::status watch_rollout(cluster& in, const invocation& asked, rollout::status one);
// Returns a sentence with the commands that watch and abort the rollout.
[[nodiscard]] std::string rollout_commands(const invocation& asked, const rollout::status& one);

}  // namespace confman::cli
