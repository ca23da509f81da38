#pragma once

#include <algorithm>
#include <charconv>
#include <utility>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"

namespace confman::detail::rollout {

CONFMAN_DECL std::string record_key(std::string_view prefix, std::uint64_t id) {
  std::string key(prefix);
  for (int shift = 60; shift >= 0; shift -= 4) key += "0123456789abcdef"[id >> shift & 15];
  return key;
}

CONFMAN_DECL std::uint64_t id_in(std::string_view key) noexcept {
  std::uint64_t id = 0;
  if (key.size() == 18) std::from_chars(key.data() + 2, key.data() + key.size(), id, 16);
  return id;
}

CONFMAN_DECL std::string candidate_key(const status& of, std::string_view plain) {
  return of.planned.trial_only ? trial_key(plain, of.id) : system_key(key_tag::candidate, plain);
}

// Checks what the code relies on, since the bytes may be anything.
[[nodiscard]] inline bool is_sound(const rollout_record& stored, const payload_record& payload) {
  const status& shown = stored.shown;
  const result<plan> complete = complete_plan(shown.planned);
  if (!complete || complete->stages != shown.planned.stages) return false;
  if (has_ended(shown.state) || shown.stage_index >= shown.planned.stages.size()) return false;
  if (!shown.actor.empty() && wrong_note(shown.actor, shown.comment)) return false;
  const auto valid = [](const stored_change& one) { return is_valid_key(one.key); };
  return !payload.candidates.empty() &&
         std::all_of(payload.candidates.begin(), payload.candidates.end(), valid) &&
         std::all_of(payload.undeclared.begin(), payload.undeclared.end(), valid) &&
         (payload.expectations.empty() || !wrong_transaction(payload.expectations));
}

CONFMAN_DECL std::optional<running_rollout> load_running(const map_view& view, std::uint64_t id) {
  const record* const head = find_system(view, record_key(running_prefix, id));
  if (!head) return {};
  const record* const body = find_system(view, record_key(payload_prefix, id));
  auto stored = decode_record<rollout_record>(head->value());
  auto payload = decode_record<payload_record>(body ? body->value() : std::string_view());
  if (stored && payload && stored->shown.id == id && is_sound(*stored, *payload))
    if (const record* const first =
            find_system(view, candidate_key(stored->shown, payload->candidates[0].key)))
      return running_rollout{std::move(*stored), std::move(*payload), head->modify_revision(),
                             first->modify_revision(), false};
  running_rollout broken{{}, {}, head->modify_revision(), 0, true};
  broken.stored.shown.id = id;
  broken.stored.shown.planned.stages = {{stage_kind::trial, 1}};
  return broken;
}

CONFMAN_DECL std::vector<running_rollout> load_all_running(const map_view& view) {
  std::vector<running_rollout> all;
  scan_system(view, running_prefix, [&](const record& found) {
    if (auto one = load_running(view, id_in(found.key()))) all.push_back(std::move(*one));
    return true;
  });
  return all;
}

CONFMAN_DECL std::optional<std::string_view> changed_key(const map_view& view,
                                                         const payload_record& payload) {
  for (const auto* const changes : {&payload.candidates, &payload.undeclared})
    for (const stored_change& one : *changes) {
      const record* const found = view.find(one.key);
      if ((found ? found->modify_revision() : 0) != one.base_revision) return one.key;
    }
  std::uint64_t failed = plan_transaction(payload.expectations, root_of(view)).outcome.failed;
  transaction_item item;
  for (transaction_reader reader(payload.expectations); failed != 0 && reader.next(item);)
    if (--failed == 0) return item.key;
  return {};
}

CONFMAN_DECL void add_expectations(transaction& t, const payload_record& payload) {
  for (const stored_change& one : payload.candidates) t.expect(one.key, one.base_revision);
  for (const stored_change& one : payload.undeclared) t.expect(one.key, one.base_revision);
  transaction_item item;
  for (transaction_reader reader(payload.expectations); reader.next(item);) {
    if (item.kind == item_kind::expect_revision) t.expect(item.key, item.revision);
    if (item.kind == item_kind::expect_present) t.expect_present(item.key);
    if (item.kind == item_kind::expect_value) t.expect_value(item.key, item.value);
  }
}

CONFMAN_DECL void add_candidates(transaction& t, const rollout_record& stored,
                                 const payload_record& payload) {
  candidate_record next{stored.shown.id,      {}, {}, stored.bake_ms(), stored.current.rule,
                        stored.tests_starts()};
  for (const stored_change& one : payload.candidates) {
    if (!stored.shown.planned.trial_only) next.base_revision = one.base_revision;
    next.value = one.value;
    put_system(t, candidate_key(stored.shown, one.key), encode_record(next));
  }
}

CONFMAN_DECL void add_outcome(transaction& t, const map_view& view, rollout_record ended) {
  constexpr std::size_t listed_changes = 16;
  status& shown = ended.shown;
  if (shown.changes.size() > listed_changes) {
    shown.more_changes += static_cast<std::uint32_t>(shown.changes.size() - listed_changes);
    shown.changes.resize(listed_changes);
  }
  ended.current = {};
  ended.gathered = {};
  // Every write of a checked setting runs a trial, so trials must not evict the outcomes of rollouts.
  const std::string_view prefix = shown.planned.trial_only ? trial_outcome_prefix : outcome_prefix;
  std::vector<std::pair<std::uint64_t, std::string_view>> kept;
  scan_system(view, prefix, [&kept](const record& found) {
    kept.emplace_back(found.modify_revision(), found.key());
    return true;
  });
  std::sort(kept.begin(), kept.end());
  for (std::size_t i = 0; i + max_outcomes <= kept.size(); ++i) erase_system(t, kept[i].second);
  put_system(t, record_key(prefix, shown.id), encode_record(ended));
}

CONFMAN_DECL transaction end_transaction(const map_view& view, const running_rollout& one, phase state,
                                         std::string reason, std::int64_t wall_time) {
  rollout_record ended = one.stored;
  const std::uint64_t id = ended.shown.id;
  transaction t;
  expect_system(t, record_key(running_prefix, id), one.revision);
  if (state == phase::promoted) {
    if (!ended.shown.actor.empty()) t.note(ended.shown.actor, ended.shown.comment);
    add_expectations(t, one.payload);
    for (const auto* const changes : {&one.payload.candidates, &one.payload.undeclared})
      for (const stored_change& next : *changes)
        next.value ? t.put(next.key, *next.value) : t.erase(next.key);
  }
  // The keys are searched, so that a rollout with a damaged payload leaves none behind.
  scan_system(view, system_key(key_tag::candidate, "/"), [&](const record& found) {
    if (decode_record<std::uint64_t>(found.value()).value_or(id) == id) erase_system(t, found.key());
    return true;
  });
  erase_system(t, record_key(running_prefix, id));
  erase_system(t, record_key(payload_prefix, id));
  ended.shown.state = state;
  ended.shown.reason = one_line(std::move(reason), 1024);
  ended.shown.changed_at = wall_time;
  add_outcome(t, view, std::move(ended));
  return t;
}

}  // namespace confman::detail::rollout
