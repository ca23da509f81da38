#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/partition/placement/shard_survivors.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"

namespace confman::detail {

// An online recovery restarts a partition far above its old log, whose replicas may have higher terms.
CONFMAN_DECL bool is_more_recent(version a, version b) noexcept {
  constexpr std::uint64_t restart_distance = least_restore_skip / 2;
  if (std::max(a.index, b.index) - std::min(a.index, b.index) >= restart_distance) return a.index > b.index;
  return a > b;
}

// Every majority includes one of half of the voters. The map names the voters only while nothing moves.
CONFMAN_DECL bool survivors_are_complete(const shard& s, std::size_t missing) noexcept {
  return !s.moving && 2 * missing <= s.replicas.size();
}

CONFMAN_DECL std::uint64_t count_partitioned_keys(const map_view& view) {
  std::uint64_t internal = 0;
  view.for_each_prefix(reserved_prefix, [&internal](const record&) { return ++internal != 0; });
  return view.size() - internal;
}

CONFMAN_DECL std::vector<open_transaction> list_transactions(const map_view& view, partition_id partition) {
  std::vector<open_transaction> all;
  view.for_each_prefix(intent_prefix, [&](const record& r) {
    const std::optional<intent_record> intent = decode_intent(r.value(), max_partitions);
    if (!intent || wrong_transaction(intent->items)) return true;
    all.push_back({std::string(r.key().substr(intent_prefix.size())), {intent->home, partition}, {}});
    transaction_item item;
    for (transaction_reader reader(intent->items); reader.next(item);)
      if (!item.expects() && item.kind <= item_kind::erase_below) all.back().keys.emplace_back(item.key);
    return true;
  });
  view.for_each_prefix(decision_prefix, [&](const record& r) {
    const std::optional<decision_record> decision = decode_decision(r.value(), max_partitions);
    if (!decision) return true;
    all.push_back({std::string(r.key().substr(decision_prefix.size())), decision->others, {}});
    all.back().partitions.push_back(partition);
    return true;
  });
  return all;
}

CONFMAN_DECL std::vector<open_transaction> find_doubtful(const std::vector<open_transaction>& records,
                                                         const std::vector<partition_id>& incomplete) {
  struct merged {
    std::set<partition_id> partitions;
    std::set<std::string> keys;
  };
  std::map<std::string, merged> all;
  for (const open_transaction& t : records) {
    merged& known = all[t.name];
    known.partitions.insert(t.partitions.begin(), t.partitions.end());
    known.keys.insert(t.keys.begin(), t.keys.end());
  }
  const auto is_incomplete = [&incomplete](partition_id p) {
    return std::binary_search(incomplete.begin(), incomplete.end(), p);
  };
  std::vector<open_transaction> doubtful;
  for (const auto& [name, t] : all)
    if (std::any_of(t.partitions.begin(), t.partitions.end(), is_incomplete))
      doubtful.push_back({name, {t.partitions.begin(), t.partitions.end()}, {t.keys.begin(), t.keys.end()}});
  return doubtful;
}

}  // namespace confman::detail
