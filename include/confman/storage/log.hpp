// A member writes to a synchronous write-ahead log, whose segments are preallocated and recycled.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/detail/storage/frame_index.hpp"
#include "confman/detail/storage/log_directory.hpp"
#include "confman/detail/storage/log_reader.hpp"
#include "confman/detail/storage/log_replay.hpp"
#include "confman/detail/storage/term_runs.hpp"
#include "confman/storage/concepts.hpp"

namespace confman {

namespace detail {
template <file_system FileSystem>
class log_upkeep;
}  // namespace detail

// A log keeps a journal of write batches in its own directory (docs/format/log.md). It has no thread and no
// clock. Lifetime: the FileSystem, which does all I/O, must outlive the log. Threads: one at a time, except
// where noted.
//
// Invariants:
//   1. After a crash a batch is either complete or absent. After a successful sync() it is complete.
//   2. A batch is written only after all batches before the last sync() are durable, so only what was
//      appended since the last sync() can be torn.
//   3. After append() or sync() has failed, the log never writes or syncs again.
template <file_system FileSystem>
class log {
 public:
  // Opens or creates the log in `directory` and replays it into `out`. On success, everything in `out` is
  // durable, including the boot count, and the directory is locked until the log is destroyed. Errors:
  // bad_option, directory_in_use, wrong_cluster, wrong_node, format_unsupported and log_damaged, which leave
  // the disk unchanged; storage_failed.
  [[nodiscard]] static result<log> open(FileSystem& fs, std::string directory, const log_options& options,
                                        recovered_log& out) {
    log opened(fs, std::move(directory), options);
    if (failure f = opened.directory_.lock_exclusively()) return f;
    out = {};
    if (failure f = opened.recover(out)) return f;
    return result<log>(std::move(opened));
  }

  // Writes the batch in one gather write, without syncing. Only payloads below 512 bytes are copied. A batch
  // is never split, so one that exceeds a segment gets a segment of its size. A reset starts a new segment.
  // The next sync() frees the segments before a reset and applies the batch's release_before. Errors:
  // value_too_large (an entry exceeds max_entry_bytes; no effect); storage_failed (the log stops).
  [[nodiscard]] failure append(const write_batch& batch) {
    if (failed_) return stopped();
    if (batch.empty()) return {};
    for (const entry& e : batch.entries)
      if (e.payload.size() > options_.max_entry_bytes)
        return {errc::value_too_large,
                "entry " + std::to_string(e.index.value()) + " has " + std::to_string(e.payload.size()) +
                    " bytes, but log_options.max_entry_bytes is " + std::to_string(options_.max_entry_bytes)};
    if (failure f = check(batch)) return fail(std::move(f));
    if (batch.release_before) later_release_ = std::max(later_release_, *batch.release_before);
    const std::uint64_t frame = encode(batch);
    if (records_ == 0) return {};
    const bool void_all =
        batch.reset ||
        (batch.truncate_from && *batch.truncate_from == start_.at.index + 1 && segments_.size() > 1);
    if (void_all || frame + detail::log_format::frame_header_bytes > active().capacity - offset_)
      if (failure f = roll(frame)) return fail(std::move(f));
    if (void_all) release_to_ = active().sequence;
    if (failure f = write_frame(records_, 0)) return fail(std::move(f));
    content_frame_ = next_frame_ - 1;
    recent_bytes_ += frame;
    remember(batch, offset_ - frame);
    directory_.spares().written(offset_);
    return {};
  }

  // Makes every appended batch durable, with at most one sync of one file. Errors: storage_failed; the log
  // has then stopped, and the next open() may or may not find the batches since the last sync.
  [[nodiscard]] failure sync() {
    if (failed_) return stopped();
    if (failure f = sync_active()) return fail(std::move(f));
    if (failure f = release_void()) return fail(std::move(f));
    if (later_release_) return release_before(std::exchange(later_release_, log_index()));
    return {};
  }

  // Reads and verifies the entries from `from` to `last` or the end of the log, whether or not they are
  // synced. Returns as many as fit `max_bytes` of cost(), but at least one if any exists. Small payloads
  // share 64 KiB blocks, so the result takes up to about twice `max_bytes` plus one block. Errors: compacted
  // (`from` was released), log_damaged (with file and offset), storage_failed. None stops the log.
  [[nodiscard]] result<std::vector<entry>> read(log_index from, log_index last, std::size_t max_bytes) {
    if (failed_) return stopped();
    if (from <= start_.at.index)
      return failure(errc::compacted, "entry " + std::to_string(from.value()) + " of the log in " +
                                          directory_.path() +
                                          " was compacted; the oldest remaining entry is " +
                                          std::to_string(first_index().value()));
    std::vector<entry> found;
    last = std::min(last, last_index());
    if (from > last) return found;
    // Each entry costs at least sizeof(entry), so max_bytes also limits the number of entries.
    last = std::min(last, from + max_bytes / sizeof(entry));
    std::vector<chain_hash> hashes;
    for (log_index i = from - 1; i <= last; ++i) hashes.push_back(hash_at(i));
    const detail::frame_place oldest{first_index(), segments_.front().sequence,
                                     detail::log_format::segment_header_bytes};
    const detail::frame_place end{{}, active().sequence, offset_};
    if (failure f = reader_.read(directory_, terms_, places_.find(from, oldest), end, from, std::move(hashes),
                                 max_bytes, found))
      return f;
    return found;
  }

  // Does optional idle work, and returns true if more remains. It records on disk that the last batch was
  // synced, so that later damage cannot pass for a torn tail. It also takes one small step in preparing the
  // next segment, unless another thread does that. Errors: storage_failed.
  [[nodiscard]] result<bool> maintain() {
    if (failed_) return stopped();
    if (vouched_ < content_frame_ && synced_ >= content_frame_ &&
        active().capacity - offset_ >= 2 * detail::log_format::frame_header_bytes) {
      start_frame();
      if (failure f = write_frame(0, 0)) return fail(std::move(f));
    }
    return !prepared_beside_ && directory_.spares().prepare() != detail::preparation::nothing_to_do;
  }

  // --- functions that one other thread may call concurrently with the log's thread ---

  // Fills a small part of the next segment. Call it continually while it lags the writes, and occasionally
  // while it is ahead. Otherwise the batch that needs the segment waits for its creation.
  detail::preparation prepare() { return directory_.spares().prepare(); }
  // Returns and clears the last failure of prepare(), an early sign of a full disk or lost permissions.
  [[nodiscard]] failure take_trouble() { return directory_.spares().take_trouble(); }
  // Returns whether prepare() has work to do.
  [[nodiscard]] bool wants_preparation() const noexcept { return directory_.spares().wanted(); }
  // Fails with directory_lost if the directory is gone. Writes to its open files would still succeed.
  [[nodiscard]] failure check_place() const { return directory_.check_place(); }

  // --- functions that only the log's thread may call ---

  // Declares that another thread calls prepare(), so that maintain() no longer does. prepare() then also
  // removes the files that the log no longer needs.
  void prepare_beside() noexcept {
    prepared_beside_ = true;
    directory_.spares().defer_removals();
  }

  // Frees the segments that hold only entries before `index`, which a durable snapshot must cover. Some
  // earlier entries may remain. If it frees anything, it syncs the identity file. If batches are unsynced,
  // the next sync() does the work. Precondition: no later batch truncates at or before a released entry.
  // Errors: storage_failed.
  [[nodiscard]] failure release_before(log_index index) {
    if (failed_) return stopped();
    if (unsynced_) {
      later_release_ = std::max(later_release_, index);
      return {};
    }
    released_before_ = index;
    std::size_t keep = 0;
    for (std::size_t i = 1; i < segments_.size(); ++i)
      if (segments_[i].base.at.index < index && segments_[i].can_be_first) keep = i;
    if (keep == 0) return {};
    if (failure f = release(keep)) return fail(std::move(f));
    const log_place start = segments_.front().base;
    hashes_.erase(hashes_.begin(),
                  hashes_.begin() + static_cast<std::ptrdiff_t>(start.at.index - start_.at.index));
    if (hashes_.capacity() / 8 > hashes_.size()) hashes_.shrink_to_fit();
    terms_.release_to(start.at.index);
    start_ = start;
    return {};
  }

  // These functions return the index range of the entries. In an empty log, the last is the first minus 1.
  [[nodiscard]] log_index first_index() const noexcept { return start_.at.index + 1; }
  [[nodiscard]] log_index last_index() const noexcept { return start_.at.index + hashes_.size(); }
  // Returns the number of segments, excluding the spares.
  [[nodiscard]] std::size_t segment_count() const noexcept { return segments_.size(); }
  // Returns the size of the segments, excluding the unused part of the last one and the spares.
  [[nodiscard]] std::uint64_t stored_bytes() const noexcept {
    std::uint64_t bytes = offset_;
    for (std::size_t i = 0; i + 1 < segments_.size(); ++i) bytes += segments_[i].capacity;
    return bytes;
  }

 private:
  friend class detail::log_upkeep<FileSystem>;
  using file = typename FileSystem::file;

  static constexpr std::size_t copy_limit = 512;  // Smaller payloads are copied.

  struct segment_info {
    std::uint64_t sequence = 0;
    std::uint64_t capacity = 0;
    log_place base;            // This entry is the last one before the segment.
    bool can_be_first = true;  // A replay can begin here: no record from here on voids an earlier entry.
  };

  log(FileSystem& fs, std::string directory, const log_options& options)
      : fs_(&fs), options_(options), directory_(fs, std::move(directory), options), reader_(fs) {}

  [[nodiscard]] const segment_info& active() const noexcept { return segments_.back(); }

  [[nodiscard]] failure stopped() const {
    return {errc::storage_failed,
            "the log in " + directory_.path() + " has stopped after an earlier failure: " + failed_.what};
  }

  failure fail(failure f) {
    failed_ = {errc::storage_failed, std::move(f.what)};
    return failed_;
  }

  // ---- append

  [[nodiscard]] chain_hash hash_at(log_index index) const noexcept {
    return index == start_.at.index ? start_.hash : hashes_[index - (start_.at.index + 1)];
  }

  [[nodiscard]] log_place last_place() const {
    const log_index last = last_index();
    return last == start_.at.index ? start_ : log_place{{terms_.at(last), last}, hash_at(last)};
  }

  // Rejects a batch that does not continue the log, because it could be written but never replayed.
  [[nodiscard]] failure check(const write_batch& batch) const {
    const auto misplaced = [this](const char* what, log_index index) {
      return failure(
          errc::storage_failed,
          std::string("refused to write ") + what + " " + std::to_string(index.value()) + " to the log in " +
              directory_.path() + ", which holds entries " + std::to_string(first_index().value()) + " to " +
              std::to_string(last_index().value()) +
              ": the write is inconsistent with the existing entries; this is a bug, please report it");
    };
    if (batch.reset && batch.reset->at.index > highest_index)
      return misplaced("a reset to entry", batch.reset->at.index);
    const log_index start = batch.reset ? batch.reset->at.index : start_.at.index;
    log_index before = batch.reset ? start : last_index();
    if (batch.truncate_from) {
      if (*batch.truncate_from <= start || *batch.truncate_from > before + 1)
        return misplaced("a truncation from entry", *batch.truncate_from);
      before = *batch.truncate_from - 1;
    }
    chain_hash hash = batch.reset ? batch.reset->hash : hash_at(before);
    for (const entry& e : batch.entries) {
      if (e.index != ++before) return misplaced("entry", e.index);
      hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
      if (e.hash != hash) return misplaced("an entry with a wrong hash at index", e.index);
    }
    return {};
  }

  // Fills pieces_ and buffer_ with the frame of the batch; the frame header comes last, in write_frame(). The
  // views point into the batch and into buffer_, which doesn't grow meanwhile. Returns the frame's size.
  std::uint64_t encode(const write_batch& batch) {
    namespace format = detail::log_format;
    std::size_t room = format::frame_header_bytes + format::reset_bytes + format::truncate_bytes +
                       format::state_bytes + format::alignment;
    for (const entry& e : batch.entries)
      room += format::entry_head_bytes + (e.payload.size() < copy_limit ? e.payload.size() : 0);
    start_frame(room);
    char* const begin = buffer_.data();
    char* run = begin;
    char* at = begin + format::frame_header_bytes;
    std::uint64_t bytes = 0;
    const auto end_run = [&] {
      pieces_.emplace_back(run, static_cast<std::size_t>(at - run));
      bytes += pieces_.back().size();
      run = at;
    };
    if (batch.reset) {
      format::put_reset(at, *batch.reset);
      at += format::reset_bytes;
    }
    if (batch.truncate_from) {
      format::put_truncate(at, *batch.truncate_from);
      at += format::truncate_bytes;
    }
    for (const entry& e : batch.entries) {
      format::put_entry(at, e);
      at += format::entry_head_bytes;
      if (e.payload.size() >= copy_limit) {
        end_run();
        pieces_.push_back(e.payload.view());
        bytes += e.payload.size();
      } else if (!e.payload.empty()) {
        at = std::copy(e.payload.data(), e.payload.data() + e.payload.size(), at);
      }
    }
    if (batch.state) {
      format::put_state(at, *batch.state);
      at += format::state_bytes;
    }
    const std::uint64_t unpadded = bytes + static_cast<std::uint64_t>(at - run);
    at = std::fill_n(at, format::align(unpadded) - unpadded, '\0');
    if (at != run) end_run();
    records_ = static_cast<std::uint32_t>((batch.reset ? 1 : 0) + (batch.truncate_from ? 1 : 0) +
                                          batch.entries.size() + (batch.state ? 1 : 0));
    frame_bytes_ = bytes;
    return bytes;
  }

  // Starts an empty frame in buffer_, with room for `room` bytes.
  void start_frame(std::size_t room = detail::log_format::frame_header_bytes) {
    if (buffer_.size() < room) buffer_.resize(room);
    pieces_.clear();
    frame_bytes_ = 0;
  }

  // Writes the frame in pieces_ (or, without any, an empty one) at the end of the active segment.
  [[nodiscard]] failure write_frame(std::uint32_t records, std::uint32_t flags) {
    if (pieces_.empty()) {
      pieces_.emplace_back(buffer_.data(), detail::log_format::frame_header_bytes);
      frame_bytes_ = detail::log_format::frame_header_bytes;
    }
    const std::uint32_t seed =
        detail::log_format::place(directory_.who().incarnation, active().sequence).seed(offset_);
    detail::log_format::frame_header header;
    header.number = next_frame_;
    header.synced = synced_;
    header.body_bytes = frame_bytes_ - detail::log_format::frame_header_bytes;
    header.previous = link_;
    header.flags = flags | detail::log_format::frame_header::flags_of_boot(directory_.who().boot);
    header.records = records;
    header.body_checksum =
        detail::crc32c(pieces_.front().substr(detail::log_format::frame_header_bytes), seed);
    for (std::size_t i = 1; i < pieces_.size(); ++i)
      header.body_checksum = detail::crc32c(pieces_[i], header.body_checksum);
    detail::log_format::encode(buffer_.data(), header, seed);
    if constexpr (requires { FileSystem::block_bytes; }) fill_last_block();
    unsynced_ = true;
    failure error = fs_->write(*file_, offset_, pieces_);
    // Unlike a failed sync, a write that has found no space loses nothing, and can be repeated.
    if (error && directory_.spares().make_room(frame_bytes_)) error = fs_->write(*file_, offset_, pieces_);
    if (error) return error;
    offset_ += frame_bytes_;
    link_ = header.checksum;
    vouched_ = synced_;
    ++next_frame_;
    return {};
  }

  // Pads a frame that begins a block to the block's end, so that no append waits for a read. The bytes after
  // the log's end are zero or void anyway.
  void fill_last_block() {
    static constexpr std::array<char, FileSystem::block_bytes> zeros{};
    const std::uint64_t end = offset_ + frame_bytes_, used = end % zeros.size();
    const std::uint64_t rest = std::min<std::uint64_t>(zeros.size() - used, active().capacity - end);
    if (used != 0 && used <= frame_bytes_ && rest != 0) pieces_.emplace_back(zeros.data(), rest);
  }

  // Updates the in-memory indexes for a batch that was written at offset `frame` of the active segment.
  void remember(const write_batch& batch, std::uint64_t frame) {
    if (batch.reset) {
      hashes_.clear();
      terms_.clear();
      places_.clear();
      start_ = *batch.reset;
      released_before_ = {};
    }
    if (batch.truncate_from) {
      hashes_.resize(*batch.truncate_from - (start_.at.index + 1));
      terms_.truncate_from(*batch.truncate_from);
      places_.truncate_from(*batch.truncate_from);
      note_truncation(*batch.truncate_from, segments_.size());
    }
    for (const entry& e : batch.entries) {
      hashes_.push_back(e.hash);
      terms_.add(e.index, e.term);
    }
    if (!batch.entries.empty()) places_.add(batch.entries.front().index, active().sequence, frame);
    if (batch.state) state_ = *batch.state;
  }

  // Records a truncation that is stored in the last of the first `count` segments.
  void note_truncation(log_index from, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i)
      if (from <= segments_[i].base.at.index) segments_[i].can_be_first = false;
  }

  [[nodiscard]] failure sync_active() {
    if (!unsynced_) return {};
    failure f = fs_->sync(*file_);
    if (f) return f;
    unsynced_ = false;
    synced_ = next_frame_ - 1;
    return {};
  }

  // Continues in a new segment with room for a frame of `frame` bytes. The order matters: sync the old
  // segment, create the new one, seal the old one, and only then write to the new one.
  [[nodiscard]] failure roll(std::uint64_t frame) {
    directory_.spares().allow_for(recent_bytes_);
    if (failure f = sync_active()) return f;
    detail::log_format::segment_header header = next_header(frame);
    header.sequence = active().sequence + 1;
    header.first_frame = next_frame_ + 1;
    header.previous = link_;
    result<file> made = directory_.create_segment(header);
    if (!made) return made.error();
    // The frame that waits in buffer_ and pieces_ must survive the seal.
    std::string waiting(detail::log_format::frame_header_bytes, '\0');
    std::swap(waiting, buffer_);
    std::vector<std::string_view> waiting_pieces;
    std::swap(waiting_pieces, pieces_);
    const std::uint64_t waiting_bytes = frame_bytes_;
    start_frame();
    if (failure f = write_frame(0, detail::log_format::frame_header::seal)) return f;
    if (failure f = sync_active()) return f;
    buffer_ = std::move(waiting);
    pieces_ = std::move(waiting_pieces);
    frame_bytes_ = waiting_bytes;
    begin_segment(std::move(*made), header);
    return {};
  }

  [[nodiscard]] detail::log_format::segment_header next_header(std::uint64_t frame) const {
    detail::log_format::segment_header header;
    const detail::log_format::identity& who = directory_.who();
    header.cluster = who.cluster;
    header.node = who.node;
    header.group = who.group;
    header.incarnation = who.incarnation;
    // A seal follows the last frame of every segment, so room for one is always kept.
    header.capacity =
        std::max(directory_.spares().next_bytes(),
                 detail::log_format::segment_header_bytes + frame + detail::log_format::frame_header_bytes);
    header.state = state_;
    header.base = last_place();
    header.start = start_;
    return header;
  }

  void begin_segment(file f, const detail::log_format::segment_header& header) {
    file_ = std::move(f);
    segments_.push_back({header.sequence, header.capacity, header.base, true});
    offset_ = detail::log_format::segment_header_bytes;
    link_ = header.checksum;
  }

  // Frees the segments that a durable batch made void.
  [[nodiscard]] failure release_void() {
    const std::uint64_t keep = std::exchange(release_to_, 0), first = segments_.front().sequence;
    return keep <= first ? failure{} : release(static_cast<std::size_t>(keep - first));
  }

  // Frees all segments before segments_[keep].
  [[nodiscard]] failure release(std::size_t keep) {
    detail::log_format::identity who = directory_.who();
    who.first_segment = segments_[keep].sequence;
    who.known_frame = synced_;
    if (failure f = directory_.save(who)) return f;
    vouched_ = std::max(vouched_, synced_);
    for (std::size_t i = 0; i < keep; ++i) {
      const std::uint64_t sequence = segments_[i].sequence;
      if (sequence <= damaged_segment_)
        (void)directory_.spares().discard(directory_.segment_path(sequence));
      else if (failure f = directory_.recycle(sequence, segments_[i].capacity);
               f && !directory_.lacks_segment(sequence, sequence))
        return f;
    }
    segments_.erase(segments_.begin(), segments_.begin() + static_cast<std::ptrdiff_t>(keep));
    places_.release_before(segments_.front().sequence);
    reader_.forget();
    return {};
  }

  // ---- open; detail/storage/log_recovery.hpp defines these functions

  [[nodiscard]] failure recover(recovered_log& out);
  // Creates the first segment, discarding whatever an interrupted first open() left.
  [[nodiscard]] failure create_first();
  // Reads and verifies the whole log, and only then repairs its tail. It corrects who.boot.
  [[nodiscard]] failure replay(detail::log_format::identity& who, recovered_log& out);
  [[nodiscard]] failure read_headers(const detail::log_format::identity& who,
                                     std::vector<detail::log_format::segment_header>& headers);
  [[nodiscard]] failure read_header(const detail::log_format::identity& who, std::uint64_t sequence,
                                    detail::log_format::segment_header& header);
  [[nodiscard]] failure read_segment(const detail::log_format::segment_header& header, std::string& bytes);
  // Checks why the segment before headers[last] has no seal. A crash in roll() explains that only if
  // headers[last] is the last segment and was never written to.
  [[nodiscard]] failure check_unused(const std::vector<detail::log_format::segment_header>& headers,
                                     std::size_t last, const detail::log_replay& replayed);
  // Makes exactly the recovered data durable. It rewrites frames that no later frame confirms, because after
  // a failed sync in an earlier run they may be only in the page cache. Then it zeroes the rest.
  [[nodiscard]] failure settle(const std::vector<detail::log_format::segment_header>& headers,
                               const detail::log_replay& replayed, const std::string& bytes,
                               std::optional<std::uint64_t> seal, bool drop_last);
  [[nodiscard]] failure rewrite_seal(std::uint64_t sequence, std::uint64_t offset);
  [[nodiscard]] failure adopt(const std::vector<detail::log_format::segment_header>& headers,
                              detail::log_replay& replayed, recovered_log& out);

  FileSystem* fs_;
  log_options options_;
  detail::log_directory<FileSystem> directory_;
  detail::log_reader<FileSystem> reader_;
  std::optional<file> file_;            // It holds the active segment.
  std::vector<segment_info> segments_;  // The last segment is active.
  std::uint64_t offset_ = 0;            // The next frame goes to this offset.
  std::uint64_t next_frame_ = 1;
  std::uint64_t synced_ = 0;           // Frames up to this one are durable.
  std::uint64_t vouched_ = 0;          // The disk records that frames up to this one are durable.
  std::uint64_t content_frame_ = 0;    // This frame is the last one with records.
  std::uint32_t link_ = 0;             // The previous frame (or segment header) has this checksum.
  std::uint64_t release_to_ = 0;       // The next sync frees the segments before this one; 0 frees none.
  log_index later_release_;            // Entries before this one may be released after the next sync.
  log_index released_before_;          // The caller needs no entry before this one.
  std::uint64_t recent_bytes_ = 0;     // This much was appended since the last step of log_upkeep.
  std::uint64_t damaged_segment_ = 0;  // This is the newest segment in which log_upkeep has found damage.
  bool read_damage_ = false;           // A read has found damage that log_upkeep has not reported yet.
  bool unsynced_ = false;
  bool prepared_beside_ = false;
  failure failed_;

  hard_state state_;
  log_place start_;                 // This position precedes the oldest retained entry.
  std::vector<chain_hash> hashes_;  // The retained entries have these hashes.
  detail::term_runs terms_;         // The retained entries have these terms.
  detail::frame_index places_;      // It locates the frames that hold entries.

  std::string buffer_;  // It holds the frame header, record heads and small payloads of one batch.
  std::vector<std::string_view> pieces_;
  std::uint64_t frame_bytes_ = 0;
  std::uint32_t records_ = 0;
};

static_assert(storage<log<native_file_system>>);

}  // namespace confman

#include "confman/detail/storage/log_recovery.hpp"
