// A process that leaves a stage may have been ended by the candidate, so its successor is tested in its
// place. docs/format/rollouts.md has the rules.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/surroundings.hpp"

namespace confman::detail::fleet {
struct known_process;
}

namespace confman::detail::rollout {

inline constexpr std::uint32_t max_tries = 3;

// Recognizes short jobs by their predecessors, which have ended young without any candidate.
// Lifetime: the table must not change while the object lives.
class job_census {
 public:
  CONFMAN_DECL job_census(const surroundings& at, const plan& planned);

  // Returns whether a running process is probably a job.
  [[nodiscard]] bool suspects(const fleet::process_row& row) const { return predecessors_of(row).all >= 2; }
  // Returns whether a process that has left was a job.
  [[nodiscard]] CONFMAN_DECL bool was_job(const fleet::process_row& row) const;
  // Returns whether such jobs live long enough to test a value.
  [[nodiscard]] bool can_test(const fleet::process_row& row) const {
    return predecessors_of(row).lasting >= 2;
  }

 private:
  struct count {
    std::uint32_t all = 0, lasting = 0;
    std::uint32_t rows = 0;  // This many rows of any kind have the name.
  };
  [[nodiscard]] CONFMAN_DECL count share_of(const fleet::process_row& row) const;
  [[nodiscard]] CONFMAN_DECL count predecessors_of(const fleet::process_row& row) const;

  const fleet::duration young_;
  std::map<std::pair<fleet::catalog_hash, std::string_view>, count> by_name_;
  std::map<fleet::catalog_hash, count> nameless_;  // Each of these jobs had a name of its own.
};

// Returns "" if the catalog is not stored.
[[nodiscard]] CONFMAN_DECL std::string_view program_of(const surroundings& at, fleet::catalog_hash hash);

// Returns the slot of a process that has left.
[[nodiscard]] CONFMAN_DECL slot slot_of(const surroundings& at, const fleet::process_row& left);

// Returns the row of a running successor for each slot, or null if it has none or is not open. Only with
// `takes_others` can it run on another machine.
[[nodiscard]] CONFMAN_DECL std::vector<const fleet::process_row*> find_successors(const surroundings& at,
                                                                                  const running_rollout& one,
                                                                                  const job_census& jobs,
                                                                                  bool takes_others);

// Returns open slots for the processes that have just left, and that nobody replaces in `next`.
[[nodiscard]] CONFMAN_DECL std::vector<slot> slots_between_holders(const surroundings& at, const cohort& next,
                                                                   const job_census& jobs);

// Counts the names of a program's unhealthy processes, inside and outside the cohort. A name outlasts a
// restart.
struct health_count {
  std::uint32_t processes = 0, unhealthy = 0;
  std::string example{};
};
[[nodiscard]] CONFMAN_DECL std::map<std::string, health_count> count_health(const surroundings& at,
                                                                            const payload_record& payload,
                                                                            bool with_restarting);

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/slots.ipp"
#endif
