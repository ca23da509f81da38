// source_table holds the relays that a process knows, and tracks which entries it still has to disseminate.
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

// In this last-writer-wins map, each key holds the greatest cell that it was ever given. An erasure is a cell
// without a value (a tombstone), so a late copy of an older write cannot bring the key back. Cells are
// totally ordered, so merging is commutative, associative and idempotent, and all copies converge.
//
// Key, Value and Stamp must be totally ordered. The map is not thread-safe.
template <class Key, class Value, class Stamp>
class lww_map {
 public:
  struct cell {
    Stamp stamp{};
    std::optional<Value> value;  // It is empty in a tombstone.

    // The later stamp wins. For equal stamps, a tombstone wins, and otherwise the greater value.
    [[nodiscard]] bool beats(const cell& other) const {
      if (stamp != other.stamp) return other.stamp < stamp;
      if (!value || !other.value) return other.value.has_value();
      return *other.value < *value;
    }
    friend bool operator==(const cell&, const cell&) = default;
  };
  using cells_type = std::map<Key, cell, std::less<>>;

  // put(), erase() and merge() return whether the map has changed.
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

  // Removes the key without a tombstone, to limit the map's size. An older write can then bring it back.
  void forget(const Key& key) { cells_.erase(key); }

  // Returns the key's cell, which may be a tombstone, or null. It is valid until the key is forgotten.
  template <class Like>
  [[nodiscard]] const cell* find(const Like& key) const {
    const auto at = cells_.find(key);
    return at == cells_.end() ? nullptr : &at->second;
  }
  // Returns all cells, including tombstones, in key order.
  [[nodiscard]] const cells_type& cells() const noexcept { return cells_; }

  friend bool operator==(const lww_map&, const lww_map&) = default;

 private:
  cells_type cells_;
};

// The table maps addresses to offers, stamped with incarnation and health. Relays that died or left are
// tombstones. Its size is limited, and it keeps local bookkeeping for each entry. It is not thread-safe.
class source_table {
 public:
  explicit source_table(std::size_t max_entries) noexcept : max_entries_(max_entries) {}
  source_table(source_table&&) = default;
  source_table& operator=(source_table&&) = default;

  [[nodiscard]] CONFMAN_DECL std::optional<rumour> find(std::string_view address) const;
  [[nodiscard]] CONFMAN_DECL std::optional<health> health_of(std::string_view address) const;
  // Returns all entries, sorted by address.
  [[nodiscard]] CONFMAN_DECL std::vector<rumour> all() const;
  [[nodiscard]] std::size_t size() const noexcept { return notes_.size(); }
  // Returns the addresses of the relays that are alive or suspect, in no particular order.
  [[nodiscard]] const std::vector<std::string>& living() const noexcept { return living_; }
  // Draws up to `count` live relays that hold all of `prefix`, preferring those with room, then shallow ones.
  [[nodiscard]] CONFMAN_DECL std::vector<source> sample(std::string_view prefix, std::size_t count,
                                                        random_source& random) const;

  // Returns whether `a` wins over `b`, which is a rumour about the same relay.
  [[nodiscard]] CONFMAN_DECL static bool beats(const rumour& a, const rumour& b);
  // Stores the rumour if it wins, and returns whether it did. In a full table, a new relay replaces the
  // oldest tombstone or is ignored. A tombstone of an unknown relay is also ignored; otherwise two tables
  // that forget it at different times would pass it back and forth forever.
  CONFMAN_DECL bool merge(const rumour& heard, instant now);
  // Returns when the entry last changed or was renewed. The entry must exist.
  [[nodiscard]] CONFMAN_DECL instant since(std::string_view address) const;
  CONFMAN_DECL void renew(std::string_view address, instant now);
  // Forgets tombstones, and with `living_too` all entries, that were last changed or renewed before `before`.
  CONFMAN_DECL void forget(instant before, bool living_too);
  // Returns the addresses of all relays in `state`.
  [[nodiscard]] CONFMAN_DECL std::vector<std::string> those(health state) const;

  // Queues the entry for dissemination. The entry must exist.
  CONFMAN_DECL void spread(std::string_view address);
  // Returns up to `count` queued entries: the least often sent first, and among those the newest. An entry
  // leaves the queue when it has been sent `times` times.
  [[nodiscard]] CONFMAN_DECL std::vector<rumour> take_news(std::size_t count, std::uint32_t times);

 private:
  using stamp = std::pair<std::uint64_t, health>;                       // the incarnation and the health
  using offer = std::tuple<std::string, std::uint32_t, std::uint32_t>;  // prefix, depth, room
  using map = lww_map<std::string, offer, stamp>;
  using turn = std::pair<std::uint32_t, std::int64_t>;  // the send count; then lower for newer entries
  struct note {
    instant since{0};
    std::optional<std::size_t> place;  // the index in living_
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
  std::vector<const map::cell*> living_cells_;  // It parallels living_, to make sampling fast.
  std::map<turn, std::string> news_;
  std::int64_t latest_ = 0;
};

}  // namespace confman::detail::gossip

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/gossip/impl/source_table.ipp"
#endif
