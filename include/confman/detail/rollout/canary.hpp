// A canary decides which candidates its process checks or uses, and what the process reports about them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/rollout/rollout_status.hpp"

namespace confman::detail::rollout {

// A process drops its candidates at this age(). The margin to the promised 30 s allows for late updates.
inline constexpr fleet::duration candidate_lease = std::chrono::seconds(28);
// A member that the last stage does not name may count as lost, although it gets log entries again. It waits
// this long for its rows to reach the leader, which would otherwise not notice if the candidate ended it.
inline constexpr fleet::duration unnamed_member_delay = std::chrono::seconds(3);

enum class key_use : std::uint8_t {
  undeclared,  // No setting of the process reads the key.
  shadowed,    // The setting takes its value from the environment or from a setting_override.
  followed,
};

struct process_facts {
  fleet::process_id id = 0;
  std::vector<fleet::label> labels{};
  bool member = false;  // The process is a member, and not a reader.
  bool leads = false;
  // This is the row's first_revision. It must be 0 until the process has had a fresh state, so that neither a
  // saved state nor a replayed log activates a candidate.
  std::uint64_t first_revision = 0;
  fleet::duration age{};    // The view is at most this old.
  std::string unhealthy{};  // This is the row's reason, or empty.
  // The last call of `health` that has returned began at this time. Without that function, pass `now`.
  fleet::instant health_at{};
  std::function<key_use(std::string_view key)> use_of{};  // It is given a whole key.
};

// A process takes all changes of a candidate, or none.
struct candidate {
  std::uint64_t rollout = 0;
  std::uint64_t stage_revision = 0;
  bool trial = false;  // The process checks the values, and does not use them.
  // They are sorted by key. Undeclared keys are included, for settings that are declared in mid-stage. Only a
  // trial has shadowed keys.
  std::vector<key_change> changes{};
};

// Call update() after each change of a setting's key or of a `candidate` key, after each health call or
// change of leadership, and at least once a second while active() or waits(). Put reports() into the row
// after every call of a non-const function. Threads: it is not thread-safe.
class canary {
 public:
  // Returns all candidates that the process must check or use now, in order of their rollouts. The process
  // gives up any other one. It must read its keys from the same view, so that a promotion causes no flap.
  // The values of a rollout never change, and those in use have no key in common. A trial is listed until it
  // is answered. Answer each candidate whose pair of rollout and stage_revision is new with confirm() or
  // refuse().
  [[nodiscard]] CONFMAN_DECL std::vector<candidate> update(const map_view& view, const process_facts& facts,
                                                           fleet::instant now);

  // Records that the values have passed the trial, or that they are in use and all callbacks have returned.
  // It ignores an answer to a stage that has ended.
  CONFMAN_DECL void confirm(std::uint64_t rollout, std::uint64_t stage_revision, fleet::instant now);
  // Records that a value is invalid, or that a callback has thrown or hangs. It may follow confirm(). The
  // process never gets this rollout's candidate again. `reason` must not contain a secret.
  CONFMAN_DECL void refuse(std::uint64_t rollout, std::string_view reason);
  // Records that the process has stopped using the values. It gets them again in the next stage.
  CONFMAN_DECL void drop(std::uint64_t rollout) noexcept;

  [[nodiscard]] CONFMAN_DECL std::vector<fleet::candidate_report> reports() const;
  // Returns whether the last update() found the process in a cohort.
  [[nodiscard]] bool active() const noexcept { return !taken_.empty(); }
  // Returns whether the last update() held a candidate back for unnamed_member_delay.
  [[nodiscard]] bool waits() const noexcept { return !delayed_until_.empty(); }
  // Returns whether the last update() found a rollout that tests starts, and that the process is not part of.
  [[nodiscard]] bool may_be_named() const noexcept { return may_be_named_; }
  // Returns whether the callbacks that apply the candidate still have time. They get one bake.
  [[nodiscard]] CONFMAN_DECL bool may_be_slow(std::uint64_t rollout, fleet::instant now) const noexcept;

 private:
  struct offer;
  struct taken {
    fleet::candidate_report report{};
    bool trial = false;
    bool exposed = false;         // The process has been given the values to use, in this stage or before.
    fleet::instant since{};       // The bake began at this time.
    fleet::instant applied_by{};  // The callbacks must have returned by this time.
  };

  CONFMAN_DECL std::map<std::uint64_t, offer> offers_in(const map_view& view, const process_facts& facts);
  CONFMAN_DECL static void begin_stage(taken& mine, const offer& offered, const process_facts& facts,
                                       fleet::instant now);
  CONFMAN_DECL static void observe(taken& mine, const offer& offered, const process_facts& facts);

  // The keys of both maps are ids of rollouts.
  std::map<std::uint64_t, taken> taken_;
  std::map<std::uint64_t, fleet::instant> delayed_until_;
  bool may_be_named_ = false;
};

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/canary.ipp"
#endif
