#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <tuple>
#include <utility>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/process/process_reporter.hpp"
#include "confman/detail/settings/catalog.hpp"

namespace confman::detail {

// --- health ---

CONFMAN_DECL void health_record::end_call(fleet::instant now, std::string reason) {
  answered_from_ = std::exchange(running_since_, std::nullopt).value_or(now);
  if (reason.empty() && now - answered_from_ > health_call_limit)
    reason = "the health function took more than " + std::to_string(health_call_limit.count()) + " s";
  reason_ = one_line(std::move(reason), fleet::max_reason_bytes);
}

CONFMAN_DECL std::string health_record::verdict(fleet::instant now) const {
  if (!running_since_ || now - *running_since_ <= health_call_limit) return reason_;
  return "the health function has not returned for " + std::to_string(health_call_limit.count()) + " s";
}

// --- the row ---

CONFMAN_DECL fleet::process_row exposure_record::last_row(fleet::process_row row, fleet::ending how,
                                                          fleet::instant started, fleet::instant now) const {
  const std::lock_guard lock(mutex_);
  for (const fleet::candidate_report& noted : reports_) {
    const auto known = std::find_if(row.candidates.begin(), row.candidates.end(),
                                    [&noted](const auto& one) { return one.rollout == noted.rollout; });
    if (known == row.candidates.end())
      row.candidates.insert(known, noted);
    else if (known->stage_revision < noted.stage_revision)
      *known = noted;
  }
  return fleet::last_row(std::move(row),
                         {how, now - started, ever_, since_.load() <= now - fleet::job_proof_time});
}

CONFMAN_DECL process_reporter::process_reporter(const process_options& options, const identity& who,
                                                const map_reader& map)
    : options_(options), started_(who.started), exposure_(who.exposure), map_(map) {
  row_.id = who.id;
  row_.member = who.member;
  row_.name = options.name.empty() ? one_line(who.host, fleet::max_name_bytes) : options.name;
  for (const auto& [name, value] : options.labels) row_.labels.push_back({name, value});
  if (who.pid != 0 && row_.labels.size() < fleet::max_labels)
    row_.labels.push_back({fleet::pid_label, std::to_string(who.pid)});
}

CONFMAN_DECL bool process_reporter::gather() {
  bool has_new_group = false;
  for (group& one : groups_) {
    const bool followed = one.report.follows;
    one.report = one.binding->report();
    has_new_group = has_new_group || (one.report.follows && !followed);
  }
  return has_new_group;
}

// A `check` function that reads another setting is not run when that one changes.
CONFMAN_DECL void process_reporter::check_values_again() {
  broken_rule_.clear();
  for (const group& one : groups_)
    if (const std::string why = one.binding->check_again(); !why.empty())
      broken_rule_ = one_line(
          "a restart would refuse a value in force (put the settings of one rule into one struct): " + why,
          fleet::max_reason_bytes);
}

CONFMAN_DECL process_reporter::outcome process_reporter::step(const situation& at) {
  now_ = at.now;
  const auto is_busy = [](const group& one) { return one.report.busy; };
  const auto waits = [](const group& one) { return !one.report.follows; };
  const bool must_gather = at.settings_changed || std::any_of(groups_.begin(), groups_.end(), is_busy) ||
                           std::any_of(groups_.begin(), groups_.end(), waits);
  const bool has_new_group = must_gather && gather();
  outcome out;
  if (row_.sequence != 0 || std::none_of(groups_.begin(), groups_.end(), waits)) {
    fleet::process_row next = row_;
    if (at.machine) next.member = at.member;
    const map_snapshot view = map_.snapshot();
    // The state must have every write from before the start, or else a restarted process could take the
    // candidate that has killed it. A member has proved that when it became ready.
    if (next.first_revision == 0 && at.age && (next.member != 0 || *at.age <= at.now - started_))
      next.first_revision = view.revision();
    if (options_.strict && at.settings_changed) check_values_again();
    next.unhealthy = options_.health ? at.health.verdict(at.now) : std::string();
    if (next.unhealthy.empty()) next.unhealthy = broken_rule_;
    update_candidates(at, view, next, has_new_group, out);
    next.candidates = canary_.reports();
    if (at.machine) fleet::add_member_report(next, *at.machine);
    update_catalog(at.now, next, out);
    update_progress(next);
    out.row_changed = row_.sequence == 0 || next != row_;
    if (out.row_changed) ++next.sequence;
    row_ = std::move(next);
  }
  plan_next_step(at);
  return out;
}

[[nodiscard]] inline fleet::exception_kind exception_kind_of(settings_report::cause kind) noexcept {
  if (kind == settings_report::cause::refused) return fleet::exception_kind::refused;
  if (kind == settings_report::cause::callback_failed) return fleet::exception_kind::callback_failed;
  return kind == settings_report::cause::overridden ? fleet::exception_kind::overridden
                                                    : fleet::exception_kind::environment;
}

CONFMAN_DECL void process_reporter::update_progress(fleet::process_row& next) const {
  std::uint64_t changed_at = 0, settled_at = ~std::uint64_t{0};
  std::vector<const settings_report::deviation*> all;
  for (const group& one : groups_) {
    if (!one.report.follows) continue;
    changed_at = std::max(changed_at, one.report.changed_at);
    settled_at = std::min(settled_at, one.report.settled_at);
    for (const settings_report::deviation& deviation : one.report.deviations) all.push_back(&deviation);
  }
  next.handled = std::max(next.handled, std::min(changed_at, settled_at));

  std::sort(all.begin(), all.end(), [](const auto* one, const auto* other) {
    return std::tie(one->kind, other->refused_at, one->key) <
           std::tie(other->kind, one->refused_at, other->key);
  });
  const std::size_t listed = std::min(all.size(), fleet::max_exceptions);
  next.more_exceptions = static_cast<std::uint32_t>(all.size() - listed);
  all.resize(listed);
  next.exceptions.clear();
  for (const settings_report::deviation* const one : all)
    next.exceptions.push_back({one->key, exception_kind_of(one->kind), one->revision,
                               one_line(one->reason, fleet::max_reason_bytes)});
}

// A partition host confirms its state only while candidates exist, so its age is large when the first one
// arrives. A member therefore waits for the confirmation, instead of dropping that candidate.
[[nodiscard]] inline bool awaits_confirmation(const process_reporter::situation& at,
                                              const fleet::process_row& row, const rollout::canary& canary) {
  return row.member != 0 && !canary.active() && at.age && *at.age >= rollout::candidate_lease / 2;
}

CONFMAN_DECL void process_reporter::plan_next_step(const situation& at) {
  constexpr std::chrono::milliseconds soon{100};
  next_time_ = catalog_due_ && row_.sequence != 0 ? *catalog_due_ : fleet::instant::max();
  const auto within = [&](fleet::duration time) { next_time_ = std::min(next_time_, at.now + time); };
  // Nothing announces a change of the age or the leader, or that a call has become overdue.
  if (options_.health || canary_.active() || canary_.waits() || row_.first_revision == 0)
    within(health_interval);
  if (row_.first_revision == 0 && at.now - started_ < std::chrono::seconds(5)) within(soon);
  if (awaits_confirmation(at, row_, canary_) && system_hash(map_.snapshot(), key_tag::candidate) != 0)
    within(soon);
  if (!used_.empty() && at.age) within(std::max<fleet::duration>(rollout::candidate_lease - *at.age, soon));
  for (const group& one : groups_)
    if (one.report.busy) within(soon);
  for (const setting_candidate& candidate : used_)
    if (!obstacle_to(candidate.rollout).value_or("").empty()) within({});
}

// --- the catalog ---

// Returns a warning if a closed directory lacks the directory of attach(), as the settings' own keys do.
[[nodiscard]] inline std::string misplaced_directory(const program_catalog& catalog) {
  for (const std::string& closed : catalog.closed) {
    std::string meant;
    bool has_settings = false;
    for (const setting_declaration& one : catalog.settings) {
      const std::size_t at = one.key.find(closed);
      has_settings = has_settings || at == 0;
      if (at != std::string::npos) meant = one.key.substr(0, at + closed.size());
    }
    if (!has_settings && !meant.empty())
      return "process.closed has " + detail::quoted(closed) + ", which contains none of this program's " +
             "settings: include the directory of attach(), as in " + detail::quoted(meant);
  }
  return {};
}

CONFMAN_DECL void process_reporter::update_catalog(fleet::instant now, fleet::process_row& next,
                                                   outcome& out) {
  std::uint64_t declarations = 0;
  for (const group& one : groups_) declarations += one.report.declarations;
  // The first settings are published at once, so that the members protect them as soon as the process runs.
  if (std::exchange(declarations_, declarations) != declarations)
    catalog_due_ = catalog_has_settings_ ? now + catalog_quiet_time : now;
  if (!catalog_due_ || now < *catalog_due_) return;

  std::vector<setting_declaration> all;
  for (const group& one : groups_) {
    if (!one.report.follows) continue;
    std::vector<setting_declaration> own = one.binding->declarations();
    std::move(own.begin(), own.end(), std::back_inserter(all));
  }
  const program_catalog whole = catalog_of(options_, std::move(all));
  std::string json = catalog_json(whole);
  catalog_due_.reset();
  catalog_has_settings_ = !whole.settings.empty();
  if (const result<program_catalog> parsed = parse_catalog(json); !parsed) {
    out.problem =
        "this process cannot publish its catalog, so the members do not check all of its settings: " +
        parsed.error().what;
    catalog_ = std::make_shared<const std::string>();
    next.catalog = 0;  // The members report such a process as unguarded.
  } else if (const std::uint64_t hash = hash_of_catalog(json); hash != next.catalog) {
    catalog_ = std::make_shared<const std::string>(std::move(json));
    next.catalog = hash;
    if (!options_.closed.empty()) out.problem = misplaced_directory(whole);
  }
}

// --- candidates ---

CONFMAN_DECL bool process_reporter::must_look_back(const map_view& view) {
  const std::uint64_t hash = system_hash(view, key_tag::last_good);
  for (const group& one : groups_)
    for (const settings_report::deviation& deviation : one.report.deviations)
      if (deviation.kind == settings_report::cause::refused)
        return std::exchange(last_good_hash_, hash) != hash;
  return false;
}

CONFMAN_DECL std::string process_reporter::check(const setting_candidate& candidate, bool is_trial) const {
  for (const group& one : groups_)
    if (one.report.follows)
      if (std::string why = one.binding->check(candidate, is_trial); !why.empty()) return why;
  return {};
}

CONFMAN_DECL std::optional<std::string> process_reporter::obstacle_to(std::uint64_t rollout) const {
  std::optional<std::string> found;
  for (const group& one : groups_)
    for (const settings_report::obstacle& obstacle : one.report.obstacles)
      if (obstacle.rollout == rollout && found.value_or("").empty())
        found = obstacle.is_slow && canary_.may_be_slow(rollout, now_) ? "" : obstacle.failure;
  return found;
}

CONFMAN_DECL void process_reporter::update_candidates(const situation& at, const map_view& view,
                                                      const fleet::process_row& next, bool has_new_group,
                                                      outcome& out) {
  const auto use_of = [this](std::string_view key) {
    key_reading reading = key_reading::undeclared;
    for (const group& one : groups_)
      if (one.report.follows) reading = std::max(reading, one.binding->reading_of(key));
    if (reading == key_reading::undeclared) return rollout::key_use::undeclared;
    return reading == key_reading::shadowed ? rollout::key_use::shadowed : rollout::key_use::followed;
  };
  rollout::process_facts facts;
  facts.id = next.id;
  facts.labels = next.labels;
  facts.member = next.member != 0;
  facts.leads = at.leads;
  facts.first_revision = next.first_revision;
  facts.age = at.age.value_or(rollout::candidate_lease);
  facts.unhealthy = next.unhealthy;
  facts.health_at = options_.health ? at.health.answered_from() : at.now;
  facts.use_of = use_of;
  // The settings may have seen a put that the view does not show, because an erase has followed it.
  bool any_superseded = false;
  for (const group& one : groups_)
    for (const settings_report::obstacle& obstacle : one.report.obstacles) {
      if (obstacle.superseded) canary_.drop(obstacle.rollout);
      any_superseded = any_superseded || obstacle.superseded;
    }
  std::vector<rollout::candidate> offers;
  if (!awaits_confirmation(at, next, canary_)) offers = canary_.update(view, facts, at.now);

  // All groups check a candidate before any of them uses it.
  std::vector<setting_candidate> wanted;
  for (rollout::candidate& offer : offers) {
    setting_candidate candidate{offer.rollout};
    for (rollout::key_change& one : offer.changes)
      candidate.keys.push_back({std::move(one.key), std::move(one.value), one.base_revision});
    const bool is_used = std::find(used_.begin(), used_.end(), candidate) != used_.end();
    std::string why = offer.trial ? "" : obstacle_to(offer.rollout).value_or("");
    if (why.empty() && (offer.trial || !is_used || has_new_group)) why = check(candidate, offer.trial);
    if (!why.empty())
      canary_.refuse(offer.rollout, why);
    else if (!offer.trial)
      wanted.push_back(std::move(candidate));
  }
  if (must_look_back(view) || any_superseded || wanted != used_ || (has_new_group && !wanted.empty())) {
    if (wanted != used_)
      exposure_->note(at.now, !wanted.empty(),
                      wanted.empty() ? std::vector<fleet::candidate_report>() : canary_.reports());
    for (const group& one : groups_) {
      const setting_calls due = one.binding->use(wanted);
      out.due.insert(out.due.end(), due.begin(), due.end());
    }
    used_ = std::move(wanted);
    for (group& one : groups_)
      if (one.report.follows) one.report = one.binding->report();
  }
  for (const rollout::candidate& offer : offers)
    if (!obstacle_to(offer.rollout)) canary_.confirm(offer.rollout, offer.stage_revision, at.now);
}

}  // namespace confman::detail
