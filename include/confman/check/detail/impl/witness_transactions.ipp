#pragma once

#include <algorithm>

#include "confman/check/detail/impl/witness_class.ipp"

namespace confman::check {
namespace detail {

// A transaction's puts are in its request. Its erases follow from the preceding state. The effect of a
// transaction of unknown outcome follows from what other operations observed.

CONFMAN_DECL edited_keys::edited_keys(const transaction_branch& branch) {
  for (const edit& e : branch.edits) {
    if (e.what != edit::kind::erase_below) {
      named_[e.key] = {&e.key, e.what == edit::kind::put ? &e.value : nullptr};
      continue;
    }
    for (auto k = named_.lower_bound(e.key); k != named_.end() && k->first.starts_with(e.key); ++k)
      k->second.value = nullptr;
    below_.emplace_back(e.key);
  }
}

CONFMAN_DECL edited_keys::result edited_keys::of(std::string_view key) const {
  if (const auto found = named_.find(key); found != named_.end())
    return {found->second.value ? change::put : change::erase, found->second.value};
  const bool below =
      std::any_of(below_.begin(), below_.end(), [key](std::string_view d) { return key.starts_with(d); });
  return {below ? change::erase : change::none, nullptr};
}

CONFMAN_DECL void witness::claims_of_transaction(const operation& op, std::size_t at,
                                                 std::vector<claim>& claims) {
  static const std::string no_key;
  claims.push_back({position(op), &no_key, claimed::nothing, nullptr, at, true});
  if (op.branches.empty()) return;
  const auto held = [&](const expectation& e) {
    if (e.what == expectation::kind::revision && e.revision != 0)
      claims.push_back({e.revision, &e.key, claimed::put, nullptr, at});
  };
  for (std::size_t i = 0; i + 1 < op.unmet && i < op.branches.front().expected.size(); ++i)
    held(op.branches.front().expected[i]);
  if (op.failed || op.applied >= op.branches.size()) return;
  const transaction_branch& applied = op.branches[op.applied];
  for (const expectation& e : applied.expected) held(e);
  const edited_keys changed(applied);
  for (const auto& [name, left] : changed.named())
    if (left.value) claims.push_back({op.revision, left.key, claimed::put, left.value, at, true});
}

// Merges the claims about a revision that may have changed several keys.
CONFMAN_DECL void witness::merge_keys(claim* first, claim* last) {
  const claim writer = *first;
  for (const claim* c = first; c != last && writer.wrote; ++c)
    if (c->wrote && c->by != writer.by)
      return find("revision", fmt::format("two writes have revision {}", c->revision), {writer.by, c->by});
  std::stable_sort(first, last, [](const claim& a, const claim& b) { return *a.key < *b.key; });
  for (claim* next = first; first != last; first = next) {
    const std::string& key = *first->key;
    while (next != last && *next->key == key) ++next;
    if (key.empty()) continue;
    if (writer.wrote && !first->wrote) {
      const operation& op = all_[writer.by];
      const bool erased = first->kind == claimed::erase && !op.failed && op.applied < op.branches.size() &&
                          edited_keys(op.branches[op.applied]).of(key).what == edited_keys::change::erase;
      if (!erased) {
        find("revision",
             fmt::format("an operation reports that {} changed at revision {}, but the transaction with that "
                         "revision didn't change it",
                         key, writer.revision),
             {writer.by, first->by});
        continue;
      }
    }
    merge_one(first, next);
    if (!writer.wrote && first->kind != claimed::nothing)
      seen_[writer.revision].push_back(keys_.find(key)->first);
    if (writer.wrote && first->kind != claimed::nothing) keys_[key].effects.back().wrote = true;
  }
}

// Returns whether the transaction would have left each of `keys` as it was observed at `revision`.
CONFMAN_DECL bool witness::may_have_done(const applied_transaction& one, std::uint64_t revision,
                                         const std::vector<std::string_view>& keys) {
  return one.floor < revision && std::all_of(keys.begin(), keys.end(), [&](std::string_view key) {
           const effect& seen = *last_until(keys_.find(key)->second, revision);
           const edited_keys::result left = one.keys.of(key);
           if (seen.erased) return left.what == edited_keys::change::erase;
           return left.what == edited_keys::change::put && (!seen.value || *seen.value == *left.value);
         });
}

// Returns whether a single-key write of unknown outcome may have made this change.
CONFMAN_DECL bool witness::may_be_plain(std::string_view key, std::uint64_t revision) {
  key_log& log = keys_.find(key)->second;
  const effect& seen = *last_until(log, revision);
  return std::any_of(log.unknown.begin(), log.unknown.end(), [&](const candidate& c) {
    const operation& op = all_[c.operation];
    return c.floor < revision && (op.kind == operation_kind::erase) == seen.erased &&
           (seen.erased || !seen.value || *seen.value == op.value);
  });
}

// Attributes the observed changes that have no known writer. If only one transaction can have made them, all
// its other changes have happened as well.
CONFMAN_DECL void witness::explain_by_transactions() {
  for (const auto& [revision, keys] : seen_) {
    std::vector<applied_transaction>* whose = nullptr;
    const applied_transaction* only = nullptr;
    std::size_t possible = keys.size() == 1 && may_be_plain(keys.front(), revision) ? 1 : 0;
    for (auto& branches : unknown_) {
      for (const applied_transaction& one : branches) {
        if (one.revision != 0 || !may_have_done(one, revision, keys)) continue;
        ++possible;
        whose = &branches;
        only = &one;
      }
    }
    if (!only) {
      if (keys.size() == 1) continue;  // see attribute()
      std::vector<std::size_t> by;
      for (const std::string_view key : keys) by.push_back(last_until(keys_.find(key)->second, revision)->by);
      by.erase(std::unique(by.begin(), by.end()), by.end());
      find("revision",
           fmt::format("{} keys changed at revision {}, but no single transaction changes all of them",
                       keys.size(), revision),
           std::move(by));
    }
    for (const std::string_view key : keys) last_until(keys_.find(key)->second, revision)->explained = true;
    if (possible != 1 || !only) continue;
    applied_transaction recognised = *only;
    recognised.revision = revision;
    for (applied_transaction& one : *whose) one.revision = revision;
    put_all(recognised);
    transactions_.push_back(std::move(recognised));
  }
}

CONFMAN_DECL void witness::put_all(const applied_transaction& one) {
  for (const auto& [name, left] : one.keys.named()) {
    if (!left.value) continue;
    key_log& log = keys_[*left.key];
    effect* const last = last_until(log, one.revision);
    if (last && last->revision == one.revision) {
      last->value = left.value;
      continue;
    }
    effect e;
    e.revision = one.revision;
    e.value = left.value;
    e.by = one.operation;
    e.explained = true;
    log.effects.insert(log.effects.begin() + (last ? last - log.effects.data() + 1 : 0), e);
  }
}

// Registers each transaction as a candidate for the keys that it may have changed unobserved.
CONFMAN_DECL void witness::add_candidates() {
  const auto add = [](key_log& log, const applied_transaction& one) {
    if (log.unknown.empty() || log.unknown.back().operation != one.operation)
      log.unknown.push_back({one.operation, one.floor});
  };
  for (const auto& branches : unknown_) {
    for (const applied_transaction& one : branches) {
      if (one.revision != 0) continue;
      for (const auto& [name, left] : one.keys.named()) add(keys_[*left.key], one);
      for (const std::string_view directory : one.keys.below())
        for (auto k = keys_.lower_bound(directory); k != keys_.end() && k->first.starts_with(directory); ++k)
          add(k->second, one);
    }
  }
}

// Derives each transaction's erases from the state that its predecessors left.
CONFMAN_DECL void witness::erase_all() {
  for (const logical_write& w : writes_) {
    const operation& op = all_[w.operation];
    if (op.kind == operation_kind::transaction && w.end == outcome::answered && !op.failed &&
        op.applied < op.branches.size())
      transactions_.push_back({op.revision, w.operation, edited_keys(op.branches[op.applied]), 0});
  }
  std::stable_sort(transactions_.begin(), transactions_.end(),
                   [](const auto& a, const auto& b) { return a.revision < b.revision; });
  for (const applied_transaction& one : transactions_) {
    for (const auto& [name, left] : one.keys.named())
      if (const auto k = keys_.find(name); !left.value && k != keys_.end())
        erase_one(k->first, k->second, one);
    for (const std::string_view directory : one.keys.below())
      for (auto k = keys_.lower_bound(directory); k != keys_.end() && k->first.starts_with(directory); ++k)
        if (one.keys.of(k->first).what == edited_keys::change::erase) erase_one(k->first, k->second, one);
  }
}

CONFMAN_DECL void witness::erase_one(const std::string& key, key_log& log, const applied_transaction& one) {
  effect* const last = last_until(log, one.revision);
  const effect* const before = last_until(log, one.revision - 1);
  const bool there = before && !before->erased;
  const bool unsure = std::any_of(log.unknown.begin(), log.unknown.end(),
                                  [&one](const candidate& c) { return c.floor < one.revision; });
  if (last && last->revision == one.revision) {
    if (last->erased && !there && !unsure && last->by != one.operation)
      find(
          "revision",
          fmt::format("an operation reports that {} was erased at revision {}, but the key didn't exist then",
                      key, one.revision),
          {one.operation, last->by});
    last->explained = true;
    return;
  }
  if (!last || !there) return;
  effect e;
  e.revision = one.revision;
  e.erased = true;
  e.by = one.operation;
  e.wrote = all_[one.operation].end == outcome::answered;
  e.explained = true;
  e.doubtful = unsure;
  log.effects.insert(log.effects.begin() + (last - log.effects.data() + 1), e);
}

CONFMAN_DECL bool witness::may_fail(const expectation& e, std::uint64_t place) {
  const auto found = keys_.find(e.key);
  if (found == keys_.end()) return e.what != expectation::kind::revision || e.revision != 0;
  key_log& log = found->second;
  if (std::any_of(log.unknown.begin(), log.unknown.end(),
                  [place](const candidate& c) { return c.floor < place; }))
    return true;
  const effect* const last = last_until(log, place);
  const bool there = last && !last->erased;
  if (e.what == expectation::kind::revision) return (there ? last->revision : 0) != e.revision;
  return !there || (e.what == expectation::kind::value && (!last->value || *last->value != e.value));
}

CONFMAN_DECL void witness::expect_unmet(const expectation& e, std::uint64_t place, std::size_t by) {
  if (may_fail(e, place)) return;
  find("expectation",
       fmt::format("a transaction reports that its expectation about key {} failed at revision {}, but the "
                   "expectation was true",
                   e.key, place),
       both(last_until(keys_[e.key], place), by));
}

CONFMAN_DECL void witness::expect_held(const expectation& e, std::uint64_t place, std::size_t by) {
  key_log& log = keys_[e.key];
  if (e.what == expectation::kind::revision) return expect_state(log, e.key, place, e.revision, by);
  const effect* const last = last_until(log, place);
  const bool there = last && !last->erased;
  if (there && (e.what == expectation::kind::present || !last->value || *last->value == e.value)) return;
  const bool possible = std::any_of(log.unknown.begin(), log.unknown.end(), [&](const candidate& c) {
    const operation& op = all_[c.operation];
    return c.floor < place && op.kind != operation_kind::erase &&
           (op.kind == operation_kind::transaction || e.what == expectation::kind::present ||
            op.value == e.value);
  });
  if (!possible)
    find("expectation",
         fmt::format("a transaction reports that its expectation about key {} held at revision {}, but the "
                     "expectation was false",
                     e.key, place),
         both(last, by));
}

CONFMAN_DECL void witness::replay_transaction(std::size_t at) {
  const operation& op = all_[at];
  const std::size_t passed_over = op.failed ? op.branches.size() : op.applied;
  if (op.branches.empty() || passed_over + (op.failed ? 0 : 1) > op.branches.size())
    return find("expectation", "a transaction reports that it applied a branch that doesn't exist", {at});
  if (position(op) == 0) return find("revision", "a write has revision 0, but revisions start at 1", {at});
  const std::uint64_t place = position(op) - 1;
  for (std::size_t b = 0; b < passed_over; ++b) {
    const auto& expected = op.branches[b].expected;
    if (std::none_of(expected.begin(), expected.end(),
                     [&](const expectation& e) { return may_fail(e, place); }))
      find("expectation",
           fmt::format("branch {} of a transaction wasn't applied, although all its expectations held", b),
           {at});
  }
  if (op.unmet != 0) {
    const auto& expected = op.branches.front().expected;
    if (passed_over == 0 || op.unmet > expected.size())
      return find("expectation",
                  fmt::format("a transaction reports that expectation {} of its first branch failed, but "
                              "that branch was applied or has fewer expectations",
                              op.unmet),
                  {at});
    for (std::size_t i = 0; i + 1 < op.unmet; ++i) expect_held(expected[i], place, at);
    expect_unmet(expected[op.unmet - 1], place, at);
  }
  if (op.failed) return;
  for (const expectation& e : op.branches[op.applied].expected) expect_held(e, place, at);
}

}  // namespace detail
}  // namespace confman::check
