// The shared log is one write-ahead log for all groups of a process.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/partition/log/host_write.hpp"
#include "confman/detail/partition/log/shared_log_index.hpp"
#include "confman/detail/storage/log_upkeep.hpp"
#include "confman/storage/log.hpp"

namespace confman::detail {

// The batches of all groups are records inside the entries of one `log`, which sees to crashes and damage.
// One thread at a time. Format: docs/format/shared_log.md.
//
// That log is freed from its old end only. When it is longer than three times what the groups still need,
// plus two segments, the groups that have its oldest entries are copied to its end, a little with each write.
// So it stays below about five times what is needed, plus a few segments (ADR 29).
//
// Invariants:
//   1. What one append() was given is found after a crash wholly or not at all; after sync(), wholly.
//   2. Nothing is freed before the records that make it needless are durable.
//   3. After a failure of append(), sync() or maintain() nothing is written any more.
template <file_system FileSystem>
class shared_log {
 public:
  // Opens or creates the log, and finds where each group's entries are; read_all() gives them. `found` tells
  // of the directory only. Errors: those of log::open(), and stopped when `cancelled` is set.
  [[nodiscard]] static result<shared_log> open(FileSystem& fs, const std::string& directory,
                                               log_options options, const std::atomic<bool>& cancelled,
                                               recovered_log& found) {
    const std::uint64_t largest = std::min(options.max_entry_bytes, std::uint64_t{2} << 30);
    options.group = all_groups;
    options.begin_at.reset();
    options.committed_bytes = 0;
    options.max_entry_bytes = largest + 4 * most_step_bytes;  // a block ends behind the record that fills it
    result<log<FileSystem>> inner = log<FileSystem>::open(fs, directory, options, found);
    if (!inner) return inner.error();
    shared_log opened(*std::move(inner), directory, {found.base, found.base_hash}, options.segment_bytes);
    found.entries.clear();
    found.left.reset();
    if (failure f = opened.replay(cancelled)) return f;
    return result<shared_log>(std::move(opened));
  }

  // Writes the steps without syncing them. Errors: storage_failed, also for a step that doesn't continue its
  // replica's log, and when old entries that have to be copied can't be read.
  [[nodiscard]] failure append(const host_write& steps) {
    return guarded([&]() -> failure {
      for (; owed_ >= step_bytes_; owed_ -= step_bytes_) {
        const result<bool> more = move_some();
        if (!more) return more.error();
        if (!*more) owed_ = step_bytes_;
      }
      const std::uint64_t before = index_.end();
      for (const replica_write& step : steps)
        if (failure f = index_.add(step)) return f;
      const write_batch blocks = index_.take();
      owed_ += copy_ratio * (index_.end() - before);
      return log_.append(blocks);
    });
  }

  // As log::sync().
  [[nodiscard]] failure sync() {
    return guarded([this] { return log_.sync(); });
  }

  // As log::maintain(); goes on with the copying first.
  [[nodiscard]] result<bool> maintain() {
    result<bool> more = false;
    const failure f = guarded([&] {
      more = move_some();
      if (more) more = *more ? sync_moved() : log_.maintain();
      return more.error();
    });
    return f ? result<bool>(f) : more;
  }

  // Adapts the copying to the size of the segments, and lets go of damaged ones.
  [[nodiscard]] failure follow(const disk_report& report) {
    slack_ = 2 * log_upkeep<FileSystem>::segment_bytes(log_);
    damaged_ = report.log_is_damaged;
    if (failed_ || !damaged_) return {};
    return guarded([this] {
      index_.renew_summaries();
      const failure error = log_.append(index_.take());
      return error ? error : log_.sync();
    });
  }

  // The replica's entries from `from` to `last`, or to the end of its log: at least one if there is any, and
  // no more than `max_bytes` of cost() otherwise. Fewer where they lie far apart, since writes wait
  // meanwhile. The log goes on after an error. Errors: compacted, log_damaged, storage_failed.
  [[nodiscard]] result<std::vector<entry>> read(const replica_id& id, log_index from, log_index last,
                                                std::size_t max_bytes) {
    if (failed_) return failed_;
    const stored_replica* replica = index_.find(id);
    if (!replica || from <= replica->about.base.at.index)
      return failure(errc::compacted, "entry " + std::to_string(from.value()) + " of group " +
                                          std::to_string(id.group.value()) + " is no longer in the log");
    last = std::min(last, replica->about.last);
    std::vector<entry> found;
    const auto& runs = replica->runs.all();
    stored_blocks blocks;
    std::uint64_t scanned = 0;
    std::size_t taken = 0;
    for (std::size_t i = replica->runs.find(from); from <= last; ++i) {
      if (blocks.empty() || !index_.holds(blocks, runs[i])) {
        if (scanned >= read_bytes) break;
        const std::uint64_t to = close_by(runs, i, last, max_bytes - std::min(taken, max_bytes));
        if (failure f = read_blocks(runs[i].position, to, read_bytes, blocks)) return f;
        scanned += to - runs[i].position + seek_bytes;
      }
      result<std::string_view> entries = index_.entries_of(blocks, runs[i]);
      if (!entries) return entries.error();
      for (log_index at = runs[i].first; at < runs[i].end() && at <= last; ++at) {
        const shared_log_format::entry_view e = shared_log_format::take_entry(*entries);
        if (at < from) continue;
        taken += e.payload.size() + sizeof(entry);
        if (taken > max_bytes && !found.empty()) return found;
        found.push_back(e.at(at));
      }
      from = runs[i].end();
    }
    return found;
  }

  // Calls `take(n, entry&&)`, which returns a failure, for every entry of the nth of replicas(), in the order
  // of its log; for the entry at its base too, where only that tells term and hash. One pass serves all
  // groups. Errors: stopped, log_damaged, storage_failed, and those of `take`.
  template <class Take>
  [[nodiscard]] failure read_all(const std::atomic<bool>& cancelled, Take&& take) {
    std::vector<std::size_t> done(index_.replicas().size());
    stored_blocks blocks;
    for (;;) {
      std::uint64_t next = index_.end();
      std::size_t n = 0;
      for (const auto& [group, replica] : index_.replicas()) {
        const auto& runs = replica.runs.all();
        std::size_t& i = done[n];
        for (; i < runs.size() && !blocks.empty() && index_.holds(blocks, runs[i]); ++i) {
          result<std::string_view> entries = index_.entries_of(blocks, runs[i]);
          if (!entries) return entries.error();
          for (log_index at = runs[i].first; at < runs[i].end(); ++at) {
            const shared_log_format::entry_view e = shared_log_format::take_entry(*entries);
            if (at < replica.about.base.at.index) continue;
            if (failure f = take(n, e.at(at))) return f;
          }
        }
        if (i < runs.size()) next = std::min(next, runs[i].position);
        ++n;
      }
      if (next == index_.end()) return {};
      if (cancelled.load(std::memory_order_relaxed)) return given_up();
      if (failure f = read_blocks(next, index_.end(), read_bytes, blocks)) return f;
    }
  }

  [[nodiscard]] const std::map<group_id, stored_replica>& replicas() const noexcept {
    return index_.replicas();
  }
  // Returns the underlying log, for its size and for the segment_preallocator.
  [[nodiscard]] log<FileSystem>& inner() noexcept { return log_; }
  [[nodiscard]] const log<FileSystem>& inner() const noexcept { return log_; }

 private:
  static constexpr std::uint64_t most_step_bytes = 256 << 10;
  static constexpr std::uint64_t read_bytes = 4 << 20;   // at a time
  static constexpr std::uint64_t seek_bytes = 64 << 10;  // the least that the log beneath reads
  // For each byte that the groups write, so many are searched for what has to be copied: the copying has to
  // catch up with a busy group.
  static constexpr std::uint64_t copy_ratio = 8;

  shared_log(log<FileSystem>&& inner, const std::string& directory, const log_place& before,
             std::uint64_t segment_bytes)
      : log_(std::move(inner)),
        step_bytes_(std::min(most_step_bytes, segment_bytes / 4)),
        slack_(2 * segment_bytes),
        index_(directory, before, step_bytes_) {}

  [[nodiscard]] static failure given_up() {
    return {errc::stopped, "the host is shutting down: startup was cancelled"};
  }

  [[nodiscard]] failure replay(const std::atomic<bool>& cancelled) {
    for (log_index next = log_.first_index(); next <= log_.last_index();) {
      if (cancelled.load(std::memory_order_relaxed)) return given_up();
      const result<stored_blocks> blocks = log_.read(next, log_.last_index(), read_bytes);
      if (!blocks) return blocks.error();
      for (const entry& block : *blocks)
        if (failure f = index_.replay(block)) return f;
      next = blocks->back().index + 1;
    }
    return index_.end_replay();
  }

  // The index is ahead of the disk while `work` runs, and stays so if that fails or throws.
  template <class Work>
  [[nodiscard]] failure guarded(Work&& work) {
    if (!failed_ && interrupted_)
      failed_ = {errc::storage_failed,
                 "the log accepts no more writes, because an earlier write threw an exception (usually for "
                 "lack of memory); restart this host"};
    if (failed_) return failed_;
    interrupted_ = true;
    if (failure f = work()) failed_ = {errc::storage_failed, std::move(f.what)};
    interrupted_ = false;
    return failed_;
  }

  // One step of the copying. False: there was nothing to do.
  [[nodiscard]] result<bool> move_some() {
    const std::optional<std::uint64_t> next = index_.plan_moves(slack_);
    if (next) {
      stored_blocks blocks;
      failure f = read_blocks(*next, index_.last_to_copy(*next + step_bytes_), read_bytes, blocks);
      if (f && !damaged_) damaged_ = log_upkeep<FileSystem>::note_failed_read(log_, f);
      if (f && damaged_) return false;  // The groups are about to release those entries.
      if (!f) f = index_.copy_from(blocks);
      if (f)
        return failure(f.code, "log space can't be reclaimed, because old entries can't be read: " + f.what);
    }
    const write_batch copies = index_.take();
    if (failure f = log_.append(copies)) return f;
    return next || !copies.empty();
  }

  [[nodiscard]] result<bool> sync_moved() {
    if (failure f = log_.sync()) return f;
    return true;
  }

  // From the block at position `from` to that at `to`; at least one.
  [[nodiscard]] failure read_blocks(std::uint64_t from, std::uint64_t to, std::size_t max_bytes,
                                    stored_blocks& into) {
    into.clear();
    result<stored_blocks> blocks = log_.read(index_.block_at(from), index_.block_at(to), max_bytes);
    if (!blocks) return blocks.error();
    into = *std::move(blocks);
    return {};
  }

  // The position of the last run that is worth reading together with runs[i].
  [[nodiscard]] static std::uint64_t close_by(const std::deque<stored_run>& runs, std::size_t i,
                                              log_index last, std::size_t wanted_bytes) {
    const std::uint64_t from = runs[i].position;
    for (std::uint64_t bytes = runs[i].bytes; i + 1 < runs.size() && bytes < wanted_bytes; ++i) {
      const stored_run& next = runs[i + 1];
      const std::uint64_t gap = next.position - (runs[i].position + runs[i].bytes);
      if (next.first > last || gap > seek_bytes || next.position - from > read_bytes / 2) break;
      bytes += next.bytes;
    }
    return runs[i].position;
  }

  log<FileSystem> log_;
  std::uint64_t step_bytes_;
  std::uint64_t slack_;
  shared_log_index index_;
  std::uint64_t owed_ = 0;  // bytes to search before the next write
  bool damaged_ = false;
  bool interrupted_ = false;
  failure failed_;
};

}  // namespace confman::detail
