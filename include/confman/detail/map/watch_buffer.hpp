// What the watches of the same keys share: the changes that one of them hasn't taken yet.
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

// A change as it waits for watches.
struct kept_change : change {
  map_entry before;  // of a put: what the key held; of an erase that is `entry`
};

// Changes in their order, numbered from 0 on, in pieces that several runs may share.
class change_run {
 public:
  [[nodiscard]] std::uint64_t end() const noexcept { return end_; }
  [[nodiscard]] const kept_change& at(std::uint64_t number) const { return item_at(number).what; }
  // Bytes that the changes from this number on hold together.
  [[nodiscard]] std::size_t cost_from(std::uint64_t number) const {
    return number == end_ ? 0 : cost_ - item_at(number).cost_before;
  }

  void push(const kept_change& c, bool with_before, std::size_t cost) {
    if (pieces_.empty() || pieces_.back()->size() == piece_size) pieces_.push_back(std::make_shared<piece>());
    pieces_.back()->push_back({{static_cast<const change&>(c), with_before ? c.before : map_entry()}, cost_});
    cost_ += cost;
    ++end_;
  }
  // No watch asks for changes before this number any more.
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
  // The changes from `first` to before `last`, numbered as here. It holds on to none that come later.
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
    std::size_t cost_before;  // of all changes before this one
  };
  using piece = std::vector<item>;

  [[nodiscard]] const item& item_at(std::uint64_t number) const {
    const std::uint64_t i = number - offset_;
    return (*pieces_[i / piece_size])[i % piece_size];
  }

  std::deque<std::shared_ptr<piece>> pieces_;
  std::uint64_t offset_ = 0;   // the number of the first change in pieces_
  std::uint64_t emptied_ = 0;  // changes before this number have given up their entry
  std::uint64_t end_ = 0;      // the number of the next one
  std::size_t cost_ = 0;
};

// How watches ended that had taken equally much: what is left for them, then why there is no more.
struct watch_ending {
  change_run rest;
  failure why;
  std::uint64_t through = 0;
  std::uint64_t restart_at = 0;
  std::size_t unaware = 0;  // watches that haven't looked since
};

struct watch_entry;

// A change costs a feed the same for one watch as for ten thousand: each is only a number, that of the change
// it goes on with, and those that have taken everything stand in a list that is handed over as a whole when
// they are to be told.
struct watch_buffer {
  std::shared_ptr<const watch_selection> what;
  bool full = false;  // its watches get what the keys held before
  watch_limits limits;
  change_run changes;
  std::map<std::uint64_t, std::size_t> positions;                  // how many watches go on with which change
  std::map<std::uint64_t, std::shared_ptr<watch_ending>> endings;  // by the position of those that ended
  std::vector<std::shared_ptr<watch_entry>> armed;                 // to be told of the next change
  std::uint64_t arming = 1;                                        // which list that is
};

}  // namespace confman::detail
