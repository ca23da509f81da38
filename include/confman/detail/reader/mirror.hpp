// The mirror is a reader's copy of the map. It is a map_state, so reads and watches work as on a member.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/reader/feed_items.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/reader/system_feed.hpp"

namespace confman::detail::readers {

// System keys have their own limit, so that other programs' settings cannot make a reader's state too large.
[[nodiscard]] inline std::size_t max_system_bytes(std::size_t max_state_bytes) noexcept {
  return std::max(max_state_bytes, std::size_t{256} << 20);
}

// Returns false if no sequence of writes leads from `earlier` to `later`. A lost write can go unnoticed only
// if `later` has overwritten or erased its key since. Any thread may call it. It reads every key of both
// maps.
[[nodiscard]] CONFMAN_DECL bool may_precede(const map_reader& earlier, map_reader& later);

// Builds a whole state beside the one that is being read. Not thread-safe.
class state_builder {
 public:
  // Precondition: its key isn't there yet, and a record_cache or record_builder has made it.
  CONFMAN_DECL void add(const record& r);
  [[nodiscard]] std::uint64_t hash() const noexcept { return state_->hash; }
  [[nodiscard]] std::uint64_t bytes() const noexcept { return state_->record_bytes; }
  // Returns whether the diff that watches compute from `old` leads to this state.
  [[nodiscard]] CONFMAN_DECL bool diff_is_exact(const map_snapshot& old, std::uint64_t revision) const;
  // Records the erasures that led to this state. It adds the keys that only `old` has and that `erased` does
  // not explain, because a source without a timeline may have another past.
  CONFMAN_DECL void set_erasures(erasure_bounds erased, const map_snapshot& old, std::uint64_t revision);
  // Once.
  [[nodiscard]] CONFMAN_DECL loaded_map finish(version at);

 private:
  std::unique_ptr<detail::loaded_state> state_ = std::make_unique<detail::loaded_state>();
};

// Publishes a delivery when its last page has come and its hash is right, so that readers see only states
// that the cluster had, and never an older one than before.
//
// Threads: map() as any map_reader; everything else on one thread, the writer's.
class mirror {
 public:
  // `max_bytes`: the most memory that the keys may take.
  CONFMAN_DECL mirror(std::string prefix, history_limits history, std::size_t max_bytes);
  CONFMAN_DECL ~mirror();

  [[nodiscard]] map_reader& map() noexcept { return state_; }
  [[nodiscard]] std::uint64_t revision() const noexcept { return state_.applied().index.value(); }
  [[nodiscard]] std::uint64_t size() const noexcept { return state_.read().size(); }
  // Changes when a key does.
  [[nodiscard]] std::uint64_t hash() const noexcept { return hash_; }
  [[nodiscard]] std::uint64_t system_hash() const noexcept { return system_hash_; }
  // Changes when a key does that is saved: a plain key or a `last_good` one.
  [[nodiscard]] std::uint64_t saved_hash() const noexcept { return hash_ + last_good_hash_; }
  // Returns false if the last delivery came from a source without system keys. The mirror then has none,
  // because it would not hear of their end.
  [[nodiscard]] bool has_system_keys() const noexcept { return has_system_keys_; }
  // Returns the revision after which the next delivery must begin. 0 stands for a full state.
  [[nodiscard]] std::uint64_t resumes_after() const noexcept { return replaced_ ? 0 : revision(); }
  // Declares that the next delivery is the full state of a successor, which has another history.
  void expect_successor() noexcept {
    abandon();
    replaced_ = true;
  }
  // 0: no delivery is under way.
  [[nodiscard]] CONFMAN_DECL std::uint32_t next_page() const noexcept;

  // Page 0 begins a delivery. After an error nothing of the delivery is kept. Errors: bad_frame; state_full;
  // history_lost (the source's past isn't this mirror's, or a successor reuses this mirror's revisions);
  // std::errc::not_enough_memory. It throws std::bad_alloc only if the map is left half changed. A new state
  // belongs to `timeline`.
  [[nodiscard]] CONFMAN_DECL failure take(const feed_page& page, timeline_id timeline = {});
  // Gives up the delivery under way.
  CONFMAN_DECL void abandon() noexcept;
  // Precondition: the state has only keys of the prefix, and isn't older than this one.
  CONFMAN_DECL void adopt(loaded_map&& state);
  // --- A mirror of all keys can also follow a member of the same process, and then shares its records.

  // Takes the member's state, unless the mirror is ahead. state_follower describes the arguments; without new
  // changes, `after` is the member's revision. Returns false, and changes nothing, if the member has another
  // past. Precondition: this is the member's thread.
  [[nodiscard]] CONFMAN_DECL bool follow(map_state& member, std::uint64_t after,
                                         std::span<const kept_change> latest);
  // Replaces the state by the member's, unless that is older. It takes time in proportion to the keys.
  CONFMAN_DECL void copy(map_reader& member);
  // Replaces some of the records that have come from elsewhere by the member's. Returns whether more remain.
  [[nodiscard]] CONFMAN_DECL bool share_some(const map_reader& member);
  // Declares that the next member has its own records.
  void forget_member() noexcept {
    followed_ = 0;
    unshared_after_.emplace();
  }

  // Frees some of what was replaced. Returns after how long to go on, if something is left.
  [[nodiscard]] CONFMAN_DECL std::optional<duration> collect();

 private:
  struct delivery;

  [[nodiscard]] CONFMAN_DECL bool catch_up(map_state& member, std::uint64_t after,
                                           std::span<const kept_change> latest);
  [[nodiscard]] CONFMAN_DECL failure take_items(const feed_page& page, timeline_id timeline);
  CONFMAN_DECL void begin(const feed_page& page);
  [[nodiscard]] CONFMAN_DECL static failure merge(delivery& d, const change& c);
  CONFMAN_DECL static void keep_until(delivery& d, std::optional<std::string_view> key);
  [[nodiscard]] CONFMAN_DECL failure finish_changes(std::vector<change>& changes, const feed_page& head,
                                                    std::vector<change> system);
  CONFMAN_DECL void note_system_keys(bool has_them);
  [[nodiscard]] CONFMAN_DECL failure finish_state(delivery& d, const std::vector<change>& system,
                                                  std::string_view erasures, timeline_id timeline);

  map_state state_;
  const std::string prefix_;
  const std::size_t max_bytes_;
  std::uint64_t hash_ = 0;
  std::uint64_t bytes_ = 0;  // of the records
  std::uint64_t system_hash_ = 0, last_good_hash_ = 0;
  bool has_system_keys_ = false;
  bool replaced_ = false;     // The mirror waits for a successor's state.
  bool is_changing_ = false;  // The current take() has begun to change the map.
  std::unique_ptr<delivery> delivery_;
  std::uint64_t followed_ = 0;                 // The mirror has last matched its member at this revision.
  std::optional<std::string> unshared_after_;  // The records of later keys may not be the member's.
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/mirror.ipp"
#include "confman/detail/reader/impl/mirror_of_member.ipp"
#endif
