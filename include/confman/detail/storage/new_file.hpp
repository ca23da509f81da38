// This class writes a file that gets its name only when it is complete and durable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/storage/file_paths.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

// It never replaces a file. Unless commit() has succeeded, the destructor leaves nothing behind. The
// functions fail with bad_option if the file exists, and with storage_failed.
template <file_system FileSystem>
class new_file {
 public:
  // The file is synced after every `sync_bytes`, so that no single sync delays other users of the disk for
  // long. `fs` must outlive this object.
  new_file(FileSystem& fs, std::string path, std::uint64_t sync_bytes)
      : fs_(fs), path_(std::move(path)), sync_bytes_(sync_bytes) {}
  new_file(const new_file&) = delete;
  new_file& operator=(const new_file&) = delete;
  ~new_file() {
    file_.reset();
    if (!left_.empty()) (void)fs_.remove(left_);
  }

  [[nodiscard]] failure open() {
    const auto [directory, name] = split_path(path_);
    const result<std::vector<std::string>> names = fs_.list_directory(directory);
    if (!names) return names.error();
    if (name.empty() || std::find(names->begin(), names->end(), name) != names->end())
      return {errc::bad_option, path_ + " exists already; specify another path, or remove the existing file"};
    // The name is random, because several processes may write to one shared folder.
    left_ = path_ + '.' + std::to_string(std::random_device{}()) + ".new";
    result<typename FileSystem::file> opened = fs_.open_file(left_, open_mode::create);
    if (!opened) return opened.error();
    file_ = std::make_unique<typename FileSystem::file>(*std::move(opened));
    return fs_.resize(*file_, 0);
  }

  [[nodiscard]] failure append(std::string_view bytes) {
    if (failure f = fs_.write(*file_, size_, {&bytes, 1})) return f;
    size_ += bytes.size();
    if (size_ - synced_ < sync_bytes_) return {};
    synced_ = size_;
    return fs_.sync(*file_);
  }

  [[nodiscard]] failure commit() {
    if (failure f = fs_.sync(*file_)) return f;
    file_.reset();
    if constexpr (requires { fs_.rename_new(left_, path_); }) {
      if (failure f = fs_.rename_new(left_, path_)) return f;
    } else {
      if (failure f = fs_.rename(left_, path_)) return f;
    }
    left_ = path_;
    if (failure f = fs_.sync_directory(split_path(path_).first)) return f;
    left_.clear();
    return {};
  }

 private:
  FileSystem& fs_;
  const std::string path_;
  const std::uint64_t sync_bytes_;
  std::string left_;  // The destructor removes this file.
  std::unique_ptr<typename FileSystem::file> file_;
  std::uint64_t size_ = 0, synced_ = 0;
};

}  // namespace confman::detail
