// The relays that one process knows of, and which of that is still news to others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/gossip/message.hpp"
#include "confman/detail/gossip/phi_accrual.hpp"

namespace confman::detail::gossip {

// A map in which the last writer wins: copies that have seen the same writes are equal, in whatever order and
// however often they saw them.

// Each key holds the greatest cell that it was ever given. An erasure is a cell without a value, a tombstone,
// so that a late copy of an older write can't bring the key back. Since "greatest" is a total order, merging
// is commutative, associative and idempotent.
//
// Key, Value, Stamp: totally ordered. Not thread-safe.
template <class Key, class Value, class Stamp>
class lww_map {
 public:
  struct cell {
    Stamp stamp{};
    std::optional<Value> value;  // none: a tombstone

    // The later stamp wins. Two writers may use one stamp: then the tombstone wins, or the greater value.
    [[nodiscard]] bool beats(const cell& other) const {
      if (stamp != other.stamp) return other.stamp < stamp;
      if (!value || !other.value) return other.value.has_value();
      return *other.value < *value;
    }
    friend bool operator==(const cell&, const cell&) = default;
  };
  using cells_type = std::map<Key, cell, std::less<>>;

  // These four return whether the map has changed.
  bool put(const Key& key, Value value, Stamp stamp) { return merge(key, {stamp, std::move(value)}); }
  bool erase(const Key& key, Stamp stamp) { return merge(key, {stamp, std::nullopt}); }
  bool merge(const Key& key, cell other) {
    const auto [at, fresh] = cells_.try_emplace(key);
    if (!fresh && !other.beats(at->second)) return false;
    at->second = std::move(other);
    return true;
  }
  bool merge(const lww_map& other) {
    bool changed = false;
    for (const auto& [key, theirs] : other.cells_) changed |= merge(key, theirs);
    return changed;
  }

  // Drops all memory of the key, to bound the map. This is outside the laws: an older write is taken again.
  void forget(const Key& key) { cells_.erase(key); }

  // The key's cell, a tombstone too; null if there is none. Valid until the key is forgotten.
  template <class Like>
  [[nodiscard]] const cell* find(const Like& key) const {
    const auto at = cells_.find(key);
    return at == cells_.end() ? nullptr : &at->second;
  }
  // All cells, tombstones too, in the order of their keys.
  [[nodiscard]] const cells_type& cells() const noexcept { return cells_; }

  friend bool operator==(const lww_map&, const lww_map&) = default;

 private:
  cells_type cells_;
};

// A last-writer-wins map from addresses to offers, stamped with incarnation and health, in which the dead and
// those that left are tombstones. It has a bound, and keeps beside each entry what only this process needs.
// Not thread-safe.
class source_table {
 public:
  explicit source_table(std::size_t max_entries) noexcept : max_entries_(max_entries) {}
  source_table(source_table&&) = default;
  source_table& operator=(source_table&&) = default;

  [[nodiscard]] CONFMAN_DECL std::optional<rumour> find(std::string_view address) const;
  [[nodiscard]] CONFMAN_DECL std::optional<health> health_of(std::string_view address) const;
  // All entries, in the order of their addresses.
  [[nodiscard]] CONFMAN_DECL std::vector<rumour> all() const;
  [[nodiscard]] std::size_t size() const noexcept { return notes_.size(); }
  // The addresses of those that are alive or suspect, in no order.
  [[nodiscard]] const std::vector<std::string>& living() const noexcept { return living_; }
  // See swim::sample().
  [[nodiscard]] CONFMAN_DECL std::vector<source> sample(std::string_view prefix, std::size_t count,
                                                        random_source& random) const;

  // Whether `a` wins over `b`, a rumour about the same relay.
  [[nodiscard]] CONFMAN_DECL static bool beats(const rumour& a, const rumour& b);
  // Takes the rumour if it wins, and returns whether it did. In a full table a new relay takes the place of
  // the oldest tombstone, or is left out. A tombstone of an unknown relay is left out too: else two tables
  // that forget it at different times would hand it back and forth for ever.
  CONFMAN_DECL bool merge(const rumour& heard, instant now);
  // When the entry last changed or was renewed. Precondition: it exists.
  [[nodiscard]] CONFMAN_DECL instant since(std::string_view address) const;
  CONFMAN_DECL void renew(std::string_view address, instant now);
  // Forgets the tombstones, and if asked the living too, that have neither changed nor been renewed since
  // then.
  CONFMAN_DECL void forget(instant before, bool living_too);
  // The addresses of all in this state.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> those(health state) const;

  // Makes the entry news. Precondition: it exists.
  CONFMAN_DECL void spread(std::string_view address);
  // Up to `count` entries that are news: those told least often, and among them the latest. An entry that was
  // told `times` times is no news any more.
  [[nodiscard]] CONFMAN_DECL std::vector<rumour> take_news(std::size_t count, std::uint32_t times);

 private:
  using stamp = std::pair<std::uint64_t, health>;                       // incarnation first
  using offer = std::tuple<std::string, std::uint32_t, std::uint32_t>;  // prefix, depth, room
  using map = lww_map<std::string, offer, stamp>;
  using turn = std::pair<std::uint32_t, std::int64_t>;  // how often it was told; lower for later news
  struct note {
    instant since{0};
    std::optional<std::size_t> place;  // in living_
    std::optional<turn> news;
  };

  [[nodiscard]] CONFMAN_DECL static map::cell cell_of(const rumour& r);
  [[nodiscard]] CONFMAN_DECL static rumour rumour_of(const std::string& address, const map::cell& cell);
  CONFMAN_DECL bool make_room();
  CONFMAN_DECL void unlist(note& n);
  CONFMAN_DECL void drop(std::string address);

  std::size_t max_entries_;
  map entries_;
  std::map<std::string, note, std::less<>> notes_;  // one for each entry
  std::vector<std::string> living_;
  std::vector<const map::cell*> living_cells_;  // in the same order: a member draws samples very often
  std::map<turn, std::string> news_;
  std::int64_t latest_ = 0;
};

}  // namespace confman::detail::gossip

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/gossip/impl/source_table.ipp"
#endif
