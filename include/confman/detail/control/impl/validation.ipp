#pragma once

#include <algorithm>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/control/validation.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail::control {

// A field is checked together with the other fields, so the caller must be allowed to read all of them. An
// undeclared key in a closed directory is also compared with its stored value.
[[nodiscard]] inline bool sees_all_of(const rights& who, const catalog::catalog_set& catalogs,
                                      std::string_view key) {
  if (!who.reads) return true;
  const auto over = catalogs.settings_over(key);
  if (over.empty()) return catalogs.closed_over(key) == nullptr || who.reads(key);
  return std::all_of(over.begin(), over.end(), [&who](const auto* one) { return who.reads(one->first); });
}

// Checks changes as if the map had only the keys that they erase. Otherwise a message could quote a stored
// field, and the exemption of unchanged values would confirm a guess.
[[nodiscard]] inline catalog::verdict check_without_values(const catalog::catalog_set& catalogs,
                                                           std::span<const catalog::change> changes,
                                                           const catalog::check_options& options) {
  catalog::value_map assumed;
  for (const catalog::change& one : changes)
    if (!one.value) assumed.emplace(one.key, "");
  for (const catalog::change& one : changes)
    if (one.value && !assumed.empty()) assumed.erase(std::string(one.key));
  return catalog::check_changes(catalogs, changes, assumed, options);
}

[[nodiscard]] inline catalog::verdict check_without_values(const catalog::catalog_set& catalogs,
                                                           std::string_view items,
                                                           const catalog::check_options& options) {
  std::vector<std::vector<catalog::change>> branches(1);
  bool owned = false, first_owned = false;  // Later branches inherit the owner of the first.
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.kind == item_kind::otherwise) {
      branches.emplace_back();
      owned = first_owned;
    } else if (item.kind == item_kind::owner) {
      owned = true;
      first_owned = first_owned || branches.size() == 1;
    } else if (item.kind == item_kind::put) {
      branches.back().push_back({item.key, item.value, owned});
    } else if (item.kind == item_kind::erase) {
      branches.back().push_back({item.key});
    } else if (item.kind == item_kind::erase_below) {
      // An erase is refused only if it changes a staged setting, so the first such setting decides.
      const auto staged = std::find_if(
          catalogs.keys().begin(), catalogs.keys().end(),
          [&item](const auto& one) { return one.second.staged && one.first.starts_with(item.key); });
      if (staged != catalogs.keys().end()) branches.back().push_back({staged->first});
    }
  }
  catalog::verdict all;
  std::set<std::string> declared;
  for (const auto& changes : branches) {
    catalog::verdict next = check_without_values(catalogs, changes, options);
    declared.insert(next.declared.begin(), next.declared.end());
    all.needs_trial = all.needs_trial || next.needs_trial;
    if (all.warnings.empty()) all.warnings = std::move(next.warnings);
    if (!all.refusals.empty()) continue;
    all.refusals = std::move(next.refusals);
    all.unlisted = next.unlisted;
  }
  all.declared.assign(declared.begin(), declared.end());
  return all;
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
      return check_without_values(catalogs, items, options);
  }
  return catalog::check_transaction(catalogs, items, map, options);
}

CONFMAN_DECL failure write_validator::check(const map_view& map, std::string_view key,
                                            std::optional<std::string_view> value, skipped_checks skipped,
                                            const rights& who) {
  const catalog::catalog_set& catalogs = *catalogs_.refresh(map);
  if (skipped == skipped_checks::all || catalogs.entries().empty()) return {};
  catalog::check_options options{.allow_staged = skipped == skipped_checks::staging};
  if (who.reads) options.may_read = std::cref(who.reads);
  const catalog::change one[] = {{key, value}};
  if (sees_all_of(who, catalogs, key))
    return catalog::check_changes(catalogs, one, map, options).as_failure();
  return check_without_values(catalogs, one, options).as_failure();
}

CONFMAN_DECL failure write_validator::check_items(const map_view& map, std::string_view items,
                                                  skipped_checks skipped, const rights& who) {
  const catalog::catalog_set& catalogs = *catalogs_.refresh(map);
  if (skipped == skipped_checks::all || catalogs.entries().empty()) return {};
  return check_for(who, catalogs, items, map, {.allow_staged = skipped == skipped_checks::staging})
      .as_failure();
}

}  // namespace confman::detail::control
