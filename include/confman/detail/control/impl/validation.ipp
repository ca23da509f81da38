#pragma once

#include <algorithm>
#include <functional>
#include <string_view>

#include "confman/detail/control/validation.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/rollout/plan.hpp"

namespace confman::detail::control {

// A field is checked together with the other fields, so the caller must be allowed to read all of them. An
// undeclared key in a closed directory is also compared with its stored value. Other callers' changes are
// checked without the stored values, because a message could quote a field, and the exemption of unchanged
// values would confirm a guess.
[[nodiscard]] inline bool sees_all_of(const rights& who, const catalog::catalog_set& catalogs,
                                      std::string_view key) {
  if (!who.reads) return true;
  const auto over = catalogs.settings_over(key);
  if (over.empty()) return catalogs.closed_over(key) == nullptr || who.reads(key);
  return std::all_of(over.begin(), over.end(), [&who](const auto* one) { return who.reads(one->first); });
}

CONFMAN_DECL catalog::verdict check_for(const rights& who, const catalog::catalog_set& catalogs,
                                        std::string_view items, const map_view& map,
                                        catalog::check_options options) {
  if (!who.reads) return catalog::check_transaction(catalogs, items, map, options);
  options.may_read = std::cref(who.reads);
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    const bool writes_one = item.kind == item_kind::put || item.kind == item_kind::erase;
    if (writes_one && !sees_all_of(who, catalogs, item.key))
      return catalog::check_transaction(catalogs, items, catalog::unknown_values(), options);
  }
  return catalog::check_transaction(catalogs, items, map, options);
}

CONFMAN_DECL std::vector<branch_values> branches_of(
    std::string_view items, const std::function<std::vector<std::string>(const std::string&)>& keys_below) {
  std::vector<branch_values> branches(1);
  transaction_item one;
  for (transaction_reader reader(items); reader.next(one);) {
    if (one.kind == item_kind::otherwise) branches.emplace_back();
    branch_values& values = branches.back();
    if (one.kind == item_kind::put) values[std::string(one.key)] = one.value;
    if (one.kind == item_kind::erase) values[std::string(one.key)].reset();
    if (one.kind != item_kind::erase_below) continue;
    std::erase_if(values, [&](const auto& earlier) { return earlier.first.starts_with(one.key); });
    for (const std::string& erased : keys_below(std::string(one.key))) values[erased].reset();
  }
  return branches;
}

CONFMAN_DECL std::vector<transaction> trials_of(const branch_values& values,
                                                const std::vector<std::string>& settings) {
  std::vector<transaction> trials;
  for (const std::string& setting : settings) {
    std::vector<const branch_values::value_type*> own;
    std::size_t bytes = 0;
    for (auto at = values.lower_bound(setting); at != values.end() && at->first.starts_with(setting); ++at) {
      if (at->first.size() != setting.size() && at->first[setting.size()] != '/') continue;
      own.push_back(&*at);
      bytes += at->first.size() + at->second.value_or("").size();
    }
    if (own.empty()) continue;
    if (trials.empty() || trials.back().size() + own.size() > rollout::trial_limit.keys ||
        trials.back().bytes() + bytes > rollout::trial_limit.bytes)
      trials.emplace_back();
    for (const auto* one : own) {
      const std::optional<std::string>& value = one->second;
      value ? trials.back().put(one->first, *value) : trials.back().erase(one->first);
    }
  }
  return trials;
}

CONFMAN_DECL failure refusal_in(const result<verdict>& trial) {
  if (trial && !trial->needs_trial)
    return trial->refusals.empty() ? failure() : failure(errc::bad_value, trial->refusals.front().message);
  return {errc::bad_value, "only a running process can check the value, and none has: " +
                               (trial ? trial->warnings.front().message : trial.error().what)};
}

[[nodiscard]] inline const std::string* strict_key_in(const catalog::catalog_set& catalogs,
                                                      const catalog::verdict& found) {
  for (const std::string& key : found.declared)
    if (const auto setting = catalogs.keys().find(key);
        setting != catalogs.keys().end() && setting->second.strict)
      return &key;
  return nullptr;
}

CONFMAN_DECL failure may_force(const rights& who, const catalog::catalog_set& catalogs,
                               const catalog::verdict& found) {
  const std::string* const key = who.administer ? nullptr : strict_key_in(catalogs, found);
  if (key == nullptr) return {};
  return denial(
      who.role,
      "force a change of " + detail::quoted(*key) + ", for which a strict program requires `administer`",
      "administer");
}

CONFMAN_DECL failure write_validator::noted(const catalog::catalog_set& catalogs,
                                            const catalog::verdict& found, skipped_checks skipped,
                                            const rights& who) {
  if (skipped == skipped_checks::all) return may_force(who, catalogs, found);
  needs_trial = found.needs_trial && strict_key_in(catalogs, found) != nullptr;
  return found.as_failure();
}

CONFMAN_DECL failure write_validator::check(const map_view& map, std::string_view key,
                                            std::optional<std::string_view> value, skipped_checks skipped,
                                            const rights& who) {
  const catalog::catalog_set& catalogs = *catalogs_.refresh(map);
  needs_trial = false;
  is_covered = (skipped != skipped_checks::all || !who.administer) && catalogs.may_cover(key);
  if (!is_covered) return {};
  catalog::check_options options{.allow_staged = skipped == skipped_checks::staging};
  if (who.reads) options.may_read = std::cref(who.reads);
  const catalog::change one[] = {{key, value}};
  if (sees_all_of(who, catalogs, key))
    return noted(catalogs, catalog::check_changes(catalogs, one, map, options), skipped, who);
  return noted(catalogs, catalog::check_changes(catalogs, one, catalog::unknown_values(), options), skipped,
               who);
}

CONFMAN_DECL failure write_validator::check_items(const map_view& map, std::string_view items,
                                                  skipped_checks skipped, const rights& who) {
  const catalog::catalog_set& catalogs = *catalogs_.refresh(map);
  needs_trial = false;
  is_covered = (skipped != skipped_checks::all || !who.administer) && !catalogs.entries().empty() &&
               may_change(items, [&catalogs](std::string_view key) { return catalogs.may_cover(key); });
  if (!is_covered) return {};
  return noted(catalogs,
               check_for(who, catalogs, items, map, {.allow_staged = skipped == skipped_checks::staging}),
               skipped, who);
}

CONFMAN_DECL bool write_validator::knows(const map_view& map, std::string_view program,
                                         std::string_view version) {
  const auto& all = catalogs_.refresh(map)->entries();
  return std::any_of(all.begin(), all.end(), [&](const catalog::entry& one) {
    return one.content->program == program && one.content->version == version;
  });
}

}  // namespace confman::detail::control
