// The map's history: replaced records, and the earlier versions that are rebuilt from them.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// What one revision did to one key. Or neither record: then a term began there.
struct replacement {
  version at;
  std::uint64_t key_hash = 0;
  map_entry before;  // nothing: the key wasn't there
  map_entry after;   // erased: change::erasure, which has no key

  [[nodiscard]] bool changes_key() const noexcept { return static_cast<bool>(after); }
  // These two need a change of a key.
  [[nodiscard]] bool erases() const noexcept { return after.key().empty(); }
  [[nodiscard]] std::string_view key() const noexcept { return (before ? before : after).key(); }
};

// The newest changes, up to a bound in bytes. `after` costs nothing: the map has that record, too, or a later
// change has it as its `before`.
//
// The writer lists changes before it publishes them. So whoever takes a version first and the list after that
// finds all changes that lead to the version, and passes over later ones by their revision. A reader shares
// the list's memory, in portions: the writer only ever adds behind what readers know, or drops a portion.
class map_history {
 public:
  // 0: keeps nothing.
  explicit map_history(std::size_t max_bytes) noexcept : max_bytes_(max_bytes) {}

  // Writer: the entry at `at`, which is being applied, replaces `before` (nullptr: no such key) by `after`,
  // or erases it: see `replacement`.
  CONFMAN_DECL void stage(version at, const record* before, const record& after);
  // Writer: the entry at `at` is the first of its term.
  void begin_term(version at) {
    if (max_bytes_ != 0) staged_.push_back({at, 0, {}, {}});
  }
  // Writer: what was staged is about to be published.
  CONFMAN_DECL void announce();
  // Writer: the whole state is about to be replaced by that of `at`. Precondition: nothing is staged.
  CONFMAN_DECL void restart(version at);
  // Writer: drops everything before the entry at `at`, which is being applied.
  void purge(version at) {
    staged_.clear();
    restart(at);
  }
  [[nodiscard]] bool enabled() const noexcept { return max_bytes_ != 0; }

  // Writer: memory that takes long to give back, to be destroyed on any thread.
  [[nodiscard]] std::vector<std::shared_ptr<const void>>& discarded() noexcept { return discarded_; }
  [[nodiscard]] const std::vector<std::shared_ptr<const void>>& discarded() const noexcept {
    return discarded_;
  }
  // Writer: of the list and the replaced records in it.
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

  // Any thread: see map_state. `now` is the current version, taken before the call.
  [[nodiscard]] CONFMAN_DECL result<map_snapshot> at(map_snapshot now, std::uint64_t revision) const;
  [[nodiscard]] CONFMAN_DECL result<std::vector<difference>> diff(const map_snapshot& now, std::uint64_t from,
                                                                  std::uint64_t to,
                                                                  std::string_view prefix) const;
  [[nodiscard]] CONFMAN_DECL std::vector<change> of(const map_snapshot& now, std::string_view key) const;
  [[nodiscard]] CONFMAN_DECL std::uint64_t oldest(std::uint64_t now) const noexcept;

 private:
  friend class past_version;

  static constexpr std::size_t portion_size = 128;
  using items = std::array<replacement, portion_size>;
  struct portion {
    std::shared_ptr<items> all;
    std::size_t count;
    std::size_t bytes;
  };
  // The changes after some revision, newest first, and maybe some before it.
  struct part {
    std::vector<portion> portions;
    version floor;  // every change after this one was known

    // Calls `visit(const replacement&) -> bool` until it returns false.
    template <class Visitor>
    void newest_first(Visitor&& visit) const {
      for (const portion& p : portions)
        for (std::size_t i = p.count; i-- != 0;)
          if (!visit((*p.all)[i])) return;
    }
  };

  [[nodiscard]] CONFMAN_DECL part after(std::uint64_t revision) const;
  CONFMAN_DECL void add(replacement&& one);
  CONFMAN_DECL void drop_oldest(std::vector<portion>& dropped);
  CONFMAN_DECL void discard(std::vector<portion>&& dropped);

  const std::size_t max_bytes_;
  std::vector<replacement> staged_;                     // the writer's
  std::vector<std::shared_ptr<const void>> discarded_;  // the writer's
  std::size_t bytes_ = 0;                               // the writer's
  std::atomic<std::uint64_t> oldest_{0};                // floor_, for those who may not wait
  std::atomic<std::size_t> portion_count_{0};

  mutable std::mutex mutex_;  // guards everything below
  std::deque<portion> portions_;
  version floor_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/map_history.ipp"
#endif
