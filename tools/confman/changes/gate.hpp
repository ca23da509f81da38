// Every command that changes keys passes its change through a gate: check() before the write, and report()
// after it, or roll_out() in place of both the write and the report.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "changes/rollout_views.hpp"
#include "cluster/cluster.hpp"
#include "keys/plan.hpp"

namespace confman::cli {

class gate {
 public:
  // Throws command_error if the flags contradict each other. Both must outlive the gate.
  gate(cluster& to, const invocation& asked);

  // Each validates the changes and prints the warnings. It runs a trial if only a process can check a value,
  // and throws at a refusal. It also throws if the cluster cannot obey --wait or --stages.
  void check(const transaction& t);
  void check(const plan& changes);

  // A plan omits the keys that have their wanted state already, so it would not stop a rollout from changing
  // them. Call this before reading the keys; check() then refuses such a plan. covers(key) returns whether
  // the command decides that key's state.
  void guard_against_rollouts(const std::function<bool(const std::string&)>& covers);

  // Throws if the plan replaces all settings of a directory by `keys`, which no program declares.
  void refuse_misplaced_file(const plan& changes, const std::vector<std::string>& keys);

  [[nodiscard]] bool rolls_out() const noexcept { return planned_.has_value(); }
  [[nodiscard]] bool pauses() const {
    return planned_ && std::ranges::any_of(planned_->stages, &rollout::stage::is_pause);
  }
  // Starts the rollout of --stages, watches it unless --detach is given, and prints its result. Calls
  // promoted() once the keys have changed. Throws if the rollout has ended otherwise.
  void roll_out(const transaction& t, const std::function<void()>& promoted = {});

  // Prints `text`, or for --json the members that add_json() adds. With --wait it also prints who uses the
  // values of `revision`, and throws at a refusal or at the time limit. `branch` is the one that was applied.
  void report(std::uint64_t revision, const std::string& text,
              const std::function<void(json_line&)>& add_json, std::size_t branch = 0);
  // A command calls this in place of report() if `stored` has the wanted values already. It may be the
  // repetition of a command whose --wait has failed, so --wait still asks who uses them.
  void report_unchanged(const std::vector<std::string>& stored);

 private:
  // Returns whether there are catalogs to check against.
  [[nodiscard]] bool has_catalogs();
  void check_parts(const std::vector<transaction>& parts);
  [[noreturn]] void refuse(const std::vector<transaction>& parts, std::size_t refusals);
  void refuse_rivals(const plan& changes) const;
  [[nodiscard]] bool is_read_by_a_program(const plan& changes);
  void refuse_hidden_fields(const control::fleet_summary& fleet, const std::string& written);
  void mention_rollouts(const std::vector<transaction>& parts);
  // `changed` has the settings that any branch of `t` would change.
  void note_awaited(const transaction& t, const std::vector<std::string>& changed);
  void try_values(const transaction& t, const std::vector<std::string>& settings);
  [[nodiscard]] result<control::fleet_summary> wait_for_processes(std::uint64_t revision, std::size_t branch);
  // `written` begins the message of a failure.
  void judge_uptake(const result<control::fleet_summary>& fleet, std::uint64_t revision,
                    const std::string& written);

  cluster& to_;
  const invocation& asked_;
  std::optional<rollout::plan> planned_;
  const std::chrono::milliseconds wait_limit_;
  std::vector<std::set<std::string>> awaited_;  // --wait asks about these keys of each branch.
  std::vector<std::pair<std::string, rollout::status>> rivals_;  // Each rollout changes that covered key.
};

// The member validates each write again, possibly with a newer catalog. This reports its refusal as check()
// does.
void throw_if_refused(const failure& why);

}  // namespace confman::cli
