#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/fleet/table.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/rollout/cohorts.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/store.hpp"

namespace confman::detail::rollout {

CONFMAN_DECL bool any_running(const map_view& view) {
  bool found = false;
  scan_system(view, running_prefix, [&found](const record&) {
    found = true;
    return false;
  });
  return found;
}

// Hides what belongs to a key that has become a secret since the start.
[[nodiscard]] inline status with_secrets_hidden(const surroundings& at, status shown) {
  for (key_change& one : shown.changes) {
    if (!one.value || *one.value == secret_text || !at.catalogs.is_secret(one.key)) continue;
    one.value = secret_text;
    if (shown.state == phase::refused || shown.state == phase::rolled_back) shown.reason = secret_text;
  }
  return shown;
}

[[nodiscard]] inline status status_of(const surroundings& at, const running_rollout& one) {
  status shown = one.stored.shown;
  shown.revision = one.revision;
  shown.cohort = count_cohort(at, one).total();
  return with_secrets_hidden(at, std::move(shown));
}

[[nodiscard]] inline std::optional<status> status_of(const surroundings& at, const record& outcome) {
  auto stored = decode_record<rollout_record>(outcome.value());
  if (!stored || stored->shown.stage_index >= stored->shown.planned.stages.size()) return {};
  stored->shown.revision = outcome.modify_revision();
  return with_secrets_hidden(at, std::move(stored->shown));
}

CONFMAN_DECL std::optional<status> read_status(const surroundings& at, std::uint64_t id) {
  if (const auto one = load_running(at.view, id)) return status_of(at, *one);
  for (const std::string_view prefix : {outcome_prefix, trial_outcome_prefix})
    if (const record* const found = find_system(at.view, record_key(prefix, id)))
      return status_of(at, *found);
  return {};
}

CONFMAN_DECL std::vector<status> read_all(const surroundings& at) {
  std::vector<status> all;
  for (const running_rollout& one : load_all_running(at.view)) all.push_back(status_of(at, one));
  scan_system(at.view, outcome_prefix, [&](const record& found) {
    if (auto one = status_of(at, found)) all.push_back(std::move(*one));
    return true;
  });
  std::sort(all.begin(), all.end(), [](const status& a, const status& b) { return a.id > b.id; });
  return all;
}

CONFMAN_DECL std::vector<std::string> keys_of(const map_view& view, std::uint64_t id) {
  std::vector<std::string> keys;
  if (const auto one = load_running(view, id))
    for (const auto* const changes : {&one->payload.candidates, &one->payload.undeclared})
      for (const stored_change& next : *changes) keys.emplace_back(next.key);
  return keys;
}

CONFMAN_DECL std::optional<std::string> untried_items(const surroundings& at, std::uint64_t id) {
  const auto one = load_running(at.view, id);
  if (!one || one->stored.shown.planned.forced || one->stored.shown.planned.trial_only) return std::string();
  const rollout_record& stored = one->stored;
  std::string items;
  for (const auto* const changes : {&one->payload.candidates, &one->payload.undeclared})
    for (const stored_change& next : *changes)
      items += items_of_write(next.key, next.value.has_value(), next.value.value_or(""));
  if (!catalog::check_transaction(at.catalogs, items, at.view, {.allow_staged = true}).needs_trial)
    return std::string();
  if (stored.shown.stage_index == 0 && stored.shown.state == phase::running) return {};
  const auto is_untried = [&](const cohort_group& group) {
    return !is_among(stored.gathered.tried, group.catalog);
  };
  const std::vector<cohort_group> now =
      choose_cohort(at, *one, stored.shown.planned.stages.size() - 1, {}).chosen.groups;
  return std::any_of(now.begin(), now.end(), is_untried) ? items : std::string();
}

CONFMAN_DECL bool predates_restore(const surroundings& at, const running_rollout& one) {
  const auto differs = [](std::uint64_t a, std::uint64_t b) { return a != 0 && b != 0 && a != b; };
  return differs(one.stored.cluster, at.cluster.cluster) || differs(one.stored.timeline, at.cluster.timeline);
}

// The own key of a struct or map hides the keys below it, so the canaries no longer test such a candidate.
[[nodiscard]] inline std::optional<std::string> hidden_candidate(const surroundings& at,
                                                                 const running_rollout& one) {
  const record* const payload = find_system(at.view, record_key(payload_prefix, one.stored.shown.id));
  if (payload == nullptr) return {};
  for (const stored_change& next : one.payload.candidates)
    for (const auto* const setting : at.catalogs.settings_over(next.key)) {
      const record* const own = at.view.find(setting->first);
      if (own != nullptr && own->modify_revision() > payload->modify_revision())
        return "a later write has set " + detail::quoted(setting->first, max_key_bytes) + ", which hides " +
               detail::quoted(next.key, max_key_bytes);
    }
  return {};
}

CONFMAN_DECL std::optional<std::string> reason_to_abort(const surroundings& at, const running_rollout& one) {
  if (one.damaged) return "its records are damaged";
  if (predates_restore(at, one)) return "the cluster has been restored from a backup since the start";
  if (one.stored.shown.planned.trial_only) return {};
  if (const auto key = changed_key(at.view, one.payload))
    return "a later write has changed " + detail::quoted(*key, max_key_bytes);
  return hidden_candidate(at, one);
}

// A deployment may have brought a stricter catalog since the start.
CONFMAN_DECL transaction checked_promotion(const surroundings& at, const running_rollout& one, phase& state,
                                           std::string& reason) {
  std::vector<catalog::change> changes;
  for (const auto* const some : {&one.payload.candidates, &one.payload.undeclared})
    for (const stored_change& next : *some) changes.push_back({next.key, next.value});
  const bool is_forced = one.stored.shown.planned.forced;
  if (const failure refused =
          is_forced
              ? failure()
              : catalog::check_changes(at.catalogs, changes, at.view, {.allow_staged = true}).as_failure()) {
    state = phase::rolled_back;
    reason = "a catalog has changed since the start: " + refused.what;
  }
  transaction t = end_transaction(at.view, one, state, reason, at.wall_time);
  const record* const index = find_system(at.view, catalog::index_key);
  if (!is_forced) expect_system(t, catalog::index_key, index != nullptr ? index->modify_revision() : 0);
  return t;
}

[[nodiscard]] inline std::optional<transaction> end_by_hand(const surroundings& at, std::uint64_t id,
                                                            phase state, std::string_view actor) {
  std::optional<running_rollout> one = load_running(at.view, id);
  if (!one) return {};
  one->stored.shown.cohort = count_cohort(at, *one).total();
  if (auto reason = reason_to_abort(at, *one))
    return end_transaction(at.view, *one, phase::aborted, std::move(*reason), at.wall_time);
  if (one->stored.shown.planned.trial_only) state = phase::aborted;
  std::string reason(actor.empty() ? "an operator" : actor);
  reason += state == phase::promoted ? " promoted it" : " aborted it";
  if (state == phase::promoted) return checked_promotion(at, *one, state, reason);
  return end_transaction(at.view, *one, state, std::move(reason), at.wall_time);
}

CONFMAN_DECL std::optional<transaction> abort_rollout(const surroundings& at, std::uint64_t id,
                                                      std::string_view actor) {
  return end_by_hand(at, id, phase::aborted, actor);
}

CONFMAN_DECL std::optional<transaction> promote_rollout(const surroundings& at, std::uint64_t id,
                                                        std::string_view actor) {
  return end_by_hand(at, id, phase::promoted, actor);
}

CONFMAN_DECL std::optional<transaction> continue_rollout(const map_view& view, std::uint64_t id,
                                                         std::uint32_t stage_index) {
  std::optional<running_rollout> one = load_running(view, id);
  if (!one || one->damaged) return {};
  rollout_record& stored = one->stored;
  if (!is_at_pause(stored.shown) || stored.shown.stage_index != stage_index ||
      std::exchange(stored.gathered.continued_at, stage_index) == stage_index)
    return {};
  if (is_paused(stored.shown)) stored.shown.reason.clear();
  transaction t;
  expect_system(t, record_key(running_prefix, id), one->revision);
  return put_system(t, record_key(running_prefix, id), encode_record(stored));
}

CONFMAN_DECL std::optional<transaction> abort_superseded(const surroundings& at) {
  for (const running_rollout& one : load_all_running(at.view))
    if (reason_to_abort(at, one)) return abort_rollout(at, one.stored.shown.id, {});
  return {};
}

CONFMAN_DECL void erase_outcomes(transaction& t, const map_view& view, std::string_view what) {
  const auto is_purged = [what](const key_change& one) {
    return what.ends_with('/') ? one.key.starts_with(what) : one.key == what;
  };
  // The reason of a failure may quote the value of a key that is not listed.
  const auto may_quote = [&](const status& shown) {
    return (shown.more_changes != 0 &&
            (shown.state == phase::refused || shown.state == phase::rolled_back)) ||
           std::any_of(shown.changes.begin(), shown.changes.end(), is_purged);
  };
  for (const std::string_view prefix : {outcome_prefix, trial_outcome_prefix})
    scan_system(view, prefix, [&](const record& found) {
      const auto stored = decode_record<rollout_record>(found.value());
      if (!stored || may_quote(stored->shown)) erase_system(t, found.key());
      return true;
    });
}

}  // namespace confman::detail::rollout
