#include "changes/rollout_views.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/rollout/plan.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using rollout::phase;

void refuse_contradictions(const invocation& asked) {
  for (const std::string_view flag : {"bake", "tolerate", "detach"})
    if (asked.has(flag) && !asked.has("stages"))
      wrong_usage(fmt::format("--{} applies only to a rollout: add --stages", flag));
  constexpr std::pair<std::string_view, std::string_view> pairs[] = {
      {"now", "stages"}, {"wait", "detach"}, {"no-note", "stages"}, {"no-note", "force"}};
  for (const auto& [one, other] : pairs)
    if (asked.has(one) && asked.has(other))
      wrong_usage(fmt::format("--{} can't be combined with --{}: remove one of them", one, other));
}

template <class T>
T flag_value(std::string_view flag, result<T> parsed) {
  if (!parsed) wrong_usage(fmt::format("--{}: {}", flag, parsed.error().what));
  return *std::move(parsed);
}

std::string bake_in_words(const rollout::plan& planned) {
  return time_in_words(std::chrono::milliseconds(planned.bake_ms));
}

// Returns "stage 2" or "its trial".
std::string stage_name(const rollout::status& one) {
  return one.stage_index == 0 ? "its trial" : fmt::format("stage {}", one.stage_index);
}

std::string stage_cell(const rollout::status& one) {
  if (one.stage_index == 0 || one.stage_index >= one.planned.stages.size()) return "trial";
  return fmt::format("{}/{}", one.stage_index, one.planned.stages.size() - 1);
}

// A member lists only the first changes.
std::uint64_t changed_keys(const rollout::status& one) {
  return one.changes.size() + one.more_changes;
}

std::string cohort_in_words(const rollout::cohort_counts& cohort) {
  std::string text = fmt::format("in use by {} of {}", with_commas(cohort.in_use),
                                 counted(cohort.size, "process", "processes"));
  const std::pair<std::uint32_t, std::string_view> others[] = {{cohort.pending, "pending"},
                                                               {cohort.unhealthy, "unhealthy"},
                                                               {cohort.lost, "lost"},
                                                               {cohort.unknown, "unknown"},
                                                               {cohort.left, "left"}};
  for (const auto& [count, name] : others)
    if (count != 0) text += ", " + counted(count, name, name);
  return text;
}

}  // namespace

std::optional<rollout::plan> rollout_plan_of(const invocation& asked) {
  refuse_contradictions(asked);
  if (!asked.has("stages")) return std::nullopt;
  rollout::plan planned;
  const std::string stages = asked.text("stages");
  planned.stages =
      stages.empty() ? rollout::default_stages() : flag_value("stages", rollout::parse_stages(stages));
  if (const auto bake = asked.time("bake")) planned.bake_ms = static_cast<std::uint64_t>(bake->count());
  if (asked.has("tolerate"))
    planned.tolerance = flag_value("tolerate", rollout::parse_share(asked.text("tolerate")));
  planned.forced = asked.has("force");
  if (asked.has("wait") && std::ranges::any_of(planned.stages, &rollout::stage::is_pause))
    wrong_usage("--wait can't be combined with a pause, at which this command ends: remove --wait");
  require_success(rollout::complete_plan(planned).error());
  return planned;
}

void add_rollout(json_line& json, const rollout::status& one) {
  std::vector<std::string> stages;
  stages.reserve(one.planned.stages.size());
  for (const rollout::stage& each : one.planned.stages) stages.push_back(rollout::stage_text(each));
  json.number("id", one.id).text("state", rollout::state_name(one)).text("reason", one.reason);
  json.number("revision", one.state == phase::promoted ? std::optional(one.revision) : std::nullopt);
  json.number("stage", one.stage_index).texts("stages", stages).number("bake_ms", one.planned.bake_ms);
  json.text("tolerate", rollout::share_text(one.planned.tolerance)).boolean("forced", one.planned.forced);
  json.text("actor", one.actor).text("comment", one.comment);
  json.time("started", one.started_at).time("changed", one.changed_at);
  const rollout::cohort_counts& cohort = one.cohort;
  json.object("cohort").number("size", cohort.size).number("in_use", cohort.in_use);
  json.number("pending", cohort.pending).number("unhealthy", cohort.unhealthy).number("lost", cohort.lost);
  json.number("unknown", cohort.unknown).number("left", cohort.left).end().array("changes");
  for (const rollout::key_change& c : one.changes)
    json.object().bytes("key", c.key).bytes("value", c.value).number("base_revision", c.base_revision).end();
  json.end().number("more_changes", one.more_changes);
}

std::string rollouts_view(const std::vector<rollout::status>& all, bool json) {
  if (json) {
    json_line line;
    line.array("rollouts");
    for (const rollout::status& one : all) add_rollout(line.object(), one), line.end();
    return line.finish();
  }
  table rows{{"ID", "STATE", "STAGE", "STARTED", "ACTOR", "KEYS", "REASON"}};
  for (const rollout::status& one : all) {
    std::string keys = one.changes.empty() ? "" : one.changes[0].key;
    if (changed_keys(one) > 1) keys += fmt::format(",+{}", changed_keys(one) - 1);
    rows.push_back({std::to_string(one.id), std::string(rollout::state_name(one)), stage_cell(one),
                    utc_time(one.started_at), word_or_nothing(one.actor), word_or_nothing(keys),
                    phrase_or_nothing(one.reason)});
  }
  return aligned(rows);
}

std::string rollout_view(const rollout::status& one, bool json) {
  if (json) {
    json_line line;
    add_rollout(line, one);
    return line.finish();
  }
  const bool ended = rollout::has_ended(one.state);
  table rows{
      {"rollout", std::to_string(one.id)},
      {"state", std::string(rollout::state_name(one))},
      {ended ? "outcome" : "progress", ended ? rollout_outcome(one) : rollout_progress(one)},
      {"plan", fmt::format("stages {}, each for {}; tolerates {}{}",
                           word(rollout::stages_text(one.planned.stages)), bake_in_words(one.planned),
                           rollout::share_text(one.planned.tolerance), one.planned.forced ? "; forced" : "")},
      {"started", utc_time(one.started_at)},
      {ended ? "ended" : "stage began", utc_time(one.changed_at)},
      {"actor", phrase_or_nothing(one.actor)},
      {"comment", phrase_or_nothing(one.comment)}};
  for (const rollout::key_change& c : one.changes)
    rows.push_back({c.value ? "put" : "erase", word(c.key) + (c.value ? ' ' + phrase(*c.value) : "")});
  if (one.more_changes != 0) rows.push_back({"and", counted(one.more_changes, "more key")});
  return aligned(rows);
}

std::string rollout_progress(const rollout::status& one) {
  const std::vector<rollout::stage>& stages = one.planned.stages;
  std::string text = "trial: one process of each program checks the change";
  if (rollout::is_at_pause(one))
    text = fmt::format("stage {} of {} (pause): {}{}", one.stage_index, stages.size() - 1,
                       cohort_in_words(one.cohort), rollout::is_paused(one) ? "; " + one.reason : "");
  else if (one.stage_index != 0 && one.stage_index < stages.size())
    text = fmt::format("stage {} of {} ({}, for {}): {}", one.stage_index, stages.size() - 1,
                       rollout::stage_text(stages[one.stage_index]), bake_in_words(one.planned),
                       cohort_in_words(one.cohort));
  return one.state == phase::holding ? text + "; holding: " + printable(one.reason) : text;
}

std::string rollout_outcome(const rollout::status& one) {
  const bool several = changed_keys(one) > 1;
  if (one.state == phase::promoted)
    return fmt::format("rollout {} promoted{}: revision {}", one.id,
                       one.reason.empty() ? "" : " (" + printable(one.reason) + ')', one.revision);
  if (rollout::is_paused(one))
    return fmt::format(
        "rollout {0} is paused at {1}, and has not changed the {2} yet. Run `confman rollout continue {0}` "
        "or `confman rollout abort {0}`",
        one.id, stage_name(one), several ? "keys" : "key");
  if (one.state == phase::accepted) return fmt::format("rollout {} passed its trial", one.id);
  const std::string_view verb = one.state == phase::rolled_back  ? "rolled back"
                                : one.state == phase::refused    ? "refused"
                                : one.state == phase::unanswered ? "got no answer"
                                                                 : "aborted";
  return fmt::format("rollout {} {} in {}{}. {} not changed{}", one.id, verb, stage_name(one),
                     one.reason.empty() ? "" : ": " + printable(one.reason),
                     several ? "The keys were" : "The key was",
                     one.state == phase::aborted ? " by the rollout" : "");
}

exit_code rollout_exit_code(const rollout::status& one) {
  if (one.state == phase::promoted || one.state == phase::accepted || rollout::is_paused(one))
    return exit_code::done;
  return one.state == phase::unanswered ? exit_code::not_done : exit_code::no;
}

}  // namespace confman::cli
