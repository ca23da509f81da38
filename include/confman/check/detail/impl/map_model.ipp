// The sequential model of a group of keys, against which the search checks an order.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "confman/check/detail/impl/order_search.ipp"

namespace confman::check {
namespace detail {

// The value model only tells zero revisions from others. In the revision model, a write of unknown outcome
// leaves all its keys at one open revision, which is fixed when a later operation names it.
class map_model {
 public:
  map_model(std::size_t keys, register_model model)
      : by_value_(model == register_model::value), cells_(keys) {}

  [[nodiscard]] bool apply(const item& i) {
    before_.push_back({changed_.size(), last_, hash_});
    if (i.transaction ? transact(i) : i.needed ? operate(i) : operate_unknown(i)) return true;
    take_back();
    return false;
  }

  void take_back() {
    const moment& to = before_.back();
    for (; changed_.size() > to.changes; changed_.pop_back())
      cells_[changed_.back().first] = changed_.back().second;
    last_ = to.last;
    hash_ = to.hash;
    before_.pop_back();
  }

  [[nodiscard]] bool by_place() const noexcept { return !by_value_; }

  // Returns the last log position reached, and a 128-bit hash of all keys.
  [[nodiscard]] std::array<std::uint64_t, 3> fingerprint() const noexcept {
    return {last_, hash_[0], hash_[1]};
  }

 private:
  struct cell {
    std::uint64_t revision = 0;  // a lower bound if the revision is open
    std::size_t open = 0;        // the write that left the revision open, counted from 1
    std::uint32_t value = 0;
    bool exists = false;
  };
  using hashes = std::array<std::uint64_t, 2>;
  struct moment {
    std::size_t changes;
    std::uint64_t last;
    hashes hash;
  };

  static constexpr std::uint64_t mix(std::uint64_t x) noexcept {
    x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9u;
    x = (x ^ x >> 27) * 0x94D049BB133111EBu;
    return x ^ x >> 31;
  }
  // The hash is a sum over all keys, so that an update takes constant time.
  void add_to_hash(std::uint32_t key, const cell& c, std::uint64_t sign) noexcept {
    if (!c.exists) return;
    std::uint64_t salt = 0x9E3779B97F4A7C15u;
    for (std::uint64_t& h : hash_) {
      const std::uint64_t place = mix(salt + (std::uint64_t{key} << 32 | c.value));
      h += sign * mix(place + mix(salt ^ c.revision) + 3 * mix(salt + c.open));
      salt = mix(salt);
    }
  }
  void set(std::uint32_t key, const cell& to) {
    changed_.emplace_back(key, cells_[key]);
    add_to_hash(key, cells_[key], ~std::uint64_t{0});
    cells_[key] = to;
    add_to_hash(key, to, 1);
  }
  void write(std::uint32_t key, bool exists, std::uint32_t value, std::uint64_t revision, std::size_t open) {
    if (!exists)
      set(key, {});
    else
      set(key, {by_value_ ? 0 : revision, by_value_ ? 0 : open, value, true});
  }

  // Returns whether the key can be at `revision` (0 for missing), and fixes an open revision to that value.
  [[nodiscard]] bool settle(std::uint32_t key, std::uint64_t revision) {
    const cell now = cells_[key];
    if (!now.exists || revision == 0) return !now.exists && revision == 0;
    if (by_value_) return true;
    if (now.open == 0) return now.revision == revision;
    if (revision < now.revision) return false;
    for (std::uint32_t k = 0; k < cells_.size(); ++k) {
      if (cells_[k].open != now.open) continue;
      if (revision < cells_[k].revision) return false;
      set(k, {revision, 0, cells_[k].value, true});
    }
    last_ = std::max(last_, revision);
    return true;
  }

  // Advances to the log position of a result. Each write needs its own, while reads may share one.
  [[nodiscard]] bool pass(const operation& op) {
    if (by_value_) return true;
    const std::uint64_t at = op.version.index;
    if (op.is_write() ? at <= last_ : at < last_) return false;
    last_ = at;
    return true;
  }

  [[nodiscard]] bool operate(const item& i) {
    const operation& op = *i.op;
    const bool changes = op.is_write() && !op.failed;
    const std::uint64_t revision = changes ? op.previous_revision : op.revision;
    if (!settle(i.key, revision)) return false;
    const cell& now = cells_[i.key];
    if (op.kind == operation_kind::get && now.exists && now.value != i.value) return false;
    if (op.kind == operation_kind::cas) {
      const bool same = by_value_ && op.expect != 0 && changes ? now.exists : op.expect == revision;
      if (same != changes) return false;
    }
    if (!pass(op)) return false;
    if (changes) write(i.key, op.kind != operation_kind::erase, i.value, op.revision, 0);
    return true;
  }

  [[nodiscard]] bool operate_unknown(const item& i) {
    const bool exists = i.op->kind != operation_kind::erase;
    if (!exists && !cells_[i.key].exists) return false;  // The erase would change nothing.
    if (i.op->kind == operation_kind::cas && !settle(i.key, i.op->expect)) return false;
    write(i.key, exists, i.value, cells_[i.key].revision + 1, i.id + 1);
    return true;
  }

  [[nodiscard]] bool hold(const known_transaction::expected& e) {
    if (e.what == expectation::kind::revision) return settle(e.key, e.revision);
    const cell& now = cells_[e.key];
    return now.exists && (e.what == expectation::kind::present || now.value == e.value);
  }
  [[nodiscard]] bool may_fail(const known_transaction::expected& e) const {
    const cell& now = cells_[e.key];
    if (e.what == expectation::kind::present) return !now.exists;
    if (e.what == expectation::kind::value) return !now.exists || now.value != e.value;
    if (!now.exists || e.revision == 0) return now.exists || e.revision != 0;
    return by_value_ || now.open != 0 || now.revision != e.revision;
  }
  [[nodiscard]] bool may_fail(const known_transaction::branch& b) const {
    return std::any_of(b.conditions.begin(), b.conditions.end(),
                       [this](const auto& e) { return may_fail(e); });
  }
  // Returns whether `unmet` can be the first expectation of the branch that does not hold.
  [[nodiscard]] bool is_first_unmet(const known_transaction::branch& b, std::size_t unmet) {
    return unmet <= b.conditions.size() && may_fail(b.conditions[unmet - 1]) &&
           std::all_of(b.conditions.begin(), b.conditions.begin() + static_cast<std::ptrdiff_t>(unmet - 1),
                       [this](const auto& e) { return hold(e); });
  }

  [[nodiscard]] bool transact(const item& i) {
    const operation& op = *i.op;
    const auto& branches = i.transaction->branches;
    const bool failed = i.needed && op.failed;
    if (branches.empty() || (!failed && i.branch >= branches.size())) return false;
    if (i.needed && op.unmet != 0 && ((!failed && i.branch == 0) || !is_first_unmet(branches[0], op.unmet)))
      return false;
    for (std::size_t b = 0; b < (failed ? branches.size() : i.branch); ++b)
      if (!may_fail(branches[b])) return false;
    if (failed) return pass(op);
    const auto& applied = branches[i.branch];
    if (!std::all_of(applied.conditions.begin(), applied.conditions.end(),
                     [this](const auto& e) { return hold(e); }))
      return false;
    if (i.needed ? !pass(op) : !changes_something(applied)) return false;
    for (const auto& c : applied.changes)
      write(c.key, c.text != nullptr, c.value, i.needed ? op.revision : cells_[c.key].revision + 1,
            i.needed ? 0 : i.id + 1);
    return true;
  }
  [[nodiscard]] bool changes_something(const known_transaction::branch& b) const {
    return std::any_of(b.changes.begin(), b.changes.end(),
                       [this](const auto& c) { return c.text || cells_[c.key].exists; });
  }

  bool by_value_;
  std::vector<cell> cells_;
  std::uint64_t last_ = 0;
  hashes hash_{};
  std::vector<std::pair<std::uint32_t, cell>> changed_;  // the undo log, newest last
  std::vector<moment> before_;
};

}  // namespace detail
}  // namespace confman::check
