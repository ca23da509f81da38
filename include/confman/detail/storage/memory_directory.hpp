// A data directory that exists only in memory, and that outlives the members that open it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/any_storage.hpp"
#include "confman/storage/memory_file_system.hpp"
#include "confman/storage/memory_storage.hpp"

namespace confman::detail {

// It holds the log, and the files directly below `path`. All other paths lead to the real file system,
// because a member writes its backups through the same interface. One member uses it at a time.
class memory_directory final : public any_file_system {
 public:
  explicit memory_directory(std::string path) : path_(std::move(path)) {}

  // Returns the storage of a member that runs on `directory`.
  [[nodiscard]] static storage_traits<any_storage> traits(
      const std::shared_ptr<memory_directory>& directory) {
    return {[directory]() -> std::shared_ptr<any_file_system> { return directory; },
            [directory](const std::string&, const log_options& options,
                        recovered_log& recovered) -> result<std::unique_ptr<any_storage>> {
              if (!directory->incarnation_) directory->incarnation_ = options.fresh_incarnation;
              recovered = directory->log_.recover(options.cluster, directory->incarnation_);
              return std::unique_ptr<any_storage>(std::make_unique<open_log>(directory));
            }};
  }

  failure make_directory(const std::string& path) override { return at(path).make_directory(path); }
  result<std::vector<std::string>> list_directory(const std::string& path) override {
    return at(path).list_directory(path);
  }
  failure sync_directory(const std::string& path) override { return at(path).sync_directory(path); }
  result<file> open_file(const std::string& path, open_mode mode) override {
    return wrap(around(path), around(path).open_file(path, mode));
  }
  failure rename(const std::string& from, const std::string& to) override {
    return around(from).rename(from, to);
  }
  failure rename_new(const std::string& from, const std::string& to) override {
    return around(from).rename_new(from, to);
  }
  failure remove(const std::string& path) override { return around(path).remove(path); }
  result<file> lock(const std::string& path) override { return wrap(around(path), around(path).lock(path)); }
  result<std::uint64_t> size(file& f) override { return of(f).system->size(of(f).own); }
  result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into) override {
    return of(f).system->read(of(f).own, offset, into);
  }
  failure write(file& f, std::uint64_t offset, std::span<const std::string_view> pieces) override {
    return of(f).system->write(of(f).own, offset, pieces);
  }
  failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) override {
    return of(f).system->zero_fill(of(f).own, offset, bytes);
  }
  failure resize(file& f, std::uint64_t bytes) override { return of(f).system->resize(of(f).own, bytes); }
  failure sync(file& f) override { return of(f).system->sync(of(f).own); }
  failure sync_gently(file& f) override { return of(f).system->sync_gently(of(f).own); }

 private:
  class open_log final : public any_storage {
   public:
    explicit open_log(std::shared_ptr<memory_directory> directory) : directory_(std::move(directory)) {}

    failure append(const write_batch& batch) override { return directory_->log_.append(batch); }
    failure sync() override { return {}; }
    result<std::vector<entry>> read(log_index from, log_index last, std::size_t max_bytes) override {
      return directory_->log_.read(from, last, max_bytes);
    }
    result<bool> maintain() override { return false; }
    std::uint64_t stored_bytes() override { return 0; }

   private:
    std::shared_ptr<memory_directory> directory_;
  };
  struct routed_file final : open_file_base {
    routed_file(any_file_system& by, file opened) : system(&by), own(std::move(opened)) {}
    any_file_system* system;
    file own;
  };

  [[nodiscard]] static routed_file& of(file& f) { return static_cast<routed_file&>(*f); }
  [[nodiscard]] static result<file> wrap(any_file_system& system, result<file> opened) {
    if (!opened) return opened.error();
    return file(std::make_unique<routed_file>(system, *std::move(opened)));
  }
  // Returns the file system of a directory.
  [[nodiscard]] any_file_system& at(std::string_view directory) {
    if (directory == path_) return memory_;
    return disk_;
  }
  // Returns the file system of a file.
  [[nodiscard]] any_file_system& around(std::string_view path) {
    return at(path.substr(0, path.find_last_of(path_separators)));
  }

  const std::string path_;
  memory_storage log_;
  incarnation_id incarnation_;
  file_system_behind<memory_file_system> memory_{std::make_shared<memory_file_system>()};
  file_system_behind<native_file_system> disk_{storage_on_disk::make_file_system()};
};

}  // namespace confman::detail
