// The buffer that watches of the same keys share. It holds the changes that some watch has not taken yet.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/detail/map/watch_selection.hpp"

namespace confman::detail {

// A change that waits for its watches.
struct kept_change : change {
  map_entry before;            // the previous record of a put; an erase has it in `entry`
  std::uint64_t previous = 0;  // in the history: the modify revision of the replaced or erased record, or 0
};

// A sequence of changes, numbered from 0 and stored in pieces that several runs may share.
class change_run {
 public:
  [[nodiscard]] std::uint64_t end() const noexcept { return end_; }
  [[nodiscard]] const kept_change& at(std::uint64_t number) const { return item_at(number).what; }
  // Returns the total bytes of the changes from `number` on.
  [[nodiscard]] std::size_t cost_from(std::uint64_t number) const {
    return number == end_ ? 0 : cost_ - item_at(number).cost_before;
  }

  void push(const kept_change& c, bool with_before, std::size_t cost) {
    if (pieces_.empty() || pieces_.back()->size() == piece_size) pieces_.push_back(std::make_shared<piece>());
    pieces_.back()->push_back({{static_cast<const change&>(c), with_before ? c.before : map_entry()}, cost_});
    cost_ += cost;
    ++end_;
  }
  // Frees the changes before `number`, which no watch needs any more.
  void drop_before(std::uint64_t number) {
    if (number == end_) {
      pieces_.clear();
      offset_ = end_;
    }
    for (; offset_ + piece_size <= number; offset_ += piece_size) pieces_.pop_front();
    // A piece is dropped as a whole, but the values in it, which may be large, one by one.
    if (pieces_.empty() || pieces_.front().use_count() != 1) return;
    for (std::uint64_t i = std::max(emptied_, offset_); i < number; ++i) {
      kept_change& taken = (*pieces_.front())[i - offset_].what;
      taken.entry = {};
      taken.before = {};
    }
    emptied_ = std::max(emptied_, number);
  }
  // Returns the changes in [first, last) with the same numbers. The result retains no later changes.
  [[nodiscard]] change_run part(std::uint64_t first, std::uint64_t last) const {
    change_run copy = *this;
    copy.end_ = last;
    copy.pieces_.resize((last - offset_ + piece_size - 1) / piece_size);
    if (const std::uint64_t used = (last - offset_) % piece_size; used != 0) {
      const piece& shared = *copy.pieces_.back();
      copy.pieces_.back() =
          std::make_shared<piece>(shared.begin(), shared.begin() + static_cast<std::ptrdiff_t>(used));
    }
    copy.drop_before(first);
    return copy;
  }

 private:
  static constexpr std::size_t piece_size = 64;
  struct item {
    kept_change what;
    std::size_t cost_before;  // the total cost of all earlier changes
  };
  using piece = std::vector<item>;

  [[nodiscard]] const item& item_at(std::uint64_t number) const {
    const std::uint64_t i = number - offset_;
    return (*pieces_[i / piece_size])[i % piece_size];
  }

  std::deque<std::shared_ptr<piece>> pieces_;
  std::uint64_t offset_ = 0;   // the number of the first change in pieces_
  std::uint64_t emptied_ = 0;  // changes before this number have given up their entry
  std::uint64_t end_ = 0;      // the number of the next change
  std::size_t cost_ = 0;
};

// The remaining changes and the error of watches that ended at the same position.
struct watch_ending {
  change_run rest;
  failure why;
  std::uint64_t through = 0;
  std::uint64_t restart_at = 0;
  std::size_t unaware = 0;   // the number of watches that have not seen the end yet
  bool by_snapshot = false;  // A watch continues if it turns out that the snapshot skipped nothing of it.
};

struct watch_entry;

// A change costs a buffer the same for one watch as for ten thousand. Each watch is only the number of its
// next change, and the watches that have taken everything are in one list, which is notified as a whole.
struct watch_buffer {
  std::shared_ptr<const watch_selection> what;
  bool full = false;  // whether the watches receive the previous values
  watch_limits limits;
  change_run changes;
  std::map<std::uint64_t, std::size_t> positions;                  // the number of watches at each position
  std::map<std::uint64_t, std::shared_ptr<watch_ending>> endings;  // by the position of those that ended
  std::vector<std::shared_ptr<watch_entry>> armed;                 // the watches to notify of the next change
  std::uint64_t arming = 1;                                        // the generation of `armed`
};

}  // namespace confman::detail
