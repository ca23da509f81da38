// A right map of few keys whose clients commit transactions, and a search through all orders of what they
// were answered that shares nothing with the checkers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "check/recorded_map.hpp"

namespace confman_test {

struct recording {
  std::size_t count = 5;
  std::int64_t spread = 40;  // calls begin and end up to so long before and after they take effect
  unsigned unknown = 0;      // percent of the writes
  unsigned keys = 3;
  // The first transaction may change every key, so that a search can't look at one key alone.
  bool connected = true;
};

// What a transaction expects, of a state as it is.
[[nodiscard]] inline bool holds(const state& now, const expectation& e) {
  const auto found = now.find(e.key);
  if (e.what == expectation::kind::revision)
    return (found == now.end() ? 0 : found->second.revision) == e.revision;
  return found != now.end() && (e.what == expectation::kind::present || found->second.value == e.value);
}

inline void make(state& now, const std::vector<edit>& edits, std::uint64_t revision) {
  for (const edit& e : edits) {
    if (e.what == edit::kind::put) now[e.key] = {revision, e.value};
    if (e.what == edit::kind::erase) now.erase(e.key);
    if (e.what == edit::kind::erase_below)
      std::erase_if(now, [&e](const auto& entry) { return entry.first.starts_with(e.key); });
  }
}

class recorded_transactions {
 public:
  recorded_transactions(dice& d, const recording& how) : dice_(d), how_(how) {}

  [[nodiscard]] history record() {
    history all;
    for (std::size_t k = 1; k <= how_.count; ++k) {
      const bool connects = k == 1 && how_.connected;
      operation op = draw(k, connects);
      op.line = k;
      op.client = dice_() % 5;
      op.called = static_cast<std::int64_t>(k * 10) - some_time();
      op.returned = static_cast<std::int64_t>(k * 10) + 1 + some_time();
      op.end = outcome::answered;
      const bool lost = op.is_write() && !connects && dice_() % 100 < how_.unknown;
      if (!lost || dice_() % 2 == 0) execute(op);
      if (lost) forget_outcome(op);
      all.push_back(std::move(op));
    }
    return all;
  }

 private:
  [[nodiscard]] std::int64_t some_time() {
    return static_cast<std::int64_t>(dice_() % static_cast<std::uint64_t>(how_.spread));
  }
  // Every other key is below "/d/".
  [[nodiscard]] std::string some_key() {
    const std::uint64_t key = dice_() % how_.keys;
    return (key % 2 == 0 ? "/" : "/d/") + std::to_string(key);
  }

  operation draw(std::size_t k, bool connects) {
    operation op;
    op.kind = operation_kind::transaction;
    if (connects) {
      op.branches = {{{}, {{edit::kind::erase_below, "/", ""}}}};
      return op;
    }
    const std::string value = "v" + std::to_string(k);
    if (dice_() % 3 == 0) {
      op.branches.push_back(draw_branch(value));
      if (dice_() % 3 == 0) op.branches.push_back(draw_branch(value + "+"));
      return op;
    }
    op.kind = static_cast<operation_kind>(dice_() % 4);
    op.key = some_key();
    if (op.kind == operation_kind::put || op.kind == operation_kind::cas) op.value = value;
    if (op.kind == operation_kind::cas) op.expect = dice_() % 4 == 0 ? 3 : now_[op.key].revision;
    return op;
  }

  // It names at least one key: others say nothing that a search could judge.
  transaction_branch draw_branch(const std::string& value) {
    transaction_branch b;
    for (std::uint64_t n = 1 + dice_() % 2; n != 0; --n) {
      expectation e;
      e.what = static_cast<expectation::kind>(dice_() % 3);
      e.key = some_key();
      const auto found = now_.find(e.key);
      const bool there = found != now_.end() && dice_() % 5 != 0;
      if (e.what == expectation::kind::revision)
        e.revision = there ? found->second.revision : dice_() % 2 * 4;
      if (e.what == expectation::kind::value) e.value = there ? found->second.value : "other";
      b.expected.push_back(std::move(e));
    }
    for (std::uint64_t n = dice_() % 4; n != 0; --n) {
      const std::uint64_t kind = dice_() % 8;
      if (kind == 0)
        b.edits.push_back({edit::kind::erase_below, "/d/", ""});
      else if (kind < 3)
        b.edits.push_back({edit::kind::erase, some_key(), ""});
      else
        b.edits.push_back({edit::kind::put, some_key(), value});
    }
    return b;
  }

  void execute(operation& op) {
    std::erase_if(now_, [](const auto& entry) { return entry.second.revision == 0; });
    const auto found = now_.find(op.key);
    const held before = found == now_.end() ? held{} : found->second;
    if (op.kind == operation_kind::get) {
      op.version = {1, index_};
      op.revision = before.revision;
      op.found = before.value;
      return;
    }
    op.version = {1, ++index_};
    if (op.kind == operation_kind::transaction) return commit(op);
    op.failed = op.kind == operation_kind::cas && op.expect != before.revision;
    op.revision = op.failed ? before.revision : index_;
    if (op.failed) return;
    op.previous_revision = before.revision;
    if (op.kind == operation_kind::erase)
      now_.erase(op.key);
    else
      now_[op.key] = {index_, op.value};
  }

  void commit(operation& op) {
    const auto& first = op.branches.front().expected;
    const auto unmet =
        std::find_if(first.begin(), first.end(), [this](const expectation& e) { return !holds(now_, e); });
    if (unmet != first.end()) op.unmet = static_cast<std::size_t>(unmet - first.begin()) + 1;
    const auto chosen =
        std::find_if(op.branches.begin(), op.branches.end(), [this](const transaction_branch& b) {
          return std::all_of(b.expected.begin(), b.expected.end(),
                             [this](const expectation& e) { return holds(now_, e); });
        });
    op.failed = chosen == op.branches.end();
    if (op.failed) return;
    op.applied = static_cast<std::size_t>(chosen - op.branches.begin());
    op.revision = index_;
    make(now_, chosen->edits, index_);
  }

  dice& dice_;
  recording how_;
  std::uint64_t index_ = 5;
  state now_;
};

// All orders that agree with real time, over the whole map. By revision they must also agree with the places
// of the answers; by value a revision says only whether there is a key, and writes of unknown outcome may
// happen or not.
class orders_of_transactions {
 public:
  orders_of_transactions(const history& all, bool by_revision)
      : all_(all), by_revision_(by_revision), done_(all.size()) {}

  [[nodiscard]] bool search(const state& now = {}, std::uint64_t last = 0) {
    return try_each_next(all_, done_, [&](const operation& op) { return step(op, now, last); });
  }

 private:
  [[nodiscard]] bool known(const operation& op) const { return op.end == outcome::answered; }
  [[nodiscard]] bool same(std::uint64_t said, std::uint64_t revision) const {
    return by_revision_ ? said == revision : (said != 0) == (revision != 0);
  }

  [[nodiscard]] bool step(const operation& op, const state& now, std::uint64_t last) {
    const std::uint64_t at = op.version.index;
    if (by_revision_ && (op.is_write() ? at <= last : at < last)) return false;
    if (op.kind == operation_kind::transaction) return transact(op, now);
    const auto found = now.find(op.key);
    const held before = found == now.end() ? held{} : found->second;
    const bool reads = op.kind == operation_kind::get || op.failed;
    if (known(op) && !same(reads ? op.revision : op.previous_revision, before.revision)) return false;
    if (op.kind == operation_kind::get)
      return (before.revision == 0 || op.found == before.value) && search(now, at);
    if (op.kind == operation_kind::cas) {
      const std::uint64_t said = !known(op)  ? before.revision
                                 : op.failed ? op.revision
                                             : op.previous_revision;
      const bool sure = by_revision_ || op.failed || op.expect == 0;
      const bool fits = sure ? op.expect == said : said != 0;
      if (fits == op.failed) return !known(op) && search(now, at);
      if (op.failed) return search(now, at);
    }
    state next = now;
    if (op.kind == operation_kind::erase)
      next.erase(op.key);
    else
      next[op.key] = {by_revision_ ? op.revision : 1, op.value};
    return search(next, at);
  }

  [[nodiscard]] bool may(const state& now, const expectation& e, bool hold) const {
    if (by_revision_ || e.what != expectation::kind::revision || e.revision == 0)
      return holds(now, e) == hold;
    return !hold || now.contains(e.key);
  }
  [[nodiscard]] bool all_may_hold(const state& now, const transaction_branch& b) const {
    return std::all_of(b.expected.begin(), b.expected.end(),
                       [&](const expectation& e) { return may(now, e, true); });
  }
  [[nodiscard]] bool one_may_fail(const state& now, const transaction_branch& b) const {
    return std::any_of(b.expected.begin(), b.expected.end(),
                       [&](const expectation& e) { return may(now, e, false); });
  }

  [[nodiscard]] bool transact(const operation& op, const state& now) {
    const auto& first = op.branches.front().expected;
    if (op.unmet != 0) {
      if ((!op.failed && op.applied == 0) || op.unmet > first.size()) return false;
      for (std::size_t i = 0; i < op.unmet; ++i)
        if (!may(now, first[i], i + 1 != op.unmet)) return false;
    }
    for (std::size_t b = 0; b < op.branches.size(); ++b) {
      const bool chosen = known(op) ? !op.failed && b == op.applied : all_may_hold(now, op.branches[b]);
      if (chosen && all_may_hold(now, op.branches[b])) {
        state next = now;
        make(next, op.branches[b].edits, by_revision_ ? op.revision : 1);
        if (search(next, op.version.index)) return true;
      }
      if ((known(op) && chosen) || !one_may_fail(now, op.branches[b])) return false;
    }
    return (op.failed || !known(op)) && search(now, op.version.index);
  }

  const history& all_;
  bool by_revision_;
  std::vector<bool> done_;
};

}  // namespace confman_test
