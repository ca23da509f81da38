// These functions read, print and check the stages of a rollout. The limits of rollouts are here too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/error.hpp"

namespace confman::detail::rollout {

// This many rollouts may run at once, and as many trials in addition.
inline constexpr std::size_t max_running = 16;
// The map keeps the outcomes of this many rollouts, and of as many trials.
inline constexpr std::size_t max_outcomes = 64;

// A size counts the bytes of keys and values.
struct change_limit {
  std::size_t keys = 0, bytes = 0;
};
inline constexpr change_limit candidate_limit{64, std::size_t{256} << 10};  // It limits a rollout's settings.
inline constexpr change_limit trial_limit{1024, std::size_t{4} << 20};      // It limits a trial's settings.
// It limits the undeclared keys that a rollout changes at its promotion, together with its expectations.
inline constexpr change_limit undeclared_limit{1024, std::size_t{1} << 20};

inline constexpr std::size_t max_stages = 16;  // This count excludes the trial.
inline constexpr std::uint32_t max_stage_count = 1000;
inline constexpr std::uint64_t max_bake_ms = 7ull * 24 * 60 * 60 * 1000;

// Returns 1,1%,10%,100%.
[[nodiscard]] CONFMAN_DECL std::vector<stage> default_stages();

// Reads a list such as "1, pause, zone=eu, 0.5%, 100%", and appends 100% if it is missing. The result has no
// trial. Errors: bad_option.
[[nodiscard]] CONFMAN_DECL result<std::vector<stage>> parse_stages(std::string_view text);
// Reads a share from "0%" to "100%" with up to two decimals, such as a tolerance. "0" needs no percent sign.
// Errors: bad_option.
[[nodiscard]] CONFMAN_DECL result<std::uint32_t> parse_share(std::string_view text);

// These functions return one printable line, such as "0.5%", "zone=eu" or "trial". A list omits the trial, so
// that parse_stages() can read it.
[[nodiscard]] CONFMAN_DECL std::string share_text(std::uint32_t share);
[[nodiscard]] CONFMAN_DECL std::string stage_text(const stage& one);
[[nodiscard]] CONFMAN_DECL std::string stages_text(const std::vector<stage>& stages);
// Returns the enumerator's name, such as "rolled_back".
[[nodiscard]] CONFMAN_DECL std::string_view phase_name(phase state) noexcept;

// A rollout that waits at a pause is `running`, and has this reason.
inline constexpr std::string_view paused_text = "it waits for `confman rollout continue`";
[[nodiscard]] inline bool is_at_pause(const status& one) noexcept {
  return one.stage_index < one.planned.stages.size() && one.planned.stages[one.stage_index].is_pause();
}
[[nodiscard]] inline bool is_paused(const status& one) noexcept {
  return one.state == phase::running && one.reason == paused_text;
}
// Returns phase_name(), or "paused".
[[nodiscard]] inline std::string_view state_name(const status& one) noexcept {
  return is_paused(one) ? "paused" : phase_name(one.state);
}

// Checks a plan from any source, and returns it as it is stored: with the trial first and 100% last, and with
// the default stages if it has none. Errors: bad_option.
[[nodiscard]] CONFMAN_DECL result<plan> complete_plan(plan asked);

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/plan.ipp"
#endif
