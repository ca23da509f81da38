// This class owns the file of `confman sync`, and the hidden files beside it:
//
//   .NAME.confman-lock     It is locked while the process runs.
//   .NAME.confman-reload   It exists from before a replacement until the reload command has succeeded.
//   .confman-check.NAME    It has the new content while the check command runs.
//
// The functions throw command_error.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "system/system.hpp"

namespace confman::cli {

class synced_file {
 public:
  // It fails if another process keeps the file up to date.
  explicit synced_file(std::string path);

  // Locks the file again if its directory was replaced, if a link leads elsewhere, or if somebody has removed
  // the lock file.
  void keep_locked();
  // Returns whether the file has exactly this content.
  [[nodiscard]] bool holds(std::string_view text);
  // Returns whether the file's size or time has changed since the last call of this function, holds() or
  // replace().
  [[nodiscard]] bool was_edited();

  // Calls check(path) while a file at that path has this content, and the permissions of the synced file.
  void with_candidate(std::string_view text, const std::function<void(const std::string&)>& check) const;
  void replace(std::string_view text, bool owes_reload);

  [[nodiscard]] bool reload_is_owed() const;
  void reloaded() const;

 private:
  using stamp = std::pair<std::filesystem::file_time_type, std::uintmax_t>;

  [[nodiscard]] std::string beside(std::string_view before, std::string_view after) const;

  const std::string path_;
  std::filesystem::path target_;  // All links to a file lead to the same lock.
  std::string marker_;
  // It keeps the extension, by which a check command may choose the format.
  std::string candidate_;
  std::optional<file_lock> lock_;
  stamp seen_{};
};

}  // namespace confman::cli
