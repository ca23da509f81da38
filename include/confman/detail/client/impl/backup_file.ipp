// Receives a backup. The file gets its name only after it is complete, verified and synced.
#pragma once

#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/client/impl/paged_calls.ipp"
#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/snapshot_reader.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

// One thread at a time. The constructor touches the disk, but syncs nothing.
class backup_file {
 public:
  backup_file(std::shared_ptr<client_engine> engine, std::uint64_t number, const std::string& path)
      : engine_(engine), wrong_(create(path)) {
    if (!wrong_)
      pages_.emplace(std::move(engine), number,
                     single_request{call_kind::snapshot, protocol::backup{}, "backup"}, true);
  }
  backup_file(const backup_file&) = delete;
  backup_file& operator=(const backup_file&) = delete;
  ~backup_file() { discard(); }

  [[nodiscard]] result<version> receive(const backup_progress& progress) {
    version at;
    for (bool last = false; !last && !wrong_;) {
      const protocol::answer answer = pages_->next();
      if (answer.error) return discard(), answer.error;
      const auto& piece = std::get<protocol::backup_piece>(answer.body);
      at = piece.at;
      last = answer.last;
      wrong_ = append(piece, last);
      if (!wrong_ && progress) progress(size_, piece.total_bytes);
    }
    if (!wrong_) wrong_ = publish();
    if (!wrong_) return at;
    discard();
    return engine_->noted({wrong_.code, "the backup was not written: " + wrong_.what});
  }

 private:
  static constexpr std::uint64_t sync_bytes = std::uint64_t{16} << 20;

  [[nodiscard]] failure create(const std::string& path) {
    if (path.empty() || path.find('\0') != std::string::npos)
      return {errc::bad_option, "specify a file name"};
    path_ = absolute_path(path);
    directory_ = without_slashes(split_path(path_).first);
    if (name_is_taken(path_))
      return {errc::bad_option,
              path_ + " exists already; specify a new file name, or remove the existing file"};
    // The file system's own sentences are about a member's data directory.
    if (const std::string why = why_not_writable(directory_); !why.empty())
      return {errc::storage_failed,
              directory_ + ": " + why + "; specify a file in a directory that you can write to"};
    const std::string aside = path_ + '.' + std::to_string(std::random_device{}()) + ".new";
    result<native_file_system::file> made = disk_.open_file(aside, open_mode::create);
    if (!made) return made.error();
    file_ = *std::move(made);
    left_ = aside;
    return {};
  }

  [[nodiscard]] failure append(const protocol::backup_piece& piece, bool last) {
    if (piece.offset == 0 && std::exchange(size_, 0) != 0)
      if (failure error = disk_.resize(file_, 0)) return error;
    const std::uint64_t end = size_ + piece.bytes.size();
    if (piece.offset != size_ || end > piece.total_bytes || (last && end != piece.total_bytes))
      return {errc::snapshot_damaged,
              "the chunks that the member sent are inconsistent; take another backup"};
    const std::string_view bytes = piece.bytes;
    if (size_ == 0) partitioned_ = is_partitioned_backup(bytes);
    if (failure error = disk_.write(file_, size_, {&bytes, 1})) return error;
    // The client's destructor waits for a sync that has begun, so none may have the whole file to write.
    const bool due = end / sync_bytes != size_ / sync_bytes;
    size_ = end;
    return due ? disk_.sync(file_) : failure();
  }

  [[nodiscard]] failure verify() {
    const auto check_cancelled = [this] {
      return engine_->closed() ? failure(errc::stopped, "the client was destroyed") : failure();
    };
    if (!partitioned_) {
      auto written = snapshot_reader<native_file_system>::open(disk_, left_);
      return written ? written->verify(check_cancelled) : written.error();
    }
    const auto read = [&](std::uint64_t offset, std::span<char> into) -> result<std::size_t> {
      if (failure cancelled = check_cancelled()) return cancelled;
      return disk_.read(file_, offset, into);
    };
    return check_backup({left_, size_, read}).error();
  }

  [[nodiscard]] failure publish() {
    if (failure error = disk_.sync(file_)) return error;
    // A build without zstd, or an older one, can't look into it; each frame had its checksum.
    if (failure error = verify(); error && error.code != errc::format_unsupported) return error;
    if (failure error = disk_.rename_new(left_, path_)) return error;
    left_ = path_;
    if (failure error = disk_.sync_directory(directory_)) return error;
    left_.clear();
    return {};
  }

  void discard() {
    pages_.reset();
    if (!left_.empty()) (void)disk_.remove(std::exchange(left_, {}));
  }

  const std::shared_ptr<client_engine> engine_;
  native_file_system disk_;
  native_file_system::file file_;
  std::string path_;
  std::string directory_;
  std::string left_;  // what has to be removed after a failure
  std::uint64_t size_ = 0;
  bool partitioned_ = false;
  failure wrong_;  // after all that create() sets
  std::optional<page_reader> pages_;
};

}  // namespace confman::detail
