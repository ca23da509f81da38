// Searches for an order of operations that explains their results under a given model.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <unordered_set>
#include <utility>
#include <vector>

#include "confman/check/linearizability.hpp"

namespace confman::check {
namespace detail {

// A transaction whose keys and values are numbered, with the net changes of each branch.
struct known_transaction {
  struct expected {
    expectation::kind what = expectation::kind::revision;
    std::uint32_t key = 0;
    std::uint64_t revision = 0;
    const std::string* text = nullptr;
    std::uint32_t value = 0;
  };
  struct change {
    std::uint32_t key = 0;
    const std::string* text = nullptr;  // null: erased
    std::uint32_t value = 0;
  };
  struct branch {
    std::vector<expected> conditions;
    std::vector<change> changes;  // each key once
  };
  std::vector<branch> branches;
  std::vector<std::uint32_t> keys;  // the keys that it may read or change, sorted
};

// An operation of a key group. Values are numbered. All values that were never read or expected are 0, which
// makes their writes interchangeable.
struct item {
  const operation* op = nullptr;
  std::size_t id = 0;  // in the history
  bool needed = true;  // false: outcome unknown
  std::int64_t called = 0;
  std::int64_t returned = never;
  // The log position that its result or an observer suggests. The search tries this position first, but does
  // not rely on it.
  std::uint64_t hint = ~std::uint64_t{0};
  std::uint32_t key = 0;    // in the group
  std::uint32_t value = 0;  // written or read
  known_transaction* transaction = nullptr;
  // The branch that a transaction applies. If the outcome is unknown, each branch is a separate item, and at
  // most one of them may take effect.
  std::size_t branch = 0;
};

[[nodiscard]] inline bool concerns(const item& i, std::uint32_t key) {
  if (!i.transaction) return i.key == key;
  return std::binary_search(i.transaction->keys.begin(), i.transaction->keys.end(), key);
}
[[nodiscard]] inline bool share_key(const item& a, const item& b) {
  if (!a.transaction) return concerns(b, a.key);
  return std::any_of(a.transaction->keys.begin(), a.transaction->keys.end(),
                     [&b](std::uint32_t key) { return concerns(b, key); });
}

// Remembers each set of ordered operations and the resulting state. In the bitset of needed operations, words
// before `low_` are full and words after `high_` are empty, so only the words between are stored.
class order_memo {
 public:
  order_memo(std::size_t needed, std::size_t unknown)
      : needed_(needed / 64 + 1), unknown_(unknown / 64 + 1) {}

  void set(bool needed, std::size_t at) {
    (needed ? needed_ : unknown_)[at / 64] |= std::uint64_t{1} << at % 64;
    if (!needed) return;
    high_ = std::max(high_, at / 64);
    while (low_ + 1 < needed_.size() && needed_[low_] == ~std::uint64_t{0}) ++low_;
  }
  void clear(bool needed, std::size_t at) {
    (needed ? needed_ : unknown_)[at / 64] &= ~(std::uint64_t{1} << at % 64);
    if (!needed) return;
    low_ = std::min(low_, at / 64);
    while (high_ > 0 && needed_[high_] == 0) --high_;
  }
  [[nodiscard]] bool has_unknown(std::size_t at) const { return (unknown_[at / 64] >> at % 64 & 1) != 0; }

  // Records the current set with `state`. Returns false if it was already recorded.
  [[nodiscard]] bool remember(const std::array<std::uint64_t, 4>& state) {
    std::string key;
    const auto add = [&key](std::uint64_t word) {
      key.append(reinterpret_cast<const char*>(&word), sizeof word);
    };
    for (const std::uint64_t word : state) add(word);
    add(low_);
    for (std::size_t w = low_; w <= high_; ++w) add(needed_[w]);
    add(0);
    for (const std::uint64_t word : unknown_) add(word);
    bytes_ += key.size() + 80;
    return seen_.insert(std::move(key)).second;
  }
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

 private:
  std::vector<std::uint64_t> needed_;
  std::vector<std::uint64_t> unknown_;
  std::size_t low_ = 0;
  std::size_t high_ = 0;
  std::size_t bytes_ = 0;
  std::unordered_set<std::string> seen_;
};

// The items must be sorted by call time. `Model` provides:
//   bool apply(const item&)   applies the item if it can come next, and returns whether it did
//   void take_back()          undoes the last applied item
//   fingerprint()             returns three words that identify the state
//   by_place()                returns whether only the order of the log positions is possible
//
// A write of unknown outcome commutes with operations on other keys. It is therefore only placed directly
// before an operation that shares a key, or before a later write of unknown outcome, since a transaction may
// need both.
template <class Model>
class order_search {
 public:
  order_search(const std::vector<item>& items, Model model, const search_limits& limits)
      : items_(items),
        model_(std::move(model)),
        limits_(limits),
        memo_(needed_of(items), items.size() - needed_of(items)) {
    build();
  }

  [[nodiscard]] verdict run() {
    levels_.emplace_back();
    while (left_ > 0) {
      if (steps_ > limits_.max_steps || memo_.bytes() > limits_.max_bytes) return verdict::undecided;
      if (const std::size_t n = next_call(); n != none) {
        if (try_call(n)) levels_.emplace_back();
      } else {
        if (order_.empty()) return verdict::violation;
        take_back();
        levels_.pop_back();
      }
    }
    return verdict::good;
  }
  [[nodiscard]] std::uint64_t steps() const noexcept { return steps_; }

 private:
  static constexpr std::size_t none = static_cast<std::size_t>(-1);
  struct node {
    std::size_t item = 0;
    bool end = false;
    std::size_t other = none;  // the return that belongs to a call
    std::size_t before = 0;
    std::size_t behind = 0;
  };
  using rank = std::pair<std::uint64_t, std::size_t>;

  [[nodiscard]] static std::size_t needed_of(const std::vector<item>& items) {
    return static_cast<std::size_t>(
        std::count_if(items.begin(), items.end(), [](const item& i) { return i.needed; }));
  }
  [[nodiscard]] rank rank_of(std::size_t n) const { return {items_[list_[n].item].hint, n}; }

  void build() {
    list_.push_back({});
    std::map<std::tuple<operation_kind, std::uint32_t, std::uint32_t, std::uint64_t>, std::size_t> last_like;
    std::map<std::size_t, std::vector<std::size_t>> branches;
    std::size_t unknown = 0;
    for (std::size_t i = 0; i < items_.size(); ++i) {
      const item& it = items_[i];
      number_.push_back(it.needed ? left_++ : unknown++);
      twin_.push_back(none);
      list_.push_back({i, false, none, 0, 0});
      if (it.needed) {
        list_.push_back({i, true, none, 0, 0});
      } else if (it.transaction) {
        branches[it.id].push_back(i);
      } else {
        const auto [like, first] = last_like.try_emplace({it.op->kind, it.key, it.value, it.op->expect}, i);
        if (!first) twin_[i] = std::exchange(like->second, i);
      }
    }
    rivals_.resize(items_.size());
    for (const auto& [id, all] : branches)
      for (const std::size_t one : all)
        for (const std::size_t other : all)
          if (one != other) rivals_[one].push_back(number_[other]);
    const auto time = [this](const node& n) {
      return n.end ? items_[n.item].returned : items_[n.item].called;
    };
    std::stable_sort(list_.begin() + 1, list_.end(), [&](const node& a, const node& b) {
      return std::pair{time(a), a.end} < std::pair{time(b), b.end};
    });
    std::vector<std::size_t> call_of(items_.size());
    std::size_t last = 0;
    for (std::size_t n = 1; n < list_.size(); ++n) {
      if (!items_[list_[n].item].needed) {
        waiting_.insert(rank_of(n));
        continue;
      }
      list_[n].before = std::exchange(last, n);
      list_[list_[n].before].behind = n;
      if (list_[n].end)
        list_[call_of[list_[n].item]].other = n;
      else
        call_of[list_[n].item] = n;
    }
    list_[0].before = last;
    list_[last].behind = 0;
  }

  void unlink(std::size_t n) {
    list_[list_[n].before].behind = list_[n].behind;
    list_[list_[n].behind].before = list_[n].before;
  }
  void relink(std::size_t n) { list_[list_[n].before].behind = list_[list_[n].behind].before = n; }

  // The candidates for one position of the order, the most likely first.
  struct level {
    std::vector<std::size_t> calls;
    std::size_t next = 0;
    unsigned stage = 0;
  };
  static constexpr unsigned stages = 4;

  [[nodiscard]] std::size_t next_call() {
    level& at = levels_.back();
    while (at.next == at.calls.size()) {
      if (at.stage == stages) return none;
      at.next = 0;
      at.calls.clear();
      fill(at, at.stage++);
    }
    return at.calls[at.next++];
  }

  // Stage 0 adds the writes of unknown outcome that were seen earlier, then the call with the smallest hint.
  // Stage 1 adds other writes of unknown outcome that share a key with that call. Later stages add the rest.
  void fill(level& at, unsigned stage) {
    std::vector<rank> known;
    std::size_t end = list_[0].behind;
    for (; !list_[end].end; end = list_[end].behind, ++steps_) known.push_back(rank_of(end));
    if (known.empty()) return;
    std::sort(known.begin(), known.end());
    const rank first = known.front();
    const item& likeliest = items_[list_[first.second].item];
    const item* const last = order_.empty() ? nullptr : &items_[list_[order_.back()].item];
    const auto add = [&](std::size_t n) {
      const item& next = items_[list_[n].item];
      if (!last || last->needed || share_key(*last, next) ||
          (!next.needed && rank_of(order_.back()) < rank_of(n)))
        at.calls.push_back(n);
    };
    if (stage == 2) {
      for (std::size_t i = 1; i < known.size() && !model_.by_place(); ++i) add(known[i].second);
      return;
    }
    for (auto w = stage == 0 ? waiting_.begin() : waiting_.upper_bound(first);
         w != waiting_.end() && (stage != 0 || *w < first); ++w, ++steps_)
      if (w->second < end &&
          (stage == 0 || share_key(items_[list_[w->second].item], likeliest) == (stage == 1)))
        add(w->second);
    if (stage == 0) add(first.second);
  }

  [[nodiscard]] bool try_call(std::size_t n) {
    const std::size_t i = list_[n].item;
    // Interchangeable writes are only tried in their original order.
    if (twin_[i] != none && !memo_.has_unknown(number_[twin_[i]])) return false;
    for (const std::size_t rival : rivals_[i])
      if (memo_.has_unknown(rival)) return false;
    if (!model_.apply(items_[i])) return false;
    memo_.set(items_[i].needed, number_[i]);
    const auto [low, middle, high] = model_.fingerprint();
    // If the last item has an unknown outcome, it restricts the next one, so it is part of the state.
    if (!memo_.remember({low, middle, high, items_[i].needed ? 0 : i + 1})) {
      memo_.clear(items_[i].needed, number_[i]);
      model_.take_back();
      return false;
    }
    order_.push_back(n);
    if (items_[i].needed) {
      unlink(n);
      unlink(list_[n].other);
      --left_;
    } else {
      waiting_.erase(rank_of(n));
    }
    return true;
  }

  // Removes the last call from the order.
  void take_back() {
    const std::size_t n = order_.back();
    order_.pop_back();
    model_.take_back();
    const std::size_t i = list_[n].item;
    memo_.clear(items_[i].needed, number_[i]);
    if (items_[i].needed) {
      relink(list_[n].other);
      relink(n);
      ++left_;
    } else {
      waiting_.insert(rank_of(n));
    }
  }

  const std::vector<item>& items_;
  Model model_;
  const search_limits& limits_;
  order_memo memo_;
  std::vector<node> list_;           // the first is the head of the ring, in which the needed ones are linked
  std::set<rank> waiting_;           // calls of unknown outcome that aren't ordered
  std::vector<std::size_t> number_;  // of an item among the needed, or the unknown
  std::vector<std::size_t> twin_;    // the interchangeable write that must precede this one
  std::vector<std::vector<std::size_t>> rivals_;  // numbers of the other branches of an unknown transaction
  std::vector<std::size_t> order_;
  std::vector<level> levels_;  // one more than are ordered
  std::size_t left_ = 0;
  std::uint64_t steps_ = 0;
};

}  // namespace detail
}  // namespace confman::check
