// These functions choose the processes of a stage, and count what the table says about them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/slots.hpp"
#include "confman/detail/rollout/surroundings.hpp"

namespace confman::detail::fleet {
struct known_process;
}

namespace confman::detail::rollout {

[[nodiscard]] inline bool is_among(const std::vector<std::uint64_t>& ids, std::uint64_t id) noexcept {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

// Returns how many voters may fail while a majority remains.
[[nodiscard]] inline std::size_t spare_voters(const cluster_facts& cluster) noexcept {
  return cluster.voters.empty() ? 0 : (cluster.voters.size() - 1) / 2;
}
// Adds the voters of a cohort to `voters`, unless the cohort is the whole fleet.
CONFMAN_DECL void add_voters(std::set<std::uint64_t>& voters, const cohort& of, const cluster_facts& cluster);
// Returns the voters that are unreachable, or whose rows are all absent.
[[nodiscard]] CONFMAN_DECL std::set<std::uint64_t> absent_voters(const surroundings& at);

// The majority must not depend on any of these voters.
struct voters_at_risk {
  std::set<std::uint64_t> exposed{};  // They are in the cohorts of other rollouts.
  std::set<std::uint64_t> absent{};
};

struct choice {
  cohort chosen{};
  std::size_t available = 0;    // This many processes of the fleet could be canaries.
  std::size_t returning = 0;    // This many more lost touch so recently that they may only be reconnecting.
  bool awaits_catalog = false;  // One of those has a catalog that is not in the cohort.
  bool cut_off = false;         // A catalog has more unknown processes than live ones.
};

// Chooses the cohort of the stage at `index`, which includes what remains of the current one, and the holders
// of `slots` if they are safe.
[[nodiscard]] CONFMAN_DECL choice choose_cohort(const surroundings& at, const running_rollout& one,
                                                std::size_t index, voters_at_risk risk,
                                                const std::vector<slot>& slots = {});

// Each process of a group is failed, done, gone or open.
struct group_tally {
  cohort_counts counts{};
  std::uint32_t done = 0;  // They have passed the trial or the bake.
  std::uint32_t gone = 0;  // They have left, or given up the candidate without harm.
  std::string first_unhealthy{}, first_lost{}, first_silent{};  // These describe one process each.

  [[nodiscard]] std::uint32_t failed() const noexcept { return counts.unhealthy + counts.lost; }
  [[nodiscard]] std::uint32_t silent() const noexcept { return counts.pending + counts.unknown; }
  [[nodiscard]] std::uint32_t open() const noexcept { return counts.size - failed() - done - gone; }
};

struct tally {
  std::vector<group_tally> groups{};
  std::string refusal{}, lost_member{};       // These are reasons to end the rollout, or empty.
  bool member_open = false;                   // The evidence of a member is missing.
  std::vector<fleet::process_id> departed{};  // These have left, but the cohort still lists them.
  std::set<fleet::process_id> jobs{};         // These of them were jobs, and do not count in their groups.
  // These have left without harm in their reports, and may have used the candidate. No group need list them.
  std::vector<const fleet::process_row*> ended{};
  bool has_abrupt_end = false;

  [[nodiscard]] CONFMAN_DECL cohort_counts total() const noexcept;
};

// Returns the process's presence, but `unknown` for a lost reader while the table is incomplete.
[[nodiscard]] CONFMAN_DECL fleet::presence judged_presence(const surroundings& at,
                                                           const fleet::known_process& p) noexcept;

[[nodiscard]] CONFMAN_DECL tally count_cohort(const surroundings& at, const running_rollout& one);
// Returns the process's report about the rollout's current stage, or null.
[[nodiscard]] CONFMAN_DECL const fleet::candidate_report* stage_report(const fleet::process_row& row,
                                                                       const running_rollout& one) noexcept;

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/cohort_choice.ipp"
#include "confman/detail/rollout/impl/cohort_tally.ipp"
#endif
