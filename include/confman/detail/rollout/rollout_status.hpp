// A plan says how a rollout proceeds, and a status says how far it has come.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/wire/archive.hpp"

namespace confman::detail::rollout {

// Shares of the fleet are in hundredths of a percent.
inline constexpr std::uint32_t whole_fleet = 10'000;

enum class stage_kind : std::uint8_t { trial, count, label, share };

struct stage {
  stage_kind kind = stage_kind::share;
  std::uint32_t amount = whole_fleet;  // This is a number of processes, or a share.
  std::string label{}, value{};

  // A pause is a label without a name, which programs of release 0.3.0 can list but never start.
  [[nodiscard]] static stage pause() { return {stage_kind::label, 0, {}, "pause"}; }
  [[nodiscard]] bool is_pause() const noexcept {
    return kind == stage_kind::label && label.empty() && value == "pause";
  }

  friend bool operator==(const stage&, const stage&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(kind, amount, label, value);
  }
};

struct plan {
  // A started rollout has a trial first, and the whole fleet last. With `trial_only` it has only the trial.
  std::vector<stage> stages{};
  std::uint64_t bake_ms = 300'000;
  std::uint32_t tolerance = 100;  // This many in 10,000 of a catalog's processes in the cohort may fail.
  bool trial_only = false;        // The rollout checks the values, and never writes them.
  bool forced = false;            // The rollout skips validation, and starts even without a safe canary.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(stages, bake_ms, tolerance, trial_only, forced);
  }
};

struct key_change {
  std::string key;
  std::optional<std::string> value{};  // It is empty if the rollout erases the key.
  std::uint64_t base_revision = 0;     // The key had this revision at the start; 0 means that it was absent.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, value, base_revision);
  }
};

enum class phase : std::uint8_t {
  running,
  holding,      // Too many processes of the cohort are unknown or have not answered.
  promoted,     // The keys have the new values.
  accepted,     // The trial of a `trial_only` plan has passed.
  refused,      // A process has refused a value in the trial.
  unanswered,   // The trial has not been answered in time.
  rolled_back,  // The controller has ended a stage.
  aborted,      // An operator, a later write or a restore has ended the rollout.
};
[[nodiscard]] constexpr bool has_ended(phase p) noexcept {
  return p > phase::holding;
}

// These figures count the processes of the current stage's cohort.
struct cohort_counts {
  std::uint32_t size = 0, in_use = 0, pending = 0, unhealthy = 0, lost = 0, unknown = 0, left = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(size, in_use, pending, unhealthy, lost, unknown, left);
  }
};

struct status {
  std::uint64_t id = 0;
  std::string actor{}, comment{};
  plan planned{};
  std::vector<key_change> changes{};  // The values are truncated, and those of secrets are hidden.
  phase state = phase::running;
  std::uint32_t stage_index = 0;  // It is a position in planned.stages, so 0 is the trial.
  std::string reason{};           // It says why the rollout holds, or has not ended in the usual way.
  std::uint64_t revision = 0;     // The rollout last changed, or was promoted, at this revision.
  // These are in microseconds since 1970. The current stage began, or the rollout ended, at `changed_at`.
  std::int64_t started_at = 0, changed_at = 0;
  cohort_counts cohort{};
  std::uint32_t more_changes = 0;  // This many changes are not listed.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, actor, comment, planned, changes, state, stage_index, reason, revision, started_at,
            changed_at, cohort, more_changes);
  }
};

}  // namespace confman::detail::rollout

namespace confman::detail {
template <>
inline constexpr std::uint64_t last_enumerator<rollout::stage_kind> = 3;
template <>
inline constexpr std::uint64_t last_enumerator<rollout::phase> = 7;
}  // namespace confman::detail
