// The `rollout` keys hold running rollouts, their changes and their outcomes: docs/format/rollouts.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/rollout/candidate_record.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::rollout {

inline constexpr std::string_view counter_key = "Rn";
inline constexpr std::string_view running_prefix = "Rr", payload_prefix = "Rp";
inline constexpr std::string_view outcome_prefix = "Ro", trial_outcome_prefix = "Rt";

inline constexpr std::string_view secret_text = "(secret)";
inline constexpr std::string_view unchecked_text =
    "no running process declares the keys, so none has checked the values";

[[nodiscard]] CONFMAN_DECL std::string record_key(std::string_view prefix, std::uint64_t id);
// Returns the id in a result of record_key(), or 0.
[[nodiscard]] CONFMAN_DECL std::uint64_t id_in(std::string_view key) noexcept;
// A trial has keys of its own, so that it can run concurrently with a rollout or a trial of the same key.
[[nodiscard]] CONFMAN_DECL std::string candidate_key(const status& of, std::string_view plain);

// A cohort_group lists the processes of one catalog that must give evidence in this stage.
struct cohort_group {
  fleet::catalog_hash catalog = 0;
  std::vector<fleet::process_id> processes{};  // They are sorted.
  std::uint32_t left = 0;                      // This many have left, and are no longer listed.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(catalog, processes, left);
  }
};

struct cohort_member {
  fleet::process_id process = 0;
  std::uint64_t member = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(process, member);
  }
};

// A cohort is stored because a table forgets rows, and a forgotten process must not count as healthy.
struct cohort {
  cohort_rule rule{};
  std::vector<cohort_group> groups{};    // It is empty before the first stage.
  std::vector<cohort_member> members{};  // These processes of the groups are members.

  [[nodiscard]] bool lists(fleet::process_id id) const noexcept {
    return std::any_of(groups.begin(), groups.end(), [id](const cohort_group& group) {
      return std::binary_search(group.processes.begin(), group.processes.end(), id);
    });
  }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(rule, groups, members);
  }
};

// A slot is a place in the stage whose holder has left before the end of its bake, or follows one that has.
struct slot {
  fleet::process_id holder = 0;
  std::string name{};
  std::uint64_t member = 0;
  fleet::catalog_hash catalog = 0;
  std::uint64_t first_revision = 0;
  std::uint32_t ends = 0;       // This many holders have left within the stage.
  bool is_open = false;         // The holder has left.
  bool may_stay_empty = false;  // Release 0.3.0 lets a fleet shrink in this way.
  bool of_job = false;          // Any job of the program can hold it.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(holder, name, member, catalog, first_revision, ends, is_open, may_stay_empty, of_job);
  }
};

struct program_health {
  std::string program;
  std::uint32_t unhealthy = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(program, unhealthy);
  }
};

// A leader of release 0.3.0 drops this part of the record.
struct evidence {
  bool is_kept = false;  // It is false after such a leader's write.
  // These describe the current stage.
  std::uint32_t unassigned_ends = 0;  // A slot that has got no new holder had used so many tries.
  std::vector<slot> slots{};
  bool is_retry = false;     // The stage bakes twice as long, and only holders of slots must survive it.
  bool is_unproven = false;  // Processes have left that have no slots, so the stage must be repeated.
  std::vector<std::string> excused{};  // Processes with these names have ended in retries, without slots.
  std::vector<fleet::process_id> suspects{};  // These readers are in no group, and are silent or lost.
  // These describe the whole rollout.
  std::uint32_t unreplaced = 0;                    // This many ends have left their slots empty.
  std::vector<fleet::catalog_hash> tested_jobs{};  // One job of each has survived the values.
  std::vector<program_health> health_before{};
  std::string untested_job{}, started_with_values{};  // Each names one such process.
  std::vector<fleet::catalog_hash> tried{};           // A process of each has passed the trial.
  std::uint32_t continued_at = 0;                     // An operator has ended the pause with this index.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(is_kept, unassigned_ends, slots, is_retry, is_unproven, unreplaced, tested_jobs, health_before,
            untested_job, started_with_values, tried, continued_at, excused, suspects);
  }
};

// Running rollouts and outcomes have this record.
struct rollout_record {
  std::uint64_t token = 0;
  status shown{};
  std::uint64_t cluster = 0, timeline = 0;
  std::uint64_t term = 0;  // The leader of this term has last written the record.
  std::uint32_t repeats = 0;
  cohort current{};
  evidence gathered{};

  [[nodiscard]] std::uint64_t bake_ms() const noexcept {
    return shown.planned.bake_ms * (gathered.is_retry                              ? 2
                                    : is_at_pause(shown) && gathered.slots.empty() ? 0
                                                                                   : 1);
  }
  // In these stages, a strict canary that is restarted gets the values before its constructor returns.
  [[nodiscard]] bool tests_starts() const noexcept { return shown.stage_index == 1 || is_at_pause(shown); }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(token, shown, cluster, timeline, term, repeats, current);
    appended(archive, gathered);
  }
};

struct stored_change {
  std::string_view key{};
  std::optional<std::string_view> value{};
  std::uint64_t base_revision = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, value, base_revision);
  }
};

// A payload changes only when one of its keys becomes declared. Only a rollout that can be promoted has the
// last two fields.
struct payload_record {
  std::vector<stored_change> candidates{};
  std::vector<stored_change> undeclared{};
  std::string_view expectations{};  // These are items of a transaction.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(candidates, undeclared, expectations);
  }
};

// Lifetime: the payload points into the view from which it was loaded.
struct running_rollout {
  rollout_record stored{};
  payload_record payload{};
  std::uint64_t revision = 0;        // The rollout's record has this revision.
  std::uint64_t stage_revision = 0;  // Its `candidate` keys have this one.
  bool damaged = false;              // Only the id and `revision` are valid.
};

[[nodiscard]] CONFMAN_DECL std::optional<running_rollout> load_running(const map_view& view,
                                                                       std::uint64_t id);
[[nodiscard]] CONFMAN_DECL std::vector<running_rollout> load_all_running(const map_view& view);

// Returns a key that has left its base revision or fails an expectation, if there is one.
[[nodiscard]] CONFMAN_DECL std::optional<std::string_view> changed_key(const map_view& view,
                                                                       const payload_record& payload);

// These functions add items to a transaction.
CONFMAN_DECL void add_expectations(transaction& t, const payload_record& payload);
CONFMAN_DECL void add_candidates(transaction& t, const rollout_record& stored, const payload_record& payload);
// Stores the outcome of a rollout that has ended, and forgets the oldest ones.
CONFMAN_DECL void add_outcome(transaction& t, const map_view& view, rollout_record ended);

// Returns the transaction that ends a rollout in `state`. For `promoted`, it also changes the keys.
[[nodiscard]] CONFMAN_DECL transaction end_transaction(const map_view& view, const running_rollout& one,
                                                       phase state, std::string reason,
                                                       std::int64_t wall_time);

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/records.ipp"
#endif
