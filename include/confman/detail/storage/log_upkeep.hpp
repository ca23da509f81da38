// This periodic work keeps a running log small, verified, and able to notice a lost end.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "confman/detail/storage/disk_report.hpp"
#include "confman/detail/storage/scrubber.hpp"
#include "confman/storage/log.hpp"

namespace confman::detail {

// Estimates the bytes that a log must expect in one step. The estimate falls within seconds after a burst. If
// bursts recur, it stays for a minute, because each regrowth costs a snapshot and doubles the disk's writes.
class expected_load {
 public:
  // All loads from `full` bytes on get segments of the same size.
  void add(std::uint64_t written, std::uint64_t full) noexcept {
    const std::uint64_t bytes = std::min(written, full);
    if (++steps_since_burst_ > memory_steps || bytes > similar * burst_) {
      burst_ = 0;
      recurs_ = false;
    }
    if (bytes >= burst_ / similar) {
      recurs_ = recurs_ || (burst_ != 0 && steps_since_burst_ > 1);
      burst_ = std::max(burst_, bytes);
      steps_since_burst_ = 0;
    }
    bytes_ = std::max({written, bytes_ / 4, recurs_ ? burst_ : 0});
  }
  [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }

 private:
  static constexpr std::uint64_t memory_steps = 30;
  static constexpr std::uint64_t similar = 8;  // Bursts count as alike up to this factor.

  std::uint64_t bytes_ = 0, burst_ = 0, steps_since_burst_ = 0;
  bool recurs_ = false;
};

// The class has no thread and no clock. Its limits assume a step about every two seconds, which consists of
// verify() and then maintain(). Only verify() may run concurrently with the log's functions. The log must
// outlive this object.
template <file_system FileSystem>
class log_upkeep {
 public:
  explicit log_upkeep(log<FileSystem>& kept) : log_(kept), scrubber_(*kept.fs_, kept.directory_.path()) {}

  void verify() { finding_ = scrubber_.step(extent_, verified_bytes); }

  // `wait` is used if a descriptor is missing when it is too late to give up. An error has stopped the log.
  [[nodiscard]] result<disk_report> maintain(const descriptor_timeout::waiting& wait) {
    disk_report report;
    if (log_.failed_) return report;
    take_finding(report);
    report.snapshots = scrubber_.snapshots();
    report.free_bytes = free_bytes(*log_.fs_, log_.directory_.path());
    size_segments(report.free_bytes);
    const bool quiet = log_.next_frame_ - std::exchange(seen_frame_, log_.next_frame_) < busy_frames;
    const bool ends_segment = should_end_segment(report.free_bytes);
    const bool bad_identity = log_.directory_.identity_is_damaged();
    if (bad_identity) report.found = damage_in(log_format::identity_name, errc::log_damaged);
    if (ends_segment || bad_identity || (quiet && !end_is_recorded())) {
      // A new identity file also shows that the directory accepts a new segment.
      if (save_identity() && ends_segment) end_segment(wait);
      if (log_.failed_) return log_.failed_;
    }
    describe(report);
    return report;
  }

  // Records the log's end outside the log, so that a lost last block cannot pass for a torn write.
  void record_end() {
    if (!log_.failed_ && !end_is_recorded()) (void)save_identity();
  }

  // Returns the size of the segments that the log creates now.
  [[nodiscard]] static std::uint64_t segment_bytes(const log<FileSystem>& of) noexcept {
    return of.directory_.spares().next_bytes();
  }

  // Returns whether a read of the log has failed because of damage. The next step then reports that damage,
  // and has every segment replaced. Only the log's thread may call it.
  [[nodiscard]] static bool note_failed_read(log<FileSystem>& of, const failure& why) {
    const std::uint64_t first = of.segments_.front().sequence, last = of.active().sequence;
    if (why.code != errc::log_damaged && !of.directory_.lacks_segment(first, last)) return false;
    if (of.damaged_segment_ >= first) return true;
    of.damaged_segment_ = last;
    of.read_damage_ = true;
    return true;
  }

 private:
  static constexpr std::int64_t verified_bytes = 128 << 10;
  // At this many frames in a step, writers would notice the two syncs of the identity file.
  static constexpr std::uint64_t busy_frames = 32;

  [[nodiscard]] failure damage_in(const std::string& name, errc code) const {
    return describe_damage(code, log_.directory_.path() + '/' + name);
  }

  void take_finding(disk_report& report) {
    if (std::exchange(log_.read_damage_, false))
      report.found = describe_damage(errc::log_damaged, "a log segment in " + log_.directory_.path());
    const auto found = std::exchange(finding_, std::nullopt);
    if (!found) return;
    if (found->segment == 0) {
      report.damaged_snapshot = found->name;
      report.found = damage_in(found->name, errc::snapshot_damaged);
    } else if (found->segment >= log_.segments_.front().sequence && found->segment > log_.damaged_segment_) {
      log_.damaged_segment_ = found->segment;
      report.found = damage_in(found->name, errc::log_damaged);
    }
  }

  // A segment lasts for a few steps of the recent load, and takes a small part of the volume at most.
  void size_segments(std::optional<std::uint64_t> free) {
    spare_segments<FileSystem>& spares = log_.directory_.spares();
    load_.add(std::exchange(log_.recent_bytes_, 0), spares.largest_bytes() / 4);
    const std::uint64_t most = free ? std::bit_floor((*free + log_.stored_bytes()) / 16) : ~std::uint64_t{0};
    spares.adapt(load_.bytes(), most);
    if (free) spares.follow_space(*free);
  }

  [[nodiscard]] bool is_oversized(std::uint64_t capacity) const noexcept {
    return capacity >= 4 * segment_bytes(log_) && capacity > 4 * load_.bytes();
  }

  // Compaction frees only the segments before one at which a replay can begin.
  [[nodiscard]] bool should_end_segment(std::optional<std::uint64_t> free) const noexcept {
    if (log_.synced_ < log_.content_frame_ || (free && *free < 2 * segment_bytes(log_))) return false;
    const bool holds_damage =
        log_.damaged_segment_ == log_.active().sequence ||
        (log_.damaged_segment_ >= log_.segments_.front().sequence && !log_.active().can_be_first);
    return holds_damage || is_oversized(log_.active().capacity);
  }

  void end_segment(const descriptor_timeout::waiting& wait) {
    const descriptor_timeout retries(wait);
    // The log must not continue if an exception interrupts the change.
    log_.failed_ = {errc::storage_failed, "a new log segment could not be started: out of memory"};
    log_.failed_ = log_.roll(0);
    // An empty log needs no earlier segment, although its owner has nothing to release.
    if (!log_.failed_) (void)log_.release_before(std::max(log_.released_before_, log_.first_index()));
  }

  [[nodiscard]] bool end_is_recorded() const noexcept {
    return log_.directory_.who().known_frame >= std::min(log_.content_frame_, log_.synced_);
  }

  // The work is optional, so only a failure at or after a sync stops the log.
  [[nodiscard]] bool save_identity() {
    log_format::identity who = log_.directory_.who();
    who.known_frame = log_.synced_;
    bool harmless = false;
    const failure error = log_.directory_.save(who, harmless);
    if (error && !harmless) (void)log_.fail(error);
    return !error;
  }

  void describe(disk_report& report) {
    const auto& segments = log_.segments_;
    for (std::size_t i = 0; i + 1 < segments.size(); ++i) {
      report.sealed_bytes += segments[i].capacity;
      if (is_oversized(segments[i].capacity)) report.oversized_bytes += segments[i].capacity;
    }
    report.log_is_damaged = log_.damaged_segment_ >= segments.front().sequence;
    extent_ = {log_.directory_.who().incarnation, segments.front().sequence, segments.back().sequence,
               log_.offset_};
  }

  log<FileSystem>& log_;
  scrubber<FileSystem> scrubber_;
  log_extent extent_;
  std::optional<typename scrubber<FileSystem>::finding> finding_;
  expected_load load_;
  std::uint64_t seen_frame_ = 0;
};

}  // namespace confman::detail
