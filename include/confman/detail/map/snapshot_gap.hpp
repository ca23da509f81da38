// The diff that a watch receives when the individual changes are unknown.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "confman/api/map/difference.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/watch_buffer.hpp"

namespace confman::detail {

// The difference between two states, looked for as the watch takes it: the map's writer, which may just have
// installed a snapshot, spends no time on it. Holds both states until it is destroyed.
class snapshot_gap {
 public:
  // Without `before` everything there is in `after`.
  snapshot_gap(std::optional<map_snapshot> before, map_snapshot after,
               std::shared_ptr<const watch_selection> what)
      : before_(std::move(before)), after_(std::move(after)), what_(std::move(what)) {}

  // Whether some of it may have been taken.
  [[nodiscard]] bool begun() const noexcept { return begun_; }
  // Whether it holds for a watch that knows nothing yet.
  [[nodiscard]] bool anew() const noexcept { return !before_; }
  // Another snapshot followed. Precondition: not begun.
  void extend(map_snapshot after) { after_ = std::move(after); }

  // Of the state after it.
  [[nodiscard]] std::uint64_t revision() const noexcept { return after_.revision(); }

  // Calls give(kept_change&&) for at most `max_changes`, in the order of keys. Returns whether nothing is
  // left. A put has the revision that wrote it; that of an erase isn't known, so it has the later state's.
  template <class Give>
  bool take(std::size_t max_changes, Give&& give) {
    if (!std::exchange(begun_, true)) next_ = find_next();
    for (; next_ && max_changes != 0; --max_changes, next_ = find_next()) {
      map_entry before = next_.before ? map_entry(*next_.before) : map_entry();
      if (next_.after)
        give(kept_change{{change_kind::put, next_.after->at(), map_entry(*next_.after)}, std::move(before)});
      else
        give(kept_change{{change_kind::erase, after_.at(), std::move(before)}, {}});
    }
    return !next_;
  }

 private:
  using found = difference_walk::found;

  [[nodiscard]] found find_next() {
    for (;;) {
      if (walk_)
        if (const found next = walk_->next()) return next;
      walk_.reset();
      if (part_ == what_->parts().size()) return {nullptr, nullptr};
      const watch_selection::part& part = what_->parts()[part_++];
      if (!part.one_key) {
        walk_.emplace(before_ ? root_of(*before_) : trie_ref{}, root_of(after_), part.text,
                      before_ && restore_may_lie_between(before_->revision(), after_.revision()));
        continue;
      }
      const record* const was = before_ ? before_->find(part.text) : nullptr;
      const record* const is = after_.find(part.text);
      if (was != nullptr && is != nullptr && same_write(*was, *is)) continue;
      if (was != nullptr || is != nullptr) return {was, is};
    }
  }

  std::optional<map_snapshot> before_;
  map_snapshot after_;
  std::shared_ptr<const watch_selection> what_;
  std::size_t part_ = 0;                 // the next one to look at
  std::optional<difference_walk> walk_;  // of the part before that
  found next_{};
  bool begun_ = false;
};

}  // namespace confman::detail
