// These functions replace a file so that a crash leaves either the old content or the new one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "confman/detail/storage/file_paths.hpp"
#include "confman/storage/file_system.hpp"

namespace confman::detail {

// Calls fill(append), where append(bytes) returns a failure. The draft is `path` + `suffix`, which no other
// writer may use. Errors: those of `fill` and the file system. A failed sync gets `sync_code`, if that is
// set. An error leaves no draft, because the draft may be what fills the disk.
template <file_system FileSystem, class Fill>
[[nodiscard]] failure replace_file_by(FileSystem& fs, const std::string& path, const Fill& fill,
                                      const std::string& suffix = ".new", std::error_code sync_code = {}) {
  const auto of_sync = [&](const failure& f) { return f && sync_code ? failure(sync_code, f.what) : f; };
  const std::string draft = path + suffix;
  const auto write_draft = [&]() -> failure {
    auto file = fs.open_file(draft, open_mode::create);
    if (!file) return file.error();
    if (failure f = fs.resize(*file, 0)) return f;
    std::uint64_t end = 0;
    const failure f = fill([&](std::string_view bytes) {
      end += bytes.size();
      return fs.write(*file, end - bytes.size(), {&bytes, 1});
    });
    return f ? f : of_sync(fs.sync(*file));
  };
  failure error = write_draft();
  if (!error) error = fs.rename(draft, path);
  if (!error) return of_sync(fs.sync_directory(parent_directory(path)));
  (void)fs.remove(draft);
  return error;
}

template <file_system FileSystem>
[[nodiscard]] failure replace_file(FileSystem& fs, const std::string& path, std::string_view bytes,
                                   const std::string& suffix = ".new", std::error_code sync_code = {}) {
  return replace_file_by(
      fs, path, [bytes](const auto& append) { return append(bytes); }, suffix, sync_code);
}

}  // namespace confman::detail
