#pragma once

#include "confman/detail/map/transaction_plan.hpp"

namespace confman::detail {

[[nodiscard]] inline bool holds(const transaction_item& expected, trie_ref root) noexcept {
  const record* const found = find_record(root, expected.key);
  switch (expected.kind) {
    case item_kind::expect_revision:
      return (found ? found->modify_revision() : 0) == expected.revision;
    case item_kind::expect_value:
      return found && found->value() == expected.value;
    default:
      return found != nullptr;
  }
}

[[nodiscard]] inline bool is_below(std::string_view key, std::string_view directory) noexcept {
  return key.substr(0, directory.size()) == directory;
}

// Also what the transaction itself has put there before. False: too many keys.
[[nodiscard]] inline bool erase_below(std::string_view directory, trie_ref root, transaction_plan& plan) {
  for (auto at = plan.changes.lower_bound(directory);
       at != plan.changes.end() && is_below(at->first, directory); ++at, ++plan.lookups)
    at->second.reset();
  const auto fits = [&plan] {
    return plan.changes.size() <= max_transaction_keys && plan.lookups <= max_transaction_lookups;
  };
  scan(root, directory, {}, [&](const record& r) {
    plan.changes.try_emplace(r.key());
    ++plan.lookups;
    return fits();
  });
  return fits();
}

[[nodiscard]] inline bool add_change(const transaction_item& item, trie_ref root, transaction_plan& plan) {
  if (item.kind == item_kind::erase_below) return erase_below(item.key, root, plan);
  std::optional<std::string_view>& change = plan.changes[item.key];
  if (item.kind == item_kind::put)
    change = item.value;
  else
    change.reset();
  return plan.changes.size() <= max_transaction_keys;
}

// Takes an item that changes no key: the owner, or a part of the note.
inline void take_description(const transaction_item& item, transaction_plan& plan) noexcept {
  if (item.kind == item_kind::owner) {
    plan.owner = item.revision;
  } else {
    plan.actor = item.key;
    plan.comment = item.value;
  }
}

CONFMAN_DECL transaction_plan plan_transaction(std::string_view items, trie_ref plain_root,
                                               trie_ref system_root) {
  transaction_plan plan;
  transaction_item item;
  // The first branch whose expectations hold.
  std::string_view branch = items;
  std::uint64_t number = 0, expectation = 0;
  bool good = true;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.kind == item_kind::otherwise) {
      if (good) break;
      ++number;
      good = true;
      branch = reader.rest();
    } else if (item.describes()) {
      if (number == 0) take_description(item, plan);
    } else if (item.expects()) {
      ++expectation;
      const trie_ref root = is_system_key(item.key) ? system_root : plain_root;
      if (!good || holds(item, root)) continue;
      good = false;
      if (number == 0) plan.outcome.failed = expectation;
    }
  }
  if (!good) return plan;
  plan.outcome.branch = number;
  for (transaction_reader reader(branch); reader.next(item) && item.kind != item_kind::otherwise;) {
    if (item.describes()) take_description(item, plan);
    if (item.describes() || item.expects() || add_change(item, plain_root, plan)) continue;
    plan.what = transaction_plan::verdict::too_many_keys;
    plan.changes.clear();
    return plan;
  }
  plan.what = transaction_plan::verdict::applies;
  return plan;
}

}  // namespace confman::detail
