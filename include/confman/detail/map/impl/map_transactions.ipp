// How map_state applies transactions.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman::detail {

// Only the start of a rollout needs room, so that a full map never keeps one from ending.
[[nodiscard]] inline std::size_t new_candidate_bytes(std::string_view items) noexcept {
  bool starts = false;
  std::size_t sum = 0;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.describes() || item.key.empty() || tag_of(item.key) != key_tag::candidate) continue;
    if (item.kind == item_kind::expect_revision && item.revision == 0) starts = true;
    if (item.kind == item_kind::put) sum += item.key.size() + item.value.size();
  }
  return starts ? sum : 0;
}

CONFMAN_DECL std::size_t largest_branch(std::string_view items) noexcept {
  if (names_system_keys(items)) return new_candidate_bytes(items);
  std::size_t most = 0, sum = 0;
  std::size_t note = 0;  // the largest so far: each record keeps one
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.kind == item_kind::otherwise) sum = 0;
    if (item.kind == item_kind::note) note = std::max(note, record::note_bytes(item.key, item.value));
    if (item.kind != item_kind::put) continue;
    command_view put;
    put.key = item.key;
    put.value = item.value;
    most = std::max(most, sum += map_state::growth(put) + note);
  }
  return most;
}

CONFMAN_DECL void map_state::commit(const command_view& command, apply_result& answer) {
  // A leader raises the format first. This keeps the state loadable whatever the log holds.
  if (extra_.format < system_keys_format || needs_pause_format(command.value))
    if (const format_number needed = format_of(command); needed >= system_keys_format) raise_format(needed);
  if (command.upload == 0) return commit_items(command.value, command, answer);
  detail::record_builder* const upload = uploads_.complete(command, answer.revision, clock_.now());
  if (upload == nullptr) {
    answer.code = make_error_code(errc::upload_expired);
    return;
  }
  // Whatever comes of the transaction, its bytes aren't needed again.
  const std::string_view items = upload->value();
  map_entry memory = upload->abandon();
  uploads_.taken(command);
  if (detail::wrong_transaction(items, command.key == system_upload_key))
    answer.code = make_error_code(errc::bad_command);
  else
    commit_items(items, command, answer);
  drop_upload(std::move(memory));
}

CONFMAN_DECL std::error_code map_state::check_owner(const detail::transaction_plan& plan) const {
  if (plan.owner != 0 && !live_.find(plan.owner)) return errc::session_expired;
  if (live_.size() == 0) return {};
  std::size_t owned = plan.owner == 0 ? 0 : live_.keys_of(plan.owner).size();
  for (const auto& [key, value] : plan.changes) {
    const record* const existing = detail::find_record(core_->tree.root(), key);
    const std::uint64_t owner = existing ? existing->owner() : 0;
    if (owner != 0 && owner != plan.owner) return errc::key_owned;
    if (plan.owner != 0 && value && owner == 0) ++owned;
  }
  return owned <= max_owned_keys ? std::error_code() : make_error_code(errc::bad_option);
}

CONFMAN_DECL void map_state::commit_items(std::string_view items, const command_view& command,
                                          apply_result& answer) {
  using verdict = detail::transaction_plan::verdict;
  if (command.guarded && detail::oldest_lock_of_items(core_->tree.root(), items) != 0) {
    answer.code = make_error_code(errc::lock_taken);
    return;
  }
  const detail::transaction_plan plan =
      detail::plan_transaction(items, core_->tree.root(), core_->system_tree.root());
  answer.previous_revision = plan.outcome.packed();
  answer.existed = answer.previous_revision != 0;
  if (plan.what != verdict::applies) {
    answer.code = make_error_code(plan.what == verdict::refused ? errc::compare_failed : errc::bad_option);
    return;
  }
  if (has_hidden_key() && plan.changes.contains(hidden_key_)) {
    answer.code = make_error_code(errc::bad_command);
    return;
  }
  if (const std::error_code refused = check_owner(plan)) {
    answer.code = refused;
    return;
  }
  command_view one;
  one.timestamp = command.timestamp;
  one.author = command.author;
  map_entry note, erasure;  // of all changes
  if (!plan.actor.empty()) note = map_entry::adopt(core_->records.create(plan.actor, plan.comment, {}, 1));
  const std::size_t retired = core_->garbage.waiting();
  // System keys sort last, but go first: a declaration already covers the writes of its own transaction.
  for (auto last = plan.changes.rbegin(); last != plan.changes.rend() && is_system_key(last->first); ++last) {
    if (tag_of(last->first) == key_tag::history) purge(plain_key(last->first), next_.at.index.value());
    system_.write(last->first, last->second, origin_of(one, nullptr, note), core_->tree.root());
  }
  // publish() would free a whole purged history at once. Later publications and collect() do it in portions.
  constexpr std::size_t freed_at_once = 4096;
  if (const std::size_t more = core_->garbage.waiting() - retired; more > freed_at_once) {
    retired_before_ += more - freed_at_once;
    collect_at_ += more - freed_at_once;
  }
  for (const auto& [key, value] : plan.changes) {
    if (is_system_key(key)) break;
    one.key = key;
    const record* const existing = core_->tree.seek(key);
    if (value) {
      one.value = *value;
      put(one, existing, nullptr, note, plan.owner);
    } else if (existing) {
      if (!erasure) erasure = make_erasure(command, note);
      erase(existing, erasure);
    }
  }
}

}  // namespace confman::detail
