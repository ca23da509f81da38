// A short-lived guard or a long-lived snapshot reads one version of the map.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/key_prefix.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/epoch.hpp"
#include "confman/detail/map/published_state.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman {

namespace detail {
class map_reader;
class state_encoder;
struct map_core;
class map_history;
class past_version;
}  // namespace detail

// A map_view provides the lookups that guards and snapshots share. Every call sees the same version of the
// whole map, and none allocates. A guard finds most keys by hash; other lookups take one step per branch on
// the key's path in the trie. Threads and lifetime: the rules of the derived read_guard or map_snapshot
// apply.
class map_view {
 public:
  // Returns the record of `key`, or nullptr. The pointer is valid as long as the guard or snapshot, so a call
  // on a temporary does not compile. Write `const auto guard = map.read(); guard.find(key)`.
  [[nodiscard]] const record* find(std::string_view key) const& noexcept {
    if (guarded_ && state_->index)
      if (const record* const found = state_->index.find(key, revision())) return found;
    return detail::find_record(state_->root, key);
  }
  const record* find(std::string_view key) const&& = delete;
  // Returns the entry of `key`, if the key exists. The entry may outlive the guard, the snapshot and the map.
  [[nodiscard]] std::optional<map_entry> get(std::string_view key) const noexcept {
    const record* const found = find(key);
    return found ? std::optional<map_entry>(map_entry(*found)) : std::nullopt;
  }

  // Calls `visit(const record&) -> bool` for each key that starts with `prefix` ("" matches all), in byte
  // order, until it returns false. With `start_after`, it visits only greater keys. To paginate, pass the
  // last key of the previous page, which need not exist any more.
  template <class Visitor>
  void for_each_prefix(key_prefix prefix, std::string_view start_after, Visitor&& visit) const {
    detail::scan(state_->root, prefix, start_after, visit);
  }
  template <class Visitor>
  void for_each_prefix(key_prefix prefix, Visitor&& visit) const {
    detail::scan(state_->root, prefix, {}, visit);
  }

  // Returns the index of the last applied log entry of any kind.
  [[nodiscard]] std::uint64_t revision() const noexcept { return state_->revision(); }
  // Returns the term and index of the last applied log entry.
  [[nodiscard]] version at() const noexcept { return state_->at; }
  // Returns the number of keys.
  [[nodiscard]] std::uint64_t size() const noexcept { return state_->count; }
  // Returns the sum of all records' content hashes. It depends only on the current records.
  [[nodiscard]] std::uint64_t state_hash() const noexcept { return state_->state_hash; }
  // Returns a hash of all replicated state: keys, sessions with their results, uploads and the log's time. It
  // is equal on all replicas at the same revision.
  [[nodiscard]] std::uint64_t replica_hash() const noexcept { return state_->replica_hash; }
  // Returns the bytes of this version's records, trie nodes, sessions and uploads, without allocator
  // overhead.
  [[nodiscard]] std::uint64_t approximate_bytes() const noexcept { return state_->bytes; }

 protected:
  explicit map_view(const detail::published_state* state, bool guarded = false) noexcept
      : state_(state), guarded_(guarded) {}
  ~map_view() = default;

  const detail::published_state* state_;

 private:
  // Returns the root, for code that walks the trie itself.
  [[nodiscard]] friend detail::trie_ref root_of(const map_view& view) noexcept { return view.state_->root; }
  [[nodiscard]] friend const detail::published_state& state_of(const map_view& view) noexcept {
    return *view.state_;
  }

  bool guarded_;  // This is true if the view may use the record_index.
};

// A read_guard views the current version. Keep it only for a few lookups: while a guard lives, the map cannot
// free replaced data. A guard costs two stores to a cache line of its thread. Guards may be nested. Threads:
// only the creating thread may use it, so do not keep it across a co_await. Lifetime: it must not outlive the
// map.
class read_guard : public map_view {
 public:
  read_guard(const read_guard&) = delete;
  read_guard& operator=(const read_guard&) = delete;
  ~read_guard() { detail::epoch_domain::leave(slot_); }

 private:
  friend class detail::map_reader;
  explicit read_guard(const detail::epoch_domain& epochs) : read_guard(epochs, epochs.enter()) {}
  read_guard(const detail::epoch_domain& epochs, detail::reader_slot* slot) noexcept
      : map_view(static_cast<const detail::published_state*>(epochs.load_published()), true), slot_(slot) {}

  detail::reader_slot* slot_;
};

// A map_snapshot holds one version of the map. Keeping it costs at most one extra copy of the state, and
// copying it costs two atomic increments. Lifetime: it may outlive the map. Thread safety: any number of
// threads may read one snapshot; otherwise it follows the rules of std::shared_ptr.
class map_snapshot : public map_view {
 public:
  map_snapshot(const map_snapshot& other) noexcept : map_view(other.state_), core_(other.core_) { pin(); }
  map_snapshot(map_snapshot&& other) noexcept
      : map_view(std::exchange(other.state_, nullptr)), core_(std::move(other.core_)) {}
  map_snapshot& operator=(map_snapshot other) noexcept {
    std::swap(state_, other.state_);
    std::swap(core_, other.core_);
    return *this;
  }
  // Releases the version. The map's writer frees the memory later.
  ~map_snapshot() {
    if (state_) state_->pins.fetch_sub(1, std::memory_order_release);
  }

 private:
  friend class detail::map_reader;
  friend class detail::state_encoder;
  friend class detail::map_history;
  friend class detail::past_version;
  // Precondition: `state` is protected by a guard of this thread.
  map_snapshot(std::shared_ptr<const detail::map_core> core, const detail::published_state* state) noexcept
      : map_view(state), core_(std::move(core)) {
    pin();
  }
  void pin() const noexcept {
    if (state_) state_->pins.fetch_add(1, std::memory_order_relaxed);
  }

  std::shared_ptr<const detail::map_core> core_;
};

}  // namespace confman
