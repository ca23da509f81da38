// The oracle knows what each process has really done with each value, and judges every committed entry.
// It reads the controller's records only to learn what was decided, and never reads a table to judge a stage.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/rollout/records.hpp"
#include "scale/readers_world.hpp"

namespace readers_sim {

// --- programs and values

// Each build has a catalog of its own. All declare /a/x; billing also declares /a/y, and search /c/z.
enum class build : std::uint8_t { billing_1, billing_2, search };
inline constexpr std::size_t slots = 2;
inline const char* key_of(build of, std::size_t slot) {
  return slot == 0 ? "/a/x" : of == build::search ? "/c/z" : "/a/y";
}

// A value is 100 times the serial number of its change, plus its effect. The default is 0.
enum class effect : std::uint8_t {
  none,
  kills,
  sickens,
  hangs,
  throws,
  cuts,
  crashes_check,
  refused,
  refused_by_billing_2,
  raises,   // An exception destroys the node.
  exits,    // The process calls exit().
  returns,  // main() returns.
};
// The process of such an end cannot be told from one that a deployment stops.
inline bool ends_in_order(effect what) {
  return what == effect::exits || what == effect::returns;
}
inline constexpr int overriding_value = 99;
inline effect effect_in(int value) {
  return value < 100 ? effect::none : static_cast<effect>(value % 100);
}
inline bool refuses(build of, effect what) {
  return what == effect::refused || (what == effect::refused_by_billing_2 && of == build::billing_2);
}

// --- the truth

// A process has used a candidate without interruption.
struct episode {
  int serial = 0;
  micros from = 0;
  std::optional<micros> until{};
  bool healthy_before = true;
  bool struck = false;     // The value's effect has begun.
  bool harmed = false;     // The process has suffered from it in a way that a rollout must not ignore.
  bool unhealthy = false;  // Its health function has said so, and had not before the episode.
};

// This is one start of a process that names its program.
struct process_life {
  const process* of = nullptr;
  fleet::process_id id = 0;
  build runs = build::billing_1;
  bool is_member = false;
  bool overrides = false;  // A setting_override hides the key of slot 1.
  std::vector<fleet::label> labels{};
  micros started = 0;
  std::optional<micros> fresh_since{}, ended{};
  bool left = false;
  std::uint64_t revision = 0;  // Its settings and its reporter have seen this revision.
  std::array<int, slots> values{};
  std::vector<episode> episodes{};
  std::vector<fleet::process_row> rows{};  // The row with sequence n is element n - 1.
};

// Each beginning of a stage is an attempt.
struct stage_attempt {
  std::uint64_t revision = 0;
  micros began = 0;
  std::uint32_t index = 0;
  rollout::cohort chosen{};
};

// An operator has asked for this rollout or trial, or has made this plain write.
struct intended_change {
  [[nodiscard]] int value() const { return serial * 100 + static_cast<int>(does); }
  [[nodiscard]] bool affects(const process_life& life) const {
    return outcome != rollout::phase::promoted && only.value_or(life.runs) == life.runs &&
           (only_on == nullptr || only_on == life.of);
  }
  [[nodiscard]] bool is_running() const { return id != 0 && ended_revision == 0; }
  [[nodiscard]] bool pauses_at(std::uint32_t index) const {
    return index != 0 && index <= planned.stages.size() && planned.stages[index - 1].is_pause();
  }

  int serial = 0;  // It is also the token of the request.
  effect does = effect::none;
  micros delay = 0;                  // The effect begins after this much use, which is less than the bake.
  std::optional<build> only{};       // The harm spares the other builds.
  const process* only_on = nullptr;  // It spares the other machines.
  std::map<std::string, std::optional<std::string>> keys{};
  rollout::plan planned{};
  std::set<std::uint32_t> continued{};  // The operator has asked to end the pauses with these indexes.

  // The oracle fills these in.
  std::uint64_t id = 0;
  std::map<std::string, std::uint64_t> bases{};
  std::vector<stage_attempt> attempts{};
  std::uint64_t record_revision = 0, term = 0;  // The controller of this term has last written the record.
  std::optional<micros> holding_since{};
  std::uint64_t ended_revision = 0;
  micros ended = 0;
  rollout::phase outcome = rollout::phase::running;
  std::set<const process*> victims{};
  std::map<std::pair<const process*, std::uint32_t>, unsigned> deaths{};  // They are by machine and stage.
};

// A controller has proposed an entry.
struct proposer {
  const process* leader = nullptr;
  std::uint64_t term = 0;
  micros elected = 0;
};

// All functions throw `broken`. tests/scale/README.md lists the invariants.
class rollout_oracle {
 public:
  explicit rollout_oracle(world& w);

  intended_change& add_change();
  [[nodiscard]] intended_change& change_of(int serial) {
    return changes.at(static_cast<std::size_t>(serial) - 1);
  }
  // Returns whether the process can have the value only as a candidate.
  [[nodiscard]] bool is_candidate(int value, const process_life& life);

  // Call this after each entry. `items` is empty unless the entry is a transaction that has succeeded.
  void on_entry(std::string_view items, const std::optional<proposer>& by);
  // Call this when the settings and the reporter have seen life.revision.
  void check_values(const process_life& life, bool fresh);
  void on_death(const process_life& life, intended_change& by);
  void check_leases() const;
  void check_table(const std::string& member, const fleet::table& rows) const;
  // Returns how a table differs from the truth, or "".
  [[nodiscard]] std::string difference_of(const fleet::table& rows) const;
  void check_public_view(const std::string& who, const map_view& view) const;

  // Returns the value of a key, or its last known good value, or nothing if the records do not prove one.
  [[nodiscard]] std::optional<int> expected(build of, const std::string& key, std::uint64_t revision) const;
  [[nodiscard]] bool is_declared(const std::string& key) const { return declared_.contains(key); }

  std::deque<intended_change> changes;
  std::map<fleet::process_id, process_life> lives;
  bool gentle = false;  // Nothing fails, so each process that has run for a while is known to the leader.
  bool calm = false;    // Only values do harm, and deployments restart processes.
  bool strict = false;  // All programs set process_options::strict.

 private:
  void apply_to_twin(std::string_view items);
  void on_start(intended_change& one, std::uint64_t id);
  void on_record(intended_change& one, const rollout::running_rollout& now,
                 const std::optional<proposer>& by);
  void on_end(intended_change& one, const std::optional<proposer>& by);
  void check_promotion(const intended_change& one) const;
  void check_fence(intended_change& one, const proposer& by, bool passes);
  void check_trial(const intended_change& one) const;
  void check_bake(const intended_change& one, const proposer& by) const;
  void check_cohort(const intended_change& one, const proposer& by) const;
  void check_coverage(const intended_change& one, bool whole_fleet) const;
  void check_candidate(const process_life& life, const intended_change& one) const;
  [[nodiscard]] std::uint64_t revision_of(const std::string& key, std::uint64_t at) const;

  world& w_;
  map_state twin_;                                 // It gets only the plain items of each entry.
  std::map<std::string, std::uint64_t> declared_;  // Each key has been declared since this revision.
  std::uint64_t promoted_at_ = 0;
  std::set<std::pair<fleet::process_id, std::string>> tried_by_hand_;
};

}  // namespace readers_sim
