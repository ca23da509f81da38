// The flags that plan a rollout, and the views of rollouts. No I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "confman/detail/rollout/rollout_status.hpp"
#include "exit_code.hpp"
#include "invocation.hpp"
#include "text/json.hpp"

namespace confman::cli {

namespace rollout = detail::rollout;

// Returns the plan of --stages, if that flag is given. Throws command_error if the flags of a writing command
// are invalid or contradict each other.
[[nodiscard]] std::optional<rollout::plan> rollout_plan_of(const invocation& asked);

void add_rollout(json_line& json, const rollout::status& one);
[[nodiscard]] std::string rollouts_view(const std::vector<rollout::status>& all, bool json);
[[nodiscard]] std::string rollout_view(const rollout::status& one, bool json);

// Returns one line about a rollout that has not ended, such as "stage 2 of 4 (10%): 308 of 310 ...".
[[nodiscard]] std::string rollout_progress(const rollout::status& one);
// These two functions describe a rollout that has ended.
[[nodiscard]] std::string rollout_outcome(const rollout::status& one);
[[nodiscard]] exit_code rollout_exit_code(const rollout::status& one);

}  // namespace confman::cli
