// The files of one log: who the directory belongs to, and its segments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/base/rejoin_advice.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/storage/spare_segments.hpp"
#include "confman/storage/file_system.hpp"
#include "confman/storage/log_options.hpp"

namespace confman::detail {

// This is the group id of a log that all groups of a process share; see detail/partition/log/shared_log.hpp.
inline constexpr group_id all_groups{~std::uint64_t{0}};

// Used by log<FileSystem> only. One thread at a time, but for spares().prepare().
template <file_system FileSystem>
class log_directory {
 public:
  using file = typename FileSystem::file;

  log_directory(FileSystem& fs, std::string path, const log_options& options)
      : fs_(&fs),
        path_(std::move(path)),
        options_(options),
        spares_(std::make_unique<spare_segments<FileSystem>>(fs, path_, options)) {}

  // Locks the directory and checks or creates its identity. Changes nothing in a directory that isn't ours.
  [[nodiscard]] failure lock_exclusively() {
    if (failure f = check_options()) return f;
    if (failure f = fs_->make_directory(path_)) return f;
    if (result<bool> ours = read_identity(); !ours) return ours.error();
    result<file> lock = fs_->lock(name(log_format::lock_name));
    if (!lock) return lock.error();
    lock_ = std::move(*lock);
    const result<bool> ours =
        read_identity();  // again: before the lock another process could have changed it
    if (!ours) return ours.error();
    // What was read may be in the page cache only, the disk still holding an older identity or none: it has
    // to be durable before anything is built on it or removed because of it.
    if (*ours) return fs_->sync_directory(path_);
    log_format::identity who;
    who.cluster = options_.cluster;
    who.node = options_.node;
    who.group = options_.group;
    who.incarnation = options_.fresh_incarnation;
    return save(who);
  }

  [[nodiscard]] const log_format::identity& who() const noexcept { return who_; }

  // Replaces the identity file, durably: after a crash the old one or the new one is found.
  [[nodiscard]] failure save(const log_format::identity& who) {
    bool harmless = false;
    return save(who, harmless);
  }

  // Sets `harmless` if a failure has left the old file intact, and has involved no sync.
  [[nodiscard]] failure save(const log_format::identity& who, bool& harmless) {
    // A full volume has no room for a second file. The content fits into one sector, which disks write whole.
    const bool in_place = who_.boot != 0 && lacks_space(*fs_, path_, 64 << 10);
    const std::string path = name(in_place ? log_format::identity_name : log_format::new_identity_name);
    harmless = true;
    {
      result<file> f = fs_->open_file(path, in_place ? open_mode::existing : open_mode::create);
      if (!f) return f.error();
      if (failure e = in_place ? failure() : fs_->resize(*f, 0)) return e;
      const std::string bytes = log_format::encode(who);
      const std::string_view piece = bytes;
      if (failure e = fs_->write(*f, 0, {&piece, 1})) return e;
      harmless = false;
      if (failure e = fs_->sync(*f)) return e;
    }
    if (failure e = in_place ? failure() : fs_->rename(path, name(log_format::identity_name))) return e;
    if (failure e = fs_->sync_directory(path_)) return e;
    who_ = who;
    return {};
  }

  // Returns whether the identity file can be opened, but no longer has what was saved.
  [[nodiscard]] bool identity_is_damaged() {
    result<file> f = fs_->open_file(name(log_format::identity_name), open_mode::existing);
    if (!f) return false;
    std::string bytes(log_format::identity_bytes + 1, '\0');
    const result<std::size_t> got = fs_->read(*f, 0, {bytes.data(), bytes.size()});
    return !got || bytes.substr(0, *got) != log_format::encode(who_);
  }

  // Sequence numbers of all segment files, ascending.
  [[nodiscard]] result<std::vector<std::uint64_t>> segments() { return numbered(segment_prefix); }

  // Returns whether a segment from `first` to `last` is certainly missing.
  [[nodiscard]] bool lacks_segment(std::uint64_t first, std::uint64_t last) {
    const auto present = segments();
    const auto is_wanted = [=](std::uint64_t sequence) { return sequence >= first && sequence <= last; };
    return present &&
           std::cmp_less_equal(std::count_if(present->begin(), present->end(), is_wanted), last - first);
  }

  // Removes what earlier runs left behind: segments up to `last`, and spares, which may exist in the page
  // cache only, if a sync failed.
  [[nodiscard]] failure remove_leftovers(std::uint64_t last) {
    const auto old = segments();
    const auto spares = numbered(spares_->prefix);
    if (!old) return old.error();
    if (!spares) return spares.error();
    for (const std::uint64_t sequence : *old)
      if (sequence <= last)
        if (failure f = fs_->remove(segment_path(sequence))) return f;
    for (const std::uint64_t number : *spares)
      if (failure f = fs_->remove(spares_->path(number))) return f;
    return {};
  }

  // Makes a segment and opens it. When this returns, its blocks, header and name are durable.
  [[nodiscard]] result<file> create_segment(log_format::segment_header& header) {
    const result<std::string> aside = spares_->take(header.capacity);
    if (!aside) return aside.error();
    {
      result<file> f = fs_->open_file(*aside, open_mode::existing);
      if (!f) return f.error();
      const std::string bytes = log_format::encode(header);
      const std::string_view piece = bytes;
      if (failure e = fs_->write(*f, 0, {&piece, 1})) return e;
      if (failure e = fs_->sync(*f)) return e;
    }
    if (failure e = fs_->rename(*aside, segment_path(header.sequence))) return e;
    if (failure e = fs_->sync_directory(path_)) return e;
    return open_segment(header.sequence);
  }

  [[nodiscard]] result<file> open_segment(std::uint64_t sequence) {
    return fs_->open_file(segment_path(sequence), open_mode::existing);
  }

  // Keeps the file for reuse, or removes it. The segment must not count any more (identity.first_segment).
  [[nodiscard]] failure recycle(std::uint64_t sequence, std::uint64_t capacity) {
    return spares_->keep_or_remove(segment_path(sequence), capacity);
  }

  // Whether the directory is still where it was opened, on a file system that can tell. Any thread. Error:
  // directory_lost.
  [[nodiscard]] failure check_place() const {
    if constexpr (requires { fs_->check_place(*lock_, path_); })
      return fs_->check_place(*lock_, log_format::identity_name);
    return {};
  }

  [[nodiscard]] spare_segments<FileSystem>& spares() noexcept { return *spares_; }
  [[nodiscard]] const spare_segments<FileSystem>& spares() const noexcept { return *spares_; }

  [[nodiscard]] std::string segment_path(std::uint64_t sequence) const {
    return name(log_format::numbered_name(segment_prefix, sequence));
  }
  [[nodiscard]] const std::string& path() const noexcept { return path_; }

 private:
  static constexpr std::string_view segment_prefix = "log-";

  [[nodiscard]] std::string name(std::string_view file_name) const {
    return path_ + '/' + std::string(file_name);
  }

  [[nodiscard]] failure check_options() const {
    const auto bad = [](const char* what) {
      return failure(errc::bad_option, std::string("log_options: ") + what);
    };
    if (path_.empty())
      return bad("the directory path is empty; specify a directory that only this member uses");
    if (!options_.cluster) return bad("cluster is 0; use the cluster's id");
    if (!options_.node) return bad("node is 0; ids begin at 1");
    if (!options_.fresh_incarnation) return bad("fresh_incarnation is 0; use a random number");
    if (options_.segment_bytes < 1024 || options_.segment_bytes > std::uint64_t{1} << 30 ||
        options_.segment_bytes % log_format::alignment != 0)
      return bad("segment_bytes must be a multiple of 8 from 1 KiB to 1 GiB");
    if (options_.first_segment_bytes != 0 &&
        (options_.first_segment_bytes < 1024 || options_.first_segment_bytes % log_format::alignment != 0))
      return bad("first_segment_bytes must be 0, or a multiple of 8 that is at least 1 KiB");
    if (options_.max_entry_bytes > (std::uint64_t{4} << 30) - 1024)
      return bad("max_entry_bytes must be at most 4 GiB - 1 KiB");
    if (options_.begin_at && options_.begin_at->at.index > highest_index)
      return bad("begin_at is beyond the highest possible log index");
    return {};
  }

  // True when the directory has our identity (then in who_), false when it is new, a failure when it isn't
  // ours.
  [[nodiscard]] result<bool> read_identity() {
    const result<std::vector<std::string>> names = fs_->list_directory(path_);
    if (!names) return names.error();
    if (std::find(names->begin(), names->end(), log_format::identity_name) == names->end()) {
      if (failure f = check_new(*names)) return f;
      return false;
    }
    const std::string path = name(log_format::identity_name);
    std::string bytes(log_format::identity_limit + 1, '\0');
    result<file> f = fs_->open_file(path, open_mode::existing);
    if (!f) return f.error();
    const result<std::size_t> got = fs_->read(*f, 0, {bytes.data(), bytes.size()});
    if (!got) return got.error();
    bytes.resize(*got);
    log_format::identity found;
    std::uint32_t version = 0;
    switch (log_format::decode(bytes, found, version)) {
      case log_format::decoded::good:
        break;
      case log_format::decoded::damaged:
        return failure(
            errc::log_damaged,
            path + " (" + std::to_string(bytes.size()) +
                " bytes) is damaged or is not a confman file. Nothing was changed. If this is the wrong "
                "directory, choose another directory. If it is the right directory, " +
                rejoin_advice());
      case log_format::decoded::other_version:
        return failure(errc::format_unsupported,
                       path + " has format version " + std::to_string(version) +
                           ", but this build reads version " + std::to_string(log_format::version) +
                           ". Nothing was changed. Start the confman version that wrote it");
    }
    if (failure mismatch = check_owner(found)) return mismatch;
    who_ = found;
    return true;
  }

  [[nodiscard]] failure check_new(const std::vector<std::string>& names) const {
    for (const std::string& n : names)
      if (log_format::parse_name(segment_prefix, n))
        return {errc::log_damaged, path_ + " holds the log segment " + n + " but no file '" +
                                       log_format::identity_name +
                                       "'. Nothing was changed. Check the disk, then " + rejoin_advice()};
    for (const std::string& n : names) {
      if (options_.begin_at && n.rfind(log_format::snapshot_prefix, 0) == 0) continue;
      if (options_.group == all_groups && n == log_format::restoring_name) continue;
      if (n != log_format::lock_name && n != log_format::new_identity_name &&
          n != log_format::membership_name && !detail::made_by_the_system(n))
        return {errc::bad_option, path_ + " is not a confman data directory and holds other files (" + n +
                                      "). Nothing was changed. Choose an empty or new directory"};
    }
    return {};
  }

  [[nodiscard]] failure check_owner(const log_format::identity& found) const {
    const auto differs = [this](errc code, const char* what, std::uint64_t theirs, std::uint64_t ours,
                                const std::string& where) {
      return failure(code, path_ + " belongs to " + what + " " + std::to_string(theirs) +
                               ", but this member is configured as " + what + " " + std::to_string(ours) +
                               ". Nothing was changed. " + where + ", or choose another directory");
    };
    if ((found.group == all_groups) != (options_.group == all_groups))
      return {errc::wrong_cluster, path_ + " holds the data of a " +
                                       (found.group == all_groups ? "partitioned_map, which a config_map"
                                                                  : "config_map, which a partitioned_map") +
                                       " can't use. Nothing was changed. Choose another directory"};
    if (found.cluster != options_.cluster)
      return differs(errc::wrong_cluster, "cluster", found.cluster.value(), options_.cluster.value(),
                     worded("Set [[options.cluster]] to its original value"));
    if (found.group != options_.group)
      return differs(errc::wrong_cluster, "group", found.group.value(), options_.group.value(),
                     "Start the program that created this directory");
    if (found.node != options_.node)
      return differs(errc::wrong_node, "node", found.node.value(), options_.node.value(),
                     worded("Correct [[options.self]] unless the directory is a copy"));
    return {};
  }

  [[nodiscard]] result<std::vector<std::uint64_t>> numbered(std::string_view prefix) {
    const result<std::vector<std::string>> names = fs_->list_directory(path_);
    if (!names) return names.error();
    std::vector<std::uint64_t> found;
    for (const std::string& n : *names)
      if (const auto number = log_format::parse_name(prefix, n)) found.push_back(*number);
    std::sort(found.begin(), found.end());
    return found;
  }

  FileSystem* fs_;
  std::string path_;
  log_options options_;
  log_format::identity who_;
  std::optional<file> lock_;
  std::unique_ptr<spare_segments<FileSystem>> spares_;  // apart: its mutexes can't move
};

}  // namespace confman::detail
