#include "changes/gate.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <map>
#include <thread>

#include "changes/catalogs.hpp"
#include "changes/fleet_views.hpp"
#include "changes/rollouts.hpp"
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "hosts/space_hints.hpp"
#include "keys/writer.hpp"
#include "system/terminal.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view force_remedy = "--force skips validation";
constexpr std::size_t large_bytes = std::size_t{64} << 10;
constexpr std::size_t most_unchanged = 4096;  // --wait asks about this many keys that keep their values.

std::chrono::milliseconds wait_limit_of(const invocation& asked) {
  return asked.time(asked.text("wait").empty() ? "timeout" : "wait").value_or(10s);
}

using control::branch_values;

// keys_below(directory) returns the keys that an erase of that directory would erase.
template <class KeysBelow>
std::vector<branch_values> branches_of(const transaction& t, const KeysBelow& keys_below) {
  return control::branches_of(t.encoded(), [&](const std::string& directory) {
    std::vector<std::string> keys;
    for (item& one : keys_below(directory)) keys.push_back(std::move(one.key));
    return keys;
  });
}

// Only the value of a setting affects a verdict, so the first request has a short stand-in for each large
// value. The values are sent only if that verdict has findings, or a program may read one of them.
control::verdict verdict_on(cluster& in, const invocation& asked, const transaction& t) {
  const control::skipped_checks skipped = skipped_checks_of(asked);
  std::string items = t.encoded(), shortened;
  std::vector<std::string_view> large;
  detail::transaction_reader reader(items);
  for (detail::transaction_item one; reader.next(one);) {
    if (one.kind == detail::item_kind::put && one.value.size() > large_bytes) {
      large.push_back(one.key);
      one.value = "(confman has left out a large value)";  // A member skips a value that it stores already.
    }
    detail::append_item(shortened, one);
  }
  if (!large.empty()) {
    control::verdict found = value_of(in.ask(control::check_change{std::move(shortened), skipped}));
    const auto is_declared = [&](std::string_view key) {
      return std::ranges::any_of(found.declared, [&](const std::string& s) { return belongs_to(key, s); });
    };
    const bool is_unused = asked.has("force") && !asked.has("wait");
    // A member reports nothing about a value that stays the same, but the stand-in looks like a change.
    const bool has_findings = !found.refusals.empty() || !found.warnings.empty();
    if (is_unused || (!has_findings && std::ranges::none_of(large, is_declared))) return found;
  }
  return value_of(in.ask(control::check_change{std::move(items), skipped}));
}

// Returns what the member says about processes whose catalogs it lacks or ignores.
std::vector<std::string> unguarded_processes(cluster& in, std::chrono::milliseconds wait) {
  const auto ask = [&in] { return in.ask(control::summarize_fleet{.keys = {"/"}}); };
  result<control::fleet_summary> fleet = wait.count() == 0 ? ask() : when_complete(wait, ask);
  if (!fleet) return {};
  std::ranges::move(fleet->remarks, std::back_inserter(fleet->problems));
  return std::move(fleet->problems);
}

// The members' messages may or may not end with a period.
std::string without_period(std::string text) {
  if (text.ends_with('.')) text.pop_back();
  return text;
}

[[noreturn]] void refuse_value(const std::string& reason) {
  tell("confman: refused: " + without_period(reason));
  throw command_error(exit_code::no, fmt::format("nothing was changed. {}", force_remedy));
}

// The plan has been checked, so bad_option is about the state of the cluster.
exit_code start_exit_code(const failure& why) {
  return why.code == errc::bad_option ? exit_code::no : exit_code_of(why.code);
}

// A catalog may outlast the deployment that has replaced its version, and then still refuses values.
void mention_replaced_versions(cluster& in, const std::vector<control::finding>& refusals) {
  const control::catalog_list list = value_of(in.ask(control::list_catalogs{}));
  if (!list.complete) return;  // That version may well be running.
  const std::vector<control::catalog_summary>& all = list.catalogs;
  for (const control::catalog_summary& old : all) {
    // Builds without a version differ only in their hashes.
    const std::string version = old.version.empty() ? catalog::digits_of(old.hash) : old.version;
    const auto runs = [&](const control::catalog_summary& other, bool same_version) {
      const bool is_same = old.version.empty() ? other.hash == old.hash : other.version == old.version;
      return other.program == old.program && is_same == same_version && other.processes != 0;
    };
    const std::string title = old.version.empty() ? old.program : old.program + ' ' + old.version;
    if (std::ranges::any_of(all, [&](const auto& other) { return runs(other, true); }) ||
        std::ranges::none_of(all, [&](const auto& other) { return runs(other, false); }) ||
        std::ranges::none_of(refusals,
                             [&](const auto& f) { return f.message.find(title + ' ') != std::string::npos; }))
      continue;
    tell(fmt::format("confman: no process runs {} {}. If none will, run `confman settings forget {} {}`",
                     printable(old.program), printable(version), shell_word(old.program),
                     shell_word(version)));
  }
}

// The command leaves `key` as it is, so it does not abort the rollout, which would then undo its intent.
void refuse_rival(const std::string& key, std::uint64_t rollout, bool only_warn) {
  const std::string text = fmt::format(
      "{0} is as this command wants it, but rollout {1} is changing it. To stop that, run `confman rollout "
      "abort {1}`",
      word(key), rollout);
  if (!only_warn)
    throw command_error(exit_code::no, text + ". Nothing was changed; --force leaves the rollout running");
  tell("confman: warning: " + text);
}

}  // namespace

void throw_if_refused(const failure& why) {
  if (why.code == errc::bad_value) refuse_value(why.what);
}

gate::gate(cluster& to, const invocation& asked)
    : to_(to), asked_(asked), planned_(rollout_plan_of(asked)), wait_limit_(wait_limit_of(asked)) {}

bool gate::has_catalogs() {
  const std::string_view flag = planned_ ? "--stages" : asked_.has("wait") ? "--wait" : "";
  const auto has_any = [this] { return !catalog_summaries(to_).empty(); };
  if (flag.empty()) {
    if (has_any()) return true;
    for (const std::string& text :
         to_.is_upgraded() ? unguarded_processes(to_, {}) : std::vector<std::string>())
      tell("confman: warning: " + printable(text));
    return false;
  }
  require_upgrade(to_, flag);
  if (to_.holds_now(has_any)) return true;
  throw command_error(
      exit_code::not_done,
      fmt::format(
          "{0} needs processes that report their settings, but no program has published a catalog, so "
          "nothing was changed: set `process.program` in the options of your program, or leave out {0}",
          flag));
}

void gate::check(const transaction& t) {
  // These questions do not depend on each other's answers, so they share their round trips.
  if (!planned_ && !asked_.has("dry-run") && !t.problem() && t.encoded().size() <= large_bytes)
    to_.ask_before_write({control::list_catalogs{},
                          control::check_change{t.encoded(), skipped_checks_of(asked_)},
                          control::list_rollouts{}});
  if (to_.on_partitions()) {
    if (!asked_.has("dry-run") || t.problem()) return;  // The host checks the commit itself.
    std::vector<std::string> keys;
    for (const branch_values& values : branches_of(t, [](const std::string&) { return std::vector<item>(); }))
      for (const auto& [key, value] : values)
        if (value) keys.push_back(key);
    return refuse_settings(to_, asked_, keys);
  }
  if (has_catalogs()) check_parts({t});
}

void gate::check(const plan& changes) {
  if (to_.on_partitions()) {
    std::vector<std::string> keys;
    for (const key_change& c : changes)
      if (c.after) keys.push_back(c.key);
    return refuse_settings(to_, asked_, keys);
  }
  if (!has_catalogs()) return;
  refuse_rivals(changes);
  if (planned_ && asked_.is("import") && !changes.empty() && !is_read_by_a_program(changes)) {
    tell("confman: no deployed program reads these keys, so they are written without a rollout");
    planned_.reset();
  }
  std::vector<transaction> parts;
  // Expectations do not affect the verdict, and would need the permission to read.
  for (const std::span<const key_change> part : parts_of(changes, max_transaction_bytes)) {
    transaction& t = parts.emplace_back();
    for (const key_change& c : part) c.after ? t.put(c.key, *c.after) : t.erase(c.key);
  }
  if (planned_ && parts.size() > 1)
    wrong_usage(fmt::format("{} are too large for one rollout: split the change, or leave out --stages",
                            counted(changes.size(), "change")));
  check_parts(parts);
}

// A program whose processes are all down counts, because it will read the keys. So does an unguarded one.
bool gate::is_read_by_a_program(const plan& changes) {
  std::set<catalog::catalog_hash> undeployed;
  for (const control::catalog_summary& one : catalog_summaries(to_))
    if (one.pinned && one.processes == 0) undeployed.insert(one.hash);
  return std::ranges::any_of(read_catalogs(to_),
                             [&](const catalog::entry& one) {
                               return !undeployed.contains(one.hash) &&
                                      std::ranges::any_of(changes, [&](const key_change& c) {
                                        return one.content->declares(c.key);
                                      });
                             }) ||
         !unguarded_processes(to_, fleet_wait_of(asked_)).empty();
}

void gate::refuse_misplaced_file(const plan& changes, const std::vector<std::string>& keys) {
  if (asked_.has("force") || keys.empty() || to_.on_partitions()) return;
  if (std::ranges::all_of(changes, [](const key_change& c) { return c.after.has_value(); })) return;
  const catalog::catalog_set all(read_catalogs(to_));
  const auto is_declared = [&](const std::string& key) { return !all.settings_over(key).empty(); };
  const auto erased =
      std::ranges::find_if(changes, [&](const auto& c) { return !c.after && is_declared(c.key); });
  if (erased == changes.end() || std::ranges::any_of(keys, is_declared)) return;
  // The last setting may simply have been removed from the file.
  if (std::ranges::count_if(changes, [](const key_change& c) { return c.after && !c.before; }) !=
      std::ssize(keys))
    return;
  throw command_error(
      exit_code::no,
      fmt::format("--prune would erase every setting, such as {}, and no program declares any key "
                  "of the file, such as {}. Nothing was changed: correct DIRECTORY, or add --force",
                  word(erased->key), word(keys.front())));
}

// The own key of a struct or map hides the keys of its fields.
void gate::refuse_hidden_fields(const control::fleet_summary& fleet, const std::string& written) {
  for (const control::key_usage& usage : fleet.keys) {
    const std::string below = usage.key + '/';
    for (const std::set<std::string>& keys : awaited_) {
      auto field = keys.lower_bound(below);
      if (field == keys.end() || !field->starts_with(below) || !to_.get(usage.key)) continue;
      for (; field != keys.end() && field->starts_with(below); ++field)
        if (std::ranges::count(fleet.keys, *field, &control::key_usage::key) == 0 && to_.get(*field))
          throw command_error(
              exit_code::no,
              fmt::format("{0} no process uses {1}, because the value of {2} hides it: erase {2}, or "
                          "change that value instead",
                          written, word(*field), word(usage.key)));
    }
  }
}

void gate::check_parts(const std::vector<transaction>& parts) {
  std::vector<control::finding> refusals;
  std::uint64_t unlisted = 0;
  std::vector<std::pair<const transaction*, std::vector<std::string>>> to_try;
  for (const transaction& t : parts) {
    // A value may be too large for a transaction. The member still validates it when it is written.
    if (planned_) require_success(t.problem());
    if (t.problem()) continue;
    control::verdict found = verdict_on(to_, asked_, t);
    for (const control::finding& f : found.warnings) tell("confman: warning: " + without_period(f.message));
    unlisted += found.unlisted;
    std::ranges::move(found.refusals, std::back_inserter(refusals));
    if (asked_.has("wait")) note_awaited(t, found.declared);
    if (found.needs_trial) to_try.emplace_back(&t, std::move(found.declared));
  }
  for (const control::finding& f : refusals) tell("confman: refused: " + without_period(f.message));
  if (unlisted != 0) tell("confman: and " + counted(unlisted, "more finding"));
  if (!refusals.empty()) {
    mention_replaced_versions(to_, refusals);
    refuse(parts, refusals.size());
  }
  // A rollout begins with a trial of its own.
  if (!asked_.has("force") && (!planned_ || asked_.has("dry-run")))
    for (const auto& [t, settings] : to_try) try_values(*t, settings);
  if (!planned_) return mention_rollouts(parts);
  if (!asked_.has("dry-run")) return;
  for (const transaction& t : parts) {
    const failure why = to_.ask(control::start_rollout{t.encoded(), *planned_, 0, true}).error();
    // A dry run does not test the expectations.
    if (why && why.code != errc::compare_failed)
      throw command_error(start_exit_code(why), "the rollout would not start: " + without_period(why.what));
  }
}

void gate::guard_against_rollouts(const std::function<bool(const std::string&)>& covers) {
  if (to_.on_partitions() || !to_.is_upgraded()) return;
  const result<control::rollout_list> list = to_.ask(control::list_rollouts{});
  if (!list) return;
  for (const rollout::status& one : list->rollouts) {
    if (rollout::has_ended(one.state) || one.planned.trial_only) continue;
    const auto covered = std::ranges::find_if(one.changes, covers, &rollout::key_change::key);
    if (covered != one.changes.end()) rivals_.emplace_back(covered->key, one);
  }
}

void gate::refuse_rivals(const plan& changes) const {
  const auto is_written = [&](const rollout::key_change& c) {
    return std::ranges::binary_search(changes, c.key, {}, &key_change::key);
  };
  for (const auto& [key, one] : rivals_)
    if (std::ranges::none_of(one.changes, is_written)) refuse_rival(key, one.id, asked_.has("force"));
}

// The writer may not know of the rollout, which somebody else may have started.
void gate::mention_rollouts(const std::vector<transaction>& parts) {
  const result<control::rollout_list> list = to_.ask(control::list_rollouts{});
  if (!list) return;
  for (const rollout::status& one : list->rollouts) {
    if (rollout::has_ended(one.state) || one.planned.trial_only) continue;
    const auto keys_below = [&](const std::string& directory) {
      std::vector<item> found;
      for (const rollout::key_change& c : one.changes)
        if (c.key.starts_with(directory)) found.push_back({c.key});
      return found;
    };
    std::set<std::string> shared;
    for (const transaction& t : parts) {
      if (t.problem()) continue;
      const std::vector<branch_values> branches = branches_of(t, keys_below);
      for (const branch_values& values : branches) {
        std::set<std::string> changed, absent;  // The erase of an absent key changes nothing.
        for (const rollout::key_change& c : one.changes)
          if (const auto found = values.find(c.key); found != values.end())
            (found->second || c.base_revision != 0 ? changed : absent).insert(c.key);
        // A transaction with several branches only gets a warning, because another branch may run.
        if (changed.empty() && !absent.empty())
          refuse_rival(*absent.begin(), one.id, asked_.has("force") || branches.size() > 1);
        shared.merge(changed);
      }
    }
    if (!shared.empty())
      tell(fmt::format("confman: warning: a change of {} aborts rollout {}{}", word(*shared.begin()), one.id,
                       one.actor.empty() ? "" : ", which " + printable(one.actor) + " started"));
  }
}

// A process reports only the changes of its own keys, so waiting for any other key would never end.
void gate::note_awaited(const transaction& t, const std::vector<std::string>& changed) {
  const auto settings_below = [&](const std::string& directory) {
    std::vector<item> found;
    for (const std::string& setting : changed)
      if (setting.starts_with(directory) || belongs_to(directory, setting)) found.push_back({setting});
    return found;
  };
  const std::vector<branch_values> branches = branches_of(t, settings_below);
  awaited_.resize(std::max(awaited_.size(), branches.size()));
  for (std::size_t i = 0; i < branches.size(); ++i) {
    for (const auto& one : branches[i]) {
      // A put of the same value is a new revision too, but a rollout leaves it out.
      const bool rewritten = one.second && !planned_ && awaited_[i].size() < most_unchanged;
      if (rewritten || std::ranges::any_of(changed, [&](const auto& s) { return belongs_to(one.first, s); }))
        awaited_[i].insert(one.first);
    }
  }
}

void gate::refuse(const std::vector<transaction>& parts, std::size_t refusals) {
  std::size_t others = refusals;  // These refusals are not about staging.
  if (skipped_checks_of(asked_) == control::skipped_checks::none) {
    others = 0;
    for (const transaction& t : parts)
      if (!t.problem())
        others += value_of(to_.ask(control::check_change{t.encoded(), control::skipped_checks::staging}))
                      .refusals.size();
  }
  std::string text = "nothing was changed";
  if (others < refusals)
    text += ". For a staged setting, add --stages to roll the change out, or --now to change it at once";
  if (others != 0) text += fmt::format(". {}", force_remedy);
  throw command_error(exit_code::no, text);
}

void gate::try_values(const transaction& t, const std::vector<std::string>& settings) {
  to_.forget_early_answers();  // A trial may take seconds.
  const auto keys_below = [&](const std::string& directory) { return to_.list({directory}).items; };
  for (const branch_values& values : branches_of(t, keys_below)) {
    for (transaction& trial : control::trials_of(values, settings)) {
      const rollout::status ended = run_trial(to_, asked_, trial.note(actor_of(asked_), ""));
      const std::string reason = without_period(ended.reason);
      if (ended.state == rollout::phase::accepted) {
        if (!reason.empty()) tell("confman: warning: " + reason);
        continue;
      }
      if (ended.state == rollout::phase::unanswered || ended.state == rollout::phase::aborted)
        throw command_error(exit_code::not_done,
                            fmt::format("only a running process can check this change, and the trial has no "
                                        "result: {}. Nothing was changed; retry, or add --force to skip it",
                                        reason));
      refuse_value(reason);
    }
  }
}

void gate::roll_out(const transaction& t, const std::function<void()>& promoted) {
  // Any one key keeps the answer small.
  const auto count = [this] { return to_.ask(control::summarize_fleet{.keys = {"/"}}); };
  const std::uint32_t silent = value_of(when_complete(fleet_wait_of(asked_), count)).unreported;
  result<rollout::status> started = start_rollout(to_, t, planned_.value_or(rollout::plan()));
  if (const failure& why = started.error()) {
    throw_if_refused(why);
    const bool unknown = exit_code_of(why.code) == exit_code::unknown;
    throw command_error(start_exit_code(why),
                        unknown ? why.what + ". `confman rollout` shows whether the rollout has started"
                                : "the rollout was not started: " + without_period(why.what));
  }
  rollout::status one = *std::move(started);
  const auto add_json = [&](json_line& json) { add_rollout(json, one); };
  if (!rollout::has_ended(one.state)) {
    if (silent != 0)
      tell(fmt::format(
          "confman: {} part in the rollout, and will get the change untested at its end: members and readers "
          "must run confman 0.3 or later, and name their program",
          counted(silent, "process cannot take", "processes cannot take")));
    const std::string commands = rollout_commands(asked_, one);
    if (asked_.has("detach"))
      return report(0, fmt::format("rollout {} started\n", one.id), add_json), tell(commands);
    tell(fmt::format("rollout {} started, and continues if this command ends. {}", one.id, commands));
    one = watch_rollout(to_, asked_, std::move(one));
  }
  if (const exit_code code = rollout_exit_code(one); code != exit_code::done) {
    if (asked_.has("json")) print(rollout_view(one, true));
    throw command_error(code, rollout_outcome(one));
  }
  if (promoted && !rollout::is_paused(one)) promoted();
  report(rollout::is_paused(one) ? 0 : one.revision, rollout_outcome(one) + '\n', add_json);
}

result<control::fleet_summary> gate::wait_for_processes(std::uint64_t revision, std::size_t branch) {
  if (branch >= awaited_.size() || awaited_[branch].empty()) return control::fleet_summary();
  const std::set<std::string>& keys = awaited_[branch];
  const auto began = std::chrono::steady_clock::now();
  control::summarize_fleet request{.keys = {keys.begin(), keys.end()}, .revision = revision};
  std::optional<control::fleet_summary> known;
  for (auto pause = 10ms;; pause = std::min(2 * pause, 100ms)) {
    const auto waited =
        std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
    request.absent_ms = static_cast<std::uint64_t>(waited.count());
    result<control::fleet_summary> now = summarize(to_, request);
    if (now && uptake_of(*now) != uptake::pending) return now;
    if (!now && exit_code_of(now.error().code) != exit_code::not_done) return now;
    if (now) known = *now;
    if (std::chrono::steady_clock::now() - began >= wait_limit_) {
      if (known) return *std::move(known);
      return now.error();
    }
    std::this_thread::sleep_for(pause);
  }
}

void gate::report(std::uint64_t revision, const std::string& text,
                  const std::function<void(json_line&)>& add_json, std::size_t branch) {
  const bool json = asked_.has("json");
  json_line line;
  json ? add_json(line) : print(text);
  if (!asked_.has("wait")) return json ? print(line.finish()) : void();
  const result<control::fleet_summary> fleet = wait_for_processes(revision, branch);
  if (json && fleet) add_usage(line.object("fleet"), *fleet);
  if (json) print(line.finish());
  judge_uptake(fleet, revision, fmt::format("the change was written at revision {}, but", revision));
}

void gate::report_unchanged(const std::vector<std::string>& stored) {
  if (!asked_.has("wait") || asked_.has("dry-run")) return;
  awaited_.assign(1, {});
  for (const std::string& key : stored)
    if (awaited_[0].size() < most_unchanged) awaited_[0].insert(key);
  judge_uptake(wait_for_processes(0, 0), std::numeric_limits<std::uint64_t>::max(),
               "the change was written earlier, but");
}

void gate::judge_uptake(const result<control::fleet_summary>& fleet, std::uint64_t revision,
                        const std::string& written) {
  if (!fleet)
    throw command_error(exit_code::unknown,
                        fmt::format("{} it is unknown who uses it: {}", written, fleet.error().what));
  for (const auto* const texts : {&fleet->problems, &fleet->remarks})
    for (const std::string& text : *texts) tell("confman: warning: " + printable(text));
  if (!fleet->violations.empty())
    throw command_error(exit_code::no, written + ' ' + printable(fleet->violations.front()));
  refuse_hidden_fields(*fleet, written);
  if (fleet->keys.empty())
    return tell(
        "confman: no declared setting that you may read has changed, so there is nothing to wait for");
  if (!asked_.has("json")) print(uptake_text(*fleet, revision));
  const uptake reached = uptake_of(*fleet);
  if (reached == uptake::refused)
    throw command_error(
        exit_code::no,
        written +
            " not every process can use it: see `confman fleet`, and correct the value "
            "or use `confman rollback`. If a callback has failed, only another value runs it again");
  if (reached == uptake::pending)
    throw command_error(exit_code::unknown,
                        fmt::format("{} not every process has handled it within {}: see `confman fleet`",
                                    written, time_in_words(wait_limit_)));
}

}  // namespace confman::cli
