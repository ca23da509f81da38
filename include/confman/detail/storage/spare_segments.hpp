// Files that are ready to become a log's next segment: made beforehand, or freed and kept.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/storage/volume.hpp"
#include "confman/storage/file_system.hpp"
#include "confman/storage/log_options.hpp"

namespace confman::detail {

// How far the preparation of the next segment has come.
enum class preparation {
  nothing_to_do,  // one is ready, or none can be made now
  ahead,          // of what is written to the active segment: it may rest
  behind,
};

// Used by log<FileSystem>, on its thread. Another thread may call prepare() and wanted() meanwhile.
//
// A segment's blocks are written once before it is used, since a write that allocates blocks takes a commit
// of the file system's journal with each sync. They are filled and synced in small steps: whoever syncs tens
// of megabytes at once holds up every other sync of that disk for as long. No rule of durability hangs on it:
// log_directory::create_segment() syncs the file again.
//
// In a growing log (log_options::first_segment_bytes), a burst of writes can use up the active segment before
// the next, larger file is filled. The rest of that file then stays unfilled, because slower syncs in one
// segment do less harm than one long stall.
template <file_system FileSystem>
class spare_segments {
 public:
  static constexpr std::string_view prefix = "spare-";

  spare_segments(FileSystem& fs, std::string directory, const log_options& options)
      : fs_(&fs),
        directory_(std::move(directory)),
        options_(options),
        next_bytes_(grows() ? options.first_segment_bytes : options.segment_bytes),
        wanted_(options.prepare_ahead) {}

  [[nodiscard]] std::string path(std::uint64_t number) const {
    return directory_ + '/' + log_format::numbered_name(prefix, number);
  }

  // Returns the size of the next segment, unless a batch needs a larger one. All spare files have this size.
  [[nodiscard]] std::uint64_t next_bytes() const noexcept { return next_bytes_.load(); }
  [[nodiscard]] std::uint64_t largest_bytes() const noexcept { return options_.segment_bytes; }

  // Declares that the active segment has `capacity` bytes. Precondition: the log does not grow any more, or
  // the caller gives up the complete spare files.
  void continue_after(std::uint64_t capacity) noexcept {
    active_bytes_ = capacity;
    if (grows()) next_bytes_ = std::max(next_bytes(), std::min(2 * capacity, limit_));
  }

  // Lets a growing log grow to segments that hold several times `load` bytes.
  void allow_for(std::uint64_t load) noexcept {
    limit_ =
        std::max(limit_, std::min(std::max(std::bit_ceil(4 * load), options_.first_segment_bytes), ceiling_));
  }

  // Also shrinks the segments, if they exceed `ceiling` or are much too large for the load.
  void adapt(std::uint64_t load, std::uint64_t ceiling) {
    if (!grows()) return;
    ceiling_ = std::clamp(ceiling, options_.first_segment_bytes, options_.segment_bytes);
    limit_ = 0;
    allow_for(load);
    if (next_bytes() <= ceiling_ && next_bytes() < 4 * limit_) return;
    const std::lock_guard lock(filling_mutex_);
    (void)discard_all();
    next_bytes_ = limit_;
    wanted_ = prepares();
  }

  // Keeps no spare file while the volume has few `free` bytes, because only a snapshot can free more.
  void follow_space(std::uint64_t free) {
    const bool lacks = free < (lacks_space_ ? 4 : 2) * next_bytes();
    const bool lacked = std::exchange(lacks_space_, lacks);
    if (!lacks && !lacked) return;
    const std::lock_guard lock(filling_mutex_);
    (void)discard_all();
    wanted_ = prepares();
  }

  // Removes the spare files if the volume has no room for `bytes`. Returns whether that has freed anything.
  [[nodiscard]] bool make_room(std::uint64_t bytes) {
    if (!lacks_space(*fs_, directory_, bytes + (64 << 10))) return false;
    const std::lock_guard lock(filling_mutex_);
    bool any = discard_all();
    while (remove_surplus()) any = true;
    return any;
  }

  // The path of a file of `capacity` bytes that is free for use; makes what is missing.
  [[nodiscard]] result<std::string> take(std::uint64_t capacity) {
    written(0);  // The preparing thread then pauses, and leaves filling_mutex_ to this one.
    if (capacity != next_bytes()) return make_large(capacity);
    // No batch waits for the first segment.
    const bool skips_filling = grows() && active_bytes_ != 0;
    for (;;) {
      if (const auto number = take_ready()) return path(*number);
      const std::lock_guard lock(filling_mutex_);
      if (any_ready()) continue;
      if (failure f = abandon_after(skips_filling ? extend() : fill(hurried_steps * step_bytes()))) return f;
    }
  }

  // Leaves removals to prepare(). Removing a large file can take longer than an election timeout.
  void defer_removals() noexcept { defers_removals_ = true; }

  // Takes a file that is no segment any more, or removes it. Its old frames never pass for new ones, see
  // docs/format/log.md, so that nothing is filled again.
  [[nodiscard]] failure keep_or_remove(const std::string& segment, std::uint64_t capacity) {
    if (capacity != next_bytes() || count_ready() >= most_ready()) return discard(segment);
    const std::uint64_t number = next_++;
    if (failure f = fs_->rename(segment, path(number))) return f;
    add_ready(number, capacity);
    return {};
  }

  // Removes a segment or a spare file, or leaves that to prepare().
  [[nodiscard]] failure discard(const std::string& unused) {
    if (!defers_removals_ || lacks_space_) return fs_->remove(unused);
    const std::uint64_t number = next_++;
    if (fs_->rename(unused, path(number))) return fs_->remove(unused);
    add_surplus(number);
    return {};
  }

  // So much of the active segment is written.
  void written(std::uint64_t bytes) noexcept { written_.store(bytes, std::memory_order_relaxed); }

  // prepare() has something to do.
  [[nodiscard]] bool wanted() const noexcept {
    return wanted_.load(std::memory_order_relaxed) || has_surplus_.load(std::memory_order_relaxed);
  }

  // Why prepare() has failed since the last call of this, if it did.
  [[nodiscard]] failure take_trouble() {
    const std::lock_guard lock(filling_mutex_);
    return std::exchange(trouble_, {});
  }

  // Removes one surplus file, and takes one step in filling the next segment.
  preparation prepare() {
    (void)remove_surplus();
    const preparation made = prepare_segment();
    return made == preparation::nothing_to_do && has_surplus_ ? preparation::ahead : made;
  }

 private:
  using file = typename FileSystem::file;

  // Fills and syncs the next small part of a segment, if none is ready. A failure (a full disk) is not one of
  // the log: nothing is tried again until the segment is needed, unless there was no file to begin with.
  preparation prepare_segment() {
    const std::lock_guard lock(filling_mutex_);
    if (!wanted_) return preparation::nothing_to_do;
    if (failure f = abandon_after(fill(step_bytes()))) {
      trouble_ = std::move(f);
      return preparation::nothing_to_do;
    }
    if (!wanted_) return preparation::nothing_to_do;
    // Relative to its size, the file is filled a quarter faster than the active segment, to be ready in time.
    const std::uint64_t due =
        written_.load(std::memory_order_relaxed) * next_bytes() / std::max<std::uint64_t>(active_bytes_, 1);
    return filled_ < due + due / 4 ? preparation::behind : preparation::ahead;
  }

  [[nodiscard]] bool prepares() const noexcept { return options_.prepare_ahead && !lacks_space_; }

  [[nodiscard]] bool grows() const noexcept {
    return options_.first_segment_bytes != 0 && options_.first_segment_bytes < options_.segment_bytes;
  }

  // A log of the smallest segments has too little load to gain from reuse, and should take little space.
  [[nodiscard]] std::size_t most_ready() const noexcept {
    if (next_bytes() == options_.segment_bytes) return options_.recycled_segments;
    if (next_bytes() <= options_.first_segment_bytes || lacks_space_) return 0;
    return std::min<std::size_t>(options_.recycled_segments, 2);
  }

  // Of one fill, each followed by a sync: measured, appends beside it hardly notice.
  [[nodiscard]] std::uint64_t step_bytes() const noexcept {
    return std::clamp<std::uint64_t>(options_.segment_bytes / 64, 512, std::uint64_t{256} << 10);
  }

  // As much at a time when a batch waits for the segment: measured, it is there in a third of the time.
  static constexpr std::uint64_t hurried_steps = 16;

  // ---- what is ready; never waits for the disk, so that who frees segments doesn't wait for who fills one

  [[nodiscard]] std::size_t count_ready() {
    const std::lock_guard lock(ready_mutex_);
    return ready_.size();
  }
  [[nodiscard]] bool any_ready() { return count_ready() != 0; }
  void add_ready(std::uint64_t number, std::uint64_t bytes) {
    std::unique_lock lock(ready_mutex_);
    if (bytes != next_bytes()) {  // The log has grown meanwhile.
      lock.unlock();
      return add_surplus(number);
    }
    ready_.push_back(number);
    wanted_ = false;
  }
  [[nodiscard]] std::optional<std::uint64_t> take_ready() {
    const std::lock_guard lock(ready_mutex_);
    if (ready_.empty()) return std::nullopt;
    const std::uint64_t number = ready_.back();
    ready_.pop_back();
    const std::uint64_t bytes = next_bytes();
    continue_after(bytes);  // This comes first, because wanted_ lets another thread begin a file.
    if (next_bytes() != bytes && !ready_.empty()) {
      surplus_.insert(surplus_.end(), ready_.begin(), ready_.end());
      ready_.clear();
      has_surplus_ = true;
    }
    wanted_ = prepares() && ready_.empty();
    return number;
  }

  void add_surplus(std::uint64_t number) {
    const std::lock_guard lock(ready_mutex_);
    surplus_.push_back(number);
    has_surplus_ = true;
  }
  // Returns whether there was a file. If its removal fails, the next open removes it.
  [[nodiscard]] bool remove_surplus() {
    std::unique_lock lock(ready_mutex_);
    if (surplus_.empty()) return false;
    const std::uint64_t number = surplus_.back();
    surplus_.pop_back();
    has_surplus_ = !surplus_.empty();
    lock.unlock();
    (void)fs_->remove(path(number));
    return true;
  }

  // ---- making one; under filling_mutex_

  // Not filled: it is written once, in one piece, so that this would only double the work.
  [[nodiscard]] result<std::string> make_large(std::uint64_t capacity) {
    (void)make_room(capacity);
    std::string made = path(next_++);
    result<file> f = fs_->open_file(made, open_mode::create);
    if (!f) return f.error();
    if (failure e = fs_->resize(*f, capacity)) return e;
    return made;
  }

  [[nodiscard]] failure abandon_after(failure f) {
    if (f && filling_) abandon();
    return f;
  }

  [[nodiscard]] failure open_filling() {
    if (filling_) return {};
    if (filling_number_ == 0) filling_number_ = next_++;  // the same one after a failure, which is told once
    result<file> f = fs_->open_file(path(filling_number_), open_mode::create);
    if (!f) return f.error();
    filling_ = std::move(*f);
    return {};
  }

  [[nodiscard]] failure fill(std::uint64_t most) {
    if (failure f = open_filling()) return f;
    const std::uint64_t bytes = std::min(most, next_bytes() - filled_);
    if (failure f = fs_->zero_fill(*filling_, filled_, bytes)) return f;
    if (failure f = fs_->sync(*filling_)) return f;
    filled_ += bytes;
    if (const std::uint64_t size = filled_; size == next_bytes()) add_ready(end_filling(), size);
    return {};
  }

  // Gives the file its size without filling the rest.
  [[nodiscard]] failure extend() {
    if (failure f = open_filling()) return f;
    if (failure f = fs_->resize(*filling_, next_bytes())) return f;
    add_ready(end_filling(), next_bytes());
    return {};
  }

  // Returns the number of the file.
  [[nodiscard]] std::uint64_t end_filling() {
    filling_.reset();
    filled_ = 0;
    return std::exchange(filling_number_, 0);
  }

  // Returns whether there was a spare file.
  [[nodiscard]] bool discard_all() {
    std::unique_lock lock(ready_mutex_);
    std::vector<std::uint64_t> unused = std::exchange(ready_, {});
    wanted_ = false;
    lock.unlock();
    if (filling_) unused.push_back(end_filling());
    bool any = false;
    for (const std::uint64_t number : unused) any = !discard(path(number)) || any;
    return any;
  }

  // Gives the space back; a failure here is of no consequence, the next open removes the file.
  void abandon() {
    (void)fs_->remove(path(end_filling()));
    const std::lock_guard lock(ready_mutex_);
    wanted_ = false;
  }

  FileSystem* fs_;
  std::string directory_;
  log_options options_;
  bool lacks_space_ = false;
  bool defers_removals_ = false;
  std::uint64_t ceiling_ = options_.segment_bytes;  // The volume has room for segments of this size.
  std::uint64_t limit_ = ceiling_;                  // The load justifies segments of this size.
  std::atomic<std::uint64_t> next_{1};              // number of the next file
  std::atomic<std::uint64_t> written_{0};           // bytes of the active segment
  std::atomic<std::uint64_t> active_bytes_{0};      // size of the last segment of a regular size; 0: none yet
  std::atomic<std::uint64_t> next_bytes_;
  std::atomic<bool> wanted_;
  std::atomic<bool> has_surplus_{false};

  std::mutex ready_mutex_;
  std::vector<std::uint64_t> ready_;    // complete files
  std::vector<std::uint64_t> surplus_;  // files that wait for their removal

  std::mutex filling_mutex_;          // held during a step
  std::optional<file> filling_;       // while it grows
  std::uint64_t filling_number_ = 0;  // 0: none was begun
  std::uint64_t filled_ = 0;
  failure trouble_;
};

}  // namespace confman::detail
