// The scrubber verifies the checksums of a running member's log and snapshots, a little at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/storage/disk_report.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/storage/snapshot_reader.hpp"
#include "confman/detail/storage/volume.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail {

// This part of a log is written, and does not change until its segments are freed.
struct log_extent {
  incarnation_id incarnation;
  std::uint64_t first = 1, last = 0;  // These are sequence numbers of segments.
  std::uint64_t end = 0;              // The frames of the last segment end at this offset.
};

// It only reads, so it may run concurrently with the log and the snapshot store. A segment can be freed and
// reused meanwhile, so a finding counts only if the log still has that segment afterwards.
template <file_system FileSystem>
class scrubber {
 public:
  struct finding {
    std::string name;
    std::uint64_t segment = 0;  // It is 0 for a snapshot.
  };

  scrubber(FileSystem& fs, std::string directory) : fs_(&fs), directory_(std::move(directory)) {}

  // Reads `bytes` on average, and stops early at damage or at the end of a pass. It skips a file that cannot
  // be opened, because that usually means a lack of descriptors.
  [[nodiscard]] std::optional<finding> step(const log_extent& log, std::int64_t bytes) {
    credit_ = std::min(credit_ + bytes, bytes);
    result<std::vector<std::string>> names = fs_->list_directory(directory_);
    snapshots_ = names ? list_snapshots(*names) : nullptr;
    if (!names) return std::nullopt;
    const std::set<std::string> present(names->begin(), names->end());
    if (pending_.empty()) {
      pending_ = present;
      for (std::uint64_t sequence = log.first; sequence <= log.last; ++sequence)
        pending_.insert(log_format::numbered_name("log-", sequence));
    }
    while (!pending_.empty()) {
      name_ = *pending_.begin();
      const std::uint64_t segment = log_format::parse_name("log-", name_).value_or(0);
      const verdict found = !present.contains(name_) ? (segment != 0 ? verdict::damaged : verdict::intact)
                            : credit_ <= 0           ? verdict::unfinished
                            : segment != 0           ? verify_segment(log, segment)
                                                     : verify_snapshot();
      if (found == verdict::unfinished) break;
      pending_.erase(name_);
      offset_ = 0;
      snapshot_.reset();
      if (found == verdict::damaged && (segment == 0 || segment >= log.first)) return finding{name_, segment};
    }
    return std::nullopt;
  }

  // Returns the snapshots that the last step has found in the directory, or null.
  [[nodiscard]] const std::shared_ptr<const snapshot_listing>& snapshots() const noexcept {
    return snapshots_;
  }

 private:
  using file = typename FileSystem::file;
  enum class verdict { intact, damaged, unfinished };
  static constexpr std::int64_t cost_of_open = 16 << 10;
  static constexpr std::uint64_t piece_bytes = 64 << 10;

  [[nodiscard]] static std::optional<snapshot_listing::value_type> parse_snapshot(const std::string& name) {
    const std::size_t own = std::min(name.find(log_format::snapshot_prefix), name.size());
    const auto at = snapshot_format::parse_file_name(std::string_view(name).substr(own));
    if (!at) return std::nullopt;
    return std::pair(name.substr(0, own), at->index.value());
  }

  [[nodiscard]] static std::shared_ptr<snapshot_listing> list_snapshots(
      const std::vector<std::string>& names) {
    auto listing = std::make_shared<snapshot_listing>();
    for (const std::string& name : names)
      if (auto snapshot = parse_snapshot(name)) listing->insert(*std::move(snapshot));
    return listing;
  }

  [[nodiscard]] bool read(file& from, std::uint64_t offset, std::uint64_t bytes) {
    buffer_.resize(bytes);
    credit_ -= static_cast<std::int64_t>(bytes);
    const result<std::size_t> got = fs_->read(from, offset, {buffer_.data(), buffer_.size()});
    return got && *got == bytes;
  }

  [[nodiscard]] verdict verify_segment(const log_extent& log, std::uint64_t sequence) {
    if (sequence < log.first || sequence > log.last) return verdict::intact;
    result<file> opened = fs_->open_file(directory_ + '/' + name_, open_mode::existing);
    if (!opened) return verdict::intact;
    if (offset_ == 0) {
      const result<std::uint64_t> size = fs_->size(*opened);
      if (size) drop_cached(*opened, sequence == log.last ? log.end : *size);
      log_format::segment_header header;
      std::uint32_t version = 0;
      if (!size || !read(*opened, 0, log_format::segment_header_bytes) ||
          log_format::decode(buffer_, header, version) != log_format::decoded::good ||
          *size < header.capacity)
        return verdict::damaged;
      offset_ = log_format::segment_header_bytes;
    }
    const log_format::place where(log.incarnation, sequence);
    while (sequence != log.last || offset_ < log.end) {
      if (credit_ <= 0) return verdict::unfinished;
      log_format::frame_header frame;
      if (!verify_frame(*opened, where.seed(offset_), frame)) return verdict::damaged;
      if ((frame.flags & log_format::frame_header::seal) != 0) break;
    }
    return verdict::intact;
  }

  [[nodiscard]] bool verify_frame(file& from, std::uint32_t seed, log_format::frame_header& frame) {
    if (!read(from, offset_, log_format::frame_header_bytes) ||
        !log_format::decode(buffer_.data(), frame, seed))
      return false;
    offset_ += log_format::frame_header_bytes;
    std::uint32_t checksum = seed;
    for (const std::uint64_t end = offset_ + frame.body_bytes; offset_ < end; offset_ += buffer_.size()) {
      if (!read(from, offset_, std::min(piece_bytes, end - offset_))) return false;
      checksum = crc32c(buffer_, checksum);
    }
    return checksum == frame.body_checksum;
  }

  [[nodiscard]] verdict verify_snapshot() {
    if (!snapshot_) {
      if (!parse_snapshot(name_)) return verdict::intact;
      const std::string path = directory_ + '/' + name_;
      result<file> opened = fs_->open_file(path, open_mode::existing);
      if (!opened) return verdict::intact;
      credit_ -= cost_of_open;
      if (const result<std::uint64_t> size = fs_->size(*opened)) drop_cached(*opened, *size);
      auto reader = snapshot_reader<FileSystem>::open(*fs_, path, *std::move(opened));
      if (!reader) return verdict::damaged;
      snapshot_.emplace(*std::move(reader));
    }
    for (std::string block; credit_ > 0; credit_ -= std::ssize(block)) {
      const result<bool> more = snapshot_->next_block(block);
      if (!more || !*more) return more ? verdict::intact : verdict::damaged;
    }
    return verdict::unfinished;
  }

  FileSystem* fs_;
  std::string directory_;
  std::shared_ptr<const snapshot_listing> snapshots_;
  std::set<std::string> pending_;  // Later files wait for the next pass, so that each pass ends.
  std::string name_;               // The pass continues with this file.
  std::uint64_t offset_ = 0;       // In a segment, it continues with this frame.
  std::optional<snapshot_reader<FileSystem>> snapshot_;
  std::int64_t credit_ = 0;  // It is negative after a large frame or block.
  std::string buffer_;
};

}  // namespace confman::detail
