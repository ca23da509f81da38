#pragma once

#include "confman/check/linearizability.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <numeric>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/check/detail/impl/map_model.ipp"
#include "confman/check/detail/impl/order_search.ipp"
#include "confman/check/writes.hpp"

namespace confman::check {
namespace detail {

// A set of keys that transactions connect, with all operations on them.
struct key_group {
  std::vector<std::string_view> keys;  // sorted
  std::vector<item> items;
  std::size_t operations = 0;
  std::deque<known_transaction> transactions;
};

// Adds a write as one of unknown outcome. A transaction adds one item for each branch.
inline void add_unknown(std::vector<item>& items, item i) {
  i.needed = false;
  i.returned = never;
  if (!i.transaction) return items.push_back(i);
  for (i.branch = 0; i.branch < i.transaction->branches.size(); ++i.branch) items.push_back(i);
}

// Returns the history as it was at `time`, when operations that returned later had no result yet.
inline std::vector<item> until(const std::vector<item>& items, std::int64_t time) {
  std::vector<item> early;
  for (const item& i : items) {
    if (i.called > time) continue;
    if (i.returned <= time || !i.needed)
      early.push_back(i);
    else if (i.op->is_write())
      add_unknown(early, i);
  }
  return early;
}

// Drops the results of items [from, to): a read disappears, and a write gets an unknown outcome.
inline std::vector<item> weaker(const std::vector<item>& items, std::size_t from, std::size_t to) {
  std::vector<item> weak;
  for (std::size_t at = 0; at < items.size(); ++at) {
    const item& i = items[at];
    if (at < from || at >= to || !i.needed)
      weak.push_back(i);
    else if (i.op->is_write() && !i.op->failed)
      add_unknown(weak, i);
  }
  return weak;
}

inline std::vector<item> smallest(std::vector<item> items, std::size_t keys, register_model model) {
  const search_limits few{200'000, std::size_t{64} << 20};
  const auto wrong = [&](const std::vector<item>& some) {
    return order_search(some, map_model(keys, model), few).run() == verdict::violation;
  };
  std::vector<std::int64_t> ends;
  for (const item& i : items)
    if (i.needed) ends.push_back(i.returned);
  std::sort(ends.begin(), ends.end());
  std::size_t good = 0;  // The first `good` returns do not show the violation.
  std::size_t bad = ends.size() - 1;
  while (good < bad) {
    const std::size_t middle = (good + bad) / 2;
    if (wrong(until(items, ends[middle])))
      bad = middle;
    else
      good = middle + 1;
  }
  if (std::vector<item> early = until(items, ends[bad]); wrong(early)) items = std::move(early);
  // A long history gets fewer tries, so the result may keep operations that the violation does not need.
  std::size_t tries = std::clamp<std::size_t>(5'000'000 / items.size(), 20, 400);
  for (std::size_t size = (items.size() + 1) / 2; size > 0 && tries > 0; size /= 2) {
    for (std::size_t from = 0; from < items.size() && tries > 0; from += size) {
      std::vector<item> weak = weaker(items, from, from + size);
      --tries;
      if (wrong(weak)) items = std::move(weak);
    }
  }
  return items;
}

// Puts each operation into the group of its keys.
class grouping {
 public:
  grouping(const history& all, std::vector<finding>& findings) {
    for (const logical_write& w : writes_of(all, findings))
      if (w.end != outcome::refused)
        items_.push_back({&all[w.operation], w.operation, w.end == outcome::answered, w.called, w.returned});
    for (std::size_t at = 0; at < all.size(); ++at) {
      const operation& op = all[at];
      if (op.kind == operation_kind::get && op.mode == read_mode::linearizable && op.end == outcome::answered)
        items_.push_back({&op, at, true, op.called, op.returned});
    }
    std::stable_sort(items_.begin(), items_.end(),
                     [](const item& a, const item& b) { return a.called < b.called; });
  }

  [[nodiscard]] std::deque<key_group> groups() {
    for (const item& i : items_) for_each_name(*i.op, [this](std::string_view key) { keys_[key] = {}; });
    std::uint32_t number = 0;
    for (auto& [name, key] : keys_) key.number = number++;
    parents_.resize(keys_.size());
    std::iota(parents_.begin(), parents_.end(), 0);
    for (const item& i : items_)
      if (i.op->kind == operation_kind::transaction) connect(*i.op);
    std::deque<key_group> groups;
    std::unordered_map<std::uint32_t, key_group*> by_root;
    for (auto& [name, key] : keys_) {
      key_group*& group = by_root[root_of(key.number)];
      if (!group) group = &groups.emplace_back();
      key.group = group;
      key.place = static_cast<std::uint32_t>(group->keys.size());
      group->keys.push_back(name);
    }
    for (const item& i : items_) add(i);
    return groups;
  }

 private:
  struct known_key {
    std::uint32_t number = 0;
    std::uint32_t place = 0;  // the index in its group
    key_group* group = nullptr;
  };
  using keys = std::map<std::string_view, known_key>;

  // Visits the keys that an operation names, but not those under an erased prefix.
  template <class Visit>
  static void for_each_name(const operation& op, Visit&& visit) {
    if (op.kind != operation_kind::transaction) return visit(op.key);
    for (const transaction_branch& b : op.branches) {
      for (const expectation& e : b.expected) visit(e.key);
      for (const edit& e : b.edits)
        if (e.what != edit::kind::erase_below) visit(e.key);
    }
  }
  template <class Visit>
  void for_each_below(std::string_view directory, Visit&& visit) {
    for (auto k = keys_.lower_bound(directory); k != keys_.end() && k->first.starts_with(directory); ++k)
      visit(k->second);
  }
  // Visits all keys that a transaction may read or change.
  template <class Visit>
  void for_each_key(const operation& op, Visit&& visit) {
    for_each_name(op, [&](std::string_view key) { visit(keys_.find(key)->second); });
    for (const transaction_branch& b : op.branches)
      for (const edit& e : b.edits)
        if (e.what == edit::kind::erase_below) for_each_below(e.key, visit);
  }

  std::uint32_t root_of(std::uint32_t key) {
    while (parents_[key] != key) key = parents_[key] = parents_[parents_[key]];
    return key;
  }
  void connect(const operation& op) {
    const known_key* first = nullptr;
    for_each_key(op, [&](const known_key& key) {
      if (first) parents_[root_of(key.number)] = root_of(first->number);
      first = &key;
    });
  }

  void add(item i) {
    key_group* group = nullptr;
    if (i.op->kind == operation_kind::transaction) {
      for_each_key(*i.op, [&](const known_key& key) { group = key.group; });
      if (!group) return;  // The transaction touches no key that the history names.
      i.transaction = &group->transactions.emplace_back(number_keys(*i.op));
      i.branch = i.op->applied;
    } else {
      const known_key& key = keys_.find(i.op->key)->second;
      group = key.group;
      i.key = key.place;
    }
    ++group->operations;
    if (i.needed)
      group->items.push_back(i);
    else
      add_unknown(group->items, i);
  }

  [[nodiscard]] known_transaction number_keys(const operation& op) {
    known_transaction numbered;
    for (const transaction_branch& b : op.branches) {
      auto& to = numbered.branches.emplace_back();
      for (const expectation& e : b.expected)
        to.conditions.push_back({e.what, keys_.find(e.key)->second.place, e.revision, &e.value});
      std::map<std::uint32_t, const std::string*> left;
      for (const edit& e : b.edits) {
        if (e.what == edit::kind::erase_below)
          for_each_below(e.key, [&left](const known_key& key) { left[key.place] = nullptr; });
        else
          left[keys_.find(e.key)->second.place] = e.what == edit::kind::put ? &e.value : nullptr;
      }
      for (const auto& [key, value] : left) to.changes.push_back({key, value});
    }
    for_each_key(op, [&numbered](const known_key& key) { numbered.keys.push_back(key.place); });
    std::sort(numbered.keys.begin(), numbered.keys.end());
    numbered.keys.erase(std::unique(numbered.keys.begin(), numbered.keys.end()), numbered.keys.end());
    return numbered;
  }

  std::vector<item> items_;
  keys keys_;
  std::vector<std::uint32_t> parents_;
};

// Numbers the values that were read or expected, and records the revisions at which they were seen.
class value_numbers {
 public:
  explicit value_numbers(const std::vector<item>& items) {
    for (const item& i : items) {
      if (i.op->kind == operation_kind::get && i.op->revision != 0) {
        place& seen = know(i.op->found);
        seen.revision = std::min(seen.revision, i.op->revision);
      }
      for (const transaction_branch& b : i.op->branches)
        for (const expectation& e : b.expected)
          if (e.what == expectation::kind::value) (void)know(e.value);
    }
  }

  void give_to(item& i) const {
    const operation& op = *i.op;
    if (op.kind != operation_kind::transaction) {
      const place p = of(op.is_write() ? op.value : op.found);
      i.value = p.number;
      i.hint = 2 * (i.needed ? op.version.index : p.revision) + (op.is_write() ? 0 : 1);
      return;
    }
    i.hint = 2 * (i.needed ? op.version.index : place{}.revision);
    for (known_transaction::branch& b : i.transaction->branches) {
      for (auto& e : b.conditions) e.value = of(*e.text).number;
      for (auto& c : b.changes)
        if (c.text) c.value = of(*c.text).number;
    }
    if (i.needed) return;
    for (const auto& c : i.transaction->branches[i.branch].changes)
      if (c.text) i.hint = std::min(i.hint, 2 * of(*c.text).revision);
  }

 private:
  struct place {
    std::uint32_t number = 0;
    std::uint64_t revision = ~std::uint64_t{0} >> 2;
  };

  place& know(std::string_view value) {
    const auto [known, added] = values_.try_emplace(value);
    if (added) known->second.number = static_cast<std::uint32_t>(values_.size());
    return known->second;
  }
  [[nodiscard]] place of(std::string_view value) const {
    const auto known = values_.find(value);
    return known == values_.end() ? place{} : known->second;
  }

  std::unordered_map<std::string_view, place> values_;
};

}  // namespace detail

CONFMAN_DECL report check_linearizability(const history& all, register_model model,
                                          const search_limits& limits) {
  report end;
  search_limits left = limits;
  for (detail::key_group& group : detail::grouping(all, end.findings).groups()) {
    const detail::value_numbers values(group.items);
    for (detail::item& i : group.items) values.give_to(i);
    detail::order_search search(group.items, detail::map_model(group.keys.size(), model), left);
    const verdict found = search.run();
    end.checked += group.operations;
    end.steps += search.steps();
    left.max_steps -= std::min(left.max_steps, search.steps());
    std::string keys(group.keys.front());
    if (group.keys.size() > 1)
      keys += fmt::format(" and {} other keys that share transactions with it", group.keys.size() - 1);
    if (found == verdict::undecided)
      end.why = fmt::format(
          "the search for a valid order of the operations on {} reached its limit after {} steps: raise the "
          "limits, or check a shorter history",
          keys, search.steps());
    if (found != verdict::violation) continue;
    finding why{"linearizability",
                fmt::format("no sequential order of the operations on {} explains their results", keys),
                {}};
    for (const detail::item& i : detail::smallest(group.items, group.keys.size(), model))
      if (i.needed) why.operations.push_back(i.id);
    end.findings.push_back(std::move(why));
  }
  end.end = !end.findings.empty() ? verdict::violation : end.why.empty() ? verdict::good : verdict::undecided;
  return end;
}

}  // namespace confman::check
