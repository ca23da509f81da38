#pragma once

#include <string>
#include <utility>
#include <vector>

#include "confman/detail/config_map/setting_update.hpp"
#include "confman/detail/settings/field_edits.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"

namespace confman::detail {

CONFMAN_DECL setting_update::setting_update(const map_reader& map, const setting_value& value,
                                            const result<std::string>& key, bool whole,
                                            const failure& refused)
    : map_(map),
      value_(keep(value)),
      key_(key ? *key : "/"),
      whole_(whole),
      doomed_(!key || refused),
      refusal_(key ? refused : key.error()) {}

CONFMAN_DECL edit setting_update::plan(std::optional<std::string_view> now, const change_function& change) {
  if (doomed_) return edit::put({});
  const bool confirmed = kept_;
  fields_.reset();
  result<edit> next = now || !value_->takes_keys() ? change(now, nullptr) : plan_fields(change, confirmed);
  refusal_ = next ? failure() : next.error();
  // A refusal may stem from a stale local value, so it counts only after a linearizable read.
  if (!next) next = confirmed ? edit::put({}) : edit::keep();
  kept_ = next->what() == edit::action::keep;
  return *std::move(next);
}

CONFMAN_DECL result<edit> setting_update::plan_fields(const change_function& change, bool confirmed) {
  // A write of the setting's own key would hide keys that this replica has not received yet, and no condition
  // can detect those.
  if (!confirmed) return edit::keep();
  const map_snapshot map = map_.snapshot();
  const std::string prefix = key_ + '/';
  std::vector<field_key> keys;
  map.for_each_prefix(prefix, [&](const record& next) {
    keys.push_back({next.key().substr(prefix.size()), next.value()});
    return true;
  });
  if (keys.empty()) return change(std::nullopt, nullptr);

  setting_value::content seen;
  if (failure refused = read_keys_of(*value_, keys, seen); refused && !whole_) return refused;
  result<edit> next = change(std::nullopt, seen);
  if (!next || next->what() == edit::action::keep) return next;
  const result<field_edits> edits =
      edit_fields(*value_, keys, seen ? value_->text(*seen) : "", next->value(), whole_);
  if (!edits) return edits.error();

  transaction& all = fields_.emplace();
  all.expect(key_, 0);
  const auto expect_unchanged = [&](std::string_view path) {
    const std::string key = prefix + std::string(path);
    const record* const stored = map.find(key);
    all.expect(key, stored ? stored->modify_revision() : 0);
  };
  // An update depends on all fields. Only those that it writes are checked if a transaction cannot hold more.
  if (!whole_ && keys.size() + 2 * edits->keys.size() + 2 <= max_transaction_items)
    for (const field_key& key : keys)
      if (!edits->keys.contains(key.path)) expect_unchanged(key.path);
  for (const auto& [path, text] : edits->keys) {
    expect_unchanged(path);
    text ? all.put(prefix + path, *text) : all.erase(prefix + path);
  }
  if (edits->needs_own_key) all.put(key_, next->value());
  if (failure impossible = all.problem()) return impossible;
  return next;
}

CONFMAN_DECL result<prepared_write> setting_update::prepare(const options& limits,
                                                            const planned_update& planned) const {
  if (refusal_) return refusal_;
  if (!fields_)
    return detail::prepare(limits, planned.kind(), key_, planned.wanted.value(), planned.seen, {});
  result<prepared_commit> commit = prepare_commit(limits, *fields_, {});
  if (!commit) return commit.error();
  return std::move(commit->write);
}

}  // namespace confman::detail
