#pragma once

#include <algorithm>
#include <map>
#include <set>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

namespace two_phases {

inline constexpr std::uint8_t record_format = 1;
// The steps add at most this to a partition's own items: the records, with a name and a list of partitions.
inline constexpr std::size_t own_items = 3;
inline constexpr std::size_t own_bytes = 16 << 10;

[[nodiscard]] inline bool has_key(const transaction_item& item) noexcept {
  return item.kind <= item_kind::erase_below;
}

// Calls visit(branch, item) for all items but those that begin a branch.
template <class Visit>
void for_each_item(std::string_view items, Visit&& visit) {
  std::uint32_t branch = 0;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);)
    item.kind == item_kind::otherwise ? void(++branch) : visit(branch, item);
}

[[nodiscard]] inline std::set<std::string> locks_of(std::string_view items) {
  std::set<std::string> locks;
  for_each_item(items, [&](std::uint32_t, const transaction_item& item) {
    if (has_key(item))
      locks.insert(item.kind == item_kind::erase_below ? prefix_lock_key(item.key) : lock_key(item.key));
  });
  return locks;
}

// The branch's note, `condition`, the branch's changes, and the end of intent and locks.
[[nodiscard]] inline std::string resolution(std::string_view name, std::string_view items,
                                            std::optional<std::uint32_t> branch,
                                            const transaction_item& condition) {
  std::string step;
  for_each_item(items, [&](std::uint32_t of, const transaction_item& item) {
    if (item.kind != item_kind::note || !branch || (of != 0 && of != *branch)) return;
    step.clear();
    append_item(step, item);
  });
  append_item(step, condition);
  for_each_item(items, [&](std::uint32_t of, const transaction_item& item) {
    if (branch == of && has_key(item) && !item.expects()) append_item(step, item);
  });
  for (const std::string& lock : locks_of(items)) append_item(step, {item_kind::erase, lock, {}, 0});
  append_item(step, {item_kind::erase, intent_key(name), {}, 0});
  return step;
}

[[nodiscard]] inline failure refuse_item(const transaction_item& item) {
  if (item.kind == item_kind::owner)
    return {errc::bad_option,
            "owned_by(): a partitioned map has no leases (live sessions); remove the call, or keep ephemeral "
            "keys in a config_map"};
  if (item.kind == item_kind::erase_below && item.key == "/")
    return {errc::bad_option,
            "erase_below(\"/\"): a partitioned map can't erase the root, which also holds internal records; "
            "erase your subtrees one by one"};
  return has_key(item) ? refuse_reserved(item.key) : failure();
}

// Every step must be a transaction that can be applied: after the decision there is no way back.
[[nodiscard]] inline failure check_size(const transaction_part& part) {
  const std::set<std::string> locks = locks_of(part.items);
  std::size_t bytes = part.items.size() + own_bytes, items = locks.size() + own_items;
  for (const std::string& lock : locks) bytes += item_header_bytes + lock.size();
  for_each_item(part.items, [&](std::uint32_t, const transaction_item& item) {
    if (has_key(item) && !item.expects()) ++items;
  });
  if (items <= max_transaction_items && bytes <= max_transaction_bytes) return {};
  return {errc::bad_option, "the transaction is too large: it needs " + std::to_string(items) +
                                " items and " + std::to_string(bytes) + " bytes in partition " +
                                std::to_string(part.partition) + ", but the limits are " +
                                std::to_string(max_transaction_items) + " items and " +
                                std::to_string(max_transaction_bytes) +
                                " bytes; split it up. In a transaction across partitions, each key needs one "
                                "lock, and each lock or change counts as one item"};
}

// Returns the item's first and last partition. A subtree without a tag spans all partitions.
[[nodiscard]] inline std::pair<partition_id, partition_id> partitions_of(const transaction_item& item,
                                                                         std::uint32_t partitions) noexcept {
  if (item.kind == item_kind::erase_below && !hash_tag(item.key)) return {0, partitions - 1};
  const partition_id only = partition_of(item.key, partitions);
  return {only, only};
}

}  // namespace two_phases

CONFMAN_DECL std::string encode_intent(const intent_record& intent) {
  std::string bytes;
  bounded_writer out(bytes);
  out(two_phases::record_format, intent.home, intent.timeout, intent.items);
  return bytes;
}

CONFMAN_DECL std::string encode_decision(const decision_record& decision) {
  std::string bytes;
  bounded_writer out(bytes);
  out(two_phases::record_format, decision.branch, decision.timeout, decision.others);
  return bytes;
}

CONFMAN_DECL std::optional<intent_record> decode_intent(std::string_view bytes, std::uint32_t partitions) {
  std::uint8_t format = 0;
  intent_record intent;
  bounded_reader in(bytes);
  in(format, intent.home, intent.timeout, intent.items);
  if (!in.complete() || format != two_phases::record_format || intent.home >= partitions) return std::nullopt;
  return intent;
}

CONFMAN_DECL std::optional<decision_record> decode_decision(std::string_view bytes,
                                                            std::uint32_t partitions) {
  std::uint8_t format = 0;
  decision_record decision;
  bounded_reader in(bytes);
  in(format, decision.branch, decision.timeout, decision.others);
  if (!in.complete() || format != two_phases::record_format) return std::nullopt;
  for (const partition_id other : decision.others)
    if (other >= partitions) return std::nullopt;
  return decision;
}

CONFMAN_DECL std::string prepare_step(std::string_view name, const intent_record& intent,
                                      const decision_record* at_home) {
  std::string step;
  for (const std::string& lock : two_phases::locks_of(intent.items))
    append_item(step, {item_kind::put, lock, {}, 0});
  bool puts = false;
  two_phases::for_each_item(intent.items, [&](std::uint32_t, const transaction_item& item) {
    puts = puts || item.kind == item_kind::put;
  });
  // The first item tells whether it needs room: see needs_no_room().
  std::string own;
  append_item(own, {item_kind::put, intent_key(name), encode_intent(intent), 0});
  step = puts ? own + step : step + own;
  if (at_home) append_item(step, {item_kind::put, decision_key(name), encode_decision(*at_home), 0});
  return step;
}

CONFMAN_DECL std::string decide_step(std::string_view name, std::string_view items,
                                     const decision_record& undecided, std::optional<std::uint32_t> branch) {
  const std::string key = decision_key(name);
  std::string step = two_phases::resolution(name, items, branch,
                                            {item_kind::expect_value, key, encode_decision(undecided), 0});
  decision_record decided = undecided;
  decided.branch = branch;
  if (branch)
    append_item(step, {item_kind::put, key, encode_decision(decided), 0});
  else
    append_item(step, {item_kind::erase, key, {}, 0});
  return step;
}

CONFMAN_DECL std::string resolve_step(std::string_view name, std::string_view items,
                                      std::optional<std::uint32_t> branch) {
  return two_phases::resolution(name, items, branch, {item_kind::expect_present, intent_key(name), {}, 0});
}

CONFMAN_DECL std::string forget_step(std::string_view name) {
  std::string step;
  append_item(step, {item_kind::erase, decision_key(name), {}, 0});
  return step;
}

CONFMAN_DECL probe_result probe_intent(trie_ref root, std::string_view key) {
  const record* const found = key.starts_with(intent_prefix) ? find_record(root, key) : nullptr;
  const std::optional<intent_record> intent =
      found ? decode_intent(found->value(), max_partitions) : std::nullopt;
  if (!intent || wrong_transaction(intent->items)) return {};
  std::vector<std::string> expected(max_transaction_branches);
  std::uint32_t erases_below = 0;
  two_phases::for_each_item(intent->items, [&](std::uint32_t branch, const transaction_item& item) {
    if (item.expects()) append_item(expected[branch], item);
    if (item.kind == item_kind::erase_below) erases_below |= 1u << branch;
  });
  const auto applies = [](const transaction_plan& plan) {
    // The decision is one key more.
    return plan.what == transaction_plan::verdict::applies && plan.changes.size() < max_transaction_keys;
  };
  probe_result probed;
  for (std::uint32_t branch = 0; branch < max_transaction_branches; ++branch) {
    const transaction_plan plan = plan_transaction(expected[branch], root);
    if (branch == 0) probed.failed = static_cast<std::uint32_t>(plan.outcome.failed);
    if (applies(plan)) probed.holds |= 1u << branch;
    if ((erases_below >> branch & 1) == 0 ||
        applies(
            plan_transaction(resolve_step(key.substr(intent_prefix.size()), intent->items, branch), root)))
      probed.fits |= 1u << branch;
  }
  return probed;
}

CONFMAN_DECL failure refuse_reserved(std::string_view key) {
  if (!is_reserved_key(key)) return {};
  return {errc::key_not_a_path,
          "the key " + quoted(key) + " begins with " + quoted(reserved_prefix) +
              ", which a partitioned map reserves for internal records: choose another key"};
}

CONFMAN_DECL result<std::vector<transaction_part>> split_transaction(std::string_view items,
                                                                     std::uint32_t partitions) {
  if (const char* const wrong = wrong_transaction(items))
    return failure(errc::bad_command, std::string("the bytes are not a valid transaction: ") + wrong);
  std::map<partition_id, transaction_part> parts;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (failure refused = two_phases::refuse_item(item)) return refused;
    if (!two_phases::has_key(item)) continue;
    const auto [first, last] = two_phases::partitions_of(item, partitions);
    for (partition_id p = first; p <= last; ++p) parts[p].partition = p;
  }
  if (parts.empty())
    return failure(errc::bad_option, "the transaction is empty: add an expectation or a change");
  if (parts.size() == 1) return std::vector<transaction_part>(1, parts.begin()->second);
  std::uint32_t branch = 0, expectations = 0;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.kind == item_kind::otherwise) ++branch;
    if (!two_phases::has_key(item)) {
      for (auto& [p, part] : parts) append_item(part.items, item);
      continue;
    }
    const auto [first, last] = two_phases::partitions_of(item, partitions);
    for (partition_id p = first; p <= last; ++p) {
      transaction_part& part = parts[p];
      append_item(part.items, item);
      if (item.expects() && branch == 0) part.expectations.push_back(++expectations);
      if (item.expects() || item.kind == item_kind::erase_below) part.needs_probe = true;
    }
  }
  std::vector<transaction_part> sorted;
  for (auto& [p, part] : parts) {
    if (failure too_large = two_phases::check_size(part)) return too_large;
    sorted.push_back(std::move(part));
  }
  return sorted;
}

}  // namespace confman::detail
