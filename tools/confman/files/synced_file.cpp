#include "files/synced_file.hpp"

#include <fmt/format.h>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/storage/file_paths.hpp"
#include "confman/files/write_file.hpp"
#include "exit_code.hpp"

namespace confman::cli {
namespace {

// Follows links, also to a file that does not exist yet.
std::filesystem::path link_target(const std::string& path) {
  return value_of(detail::to_path(value_of(files::detail::written_path(path))));
}

result<bool> has_content(const std::string& path, std::string_view text) {
  std::string bytes;
  const std::error_code error = detail::read_regular_file(path, text.size(), bytes);
  if (!error) return bytes == text;
  if (error == std::errc::no_such_file_or_directory || error == std::errc::file_too_large) return false;
  return failure(error, fmt::format("can't read {}: {}", path, detail::reason_of(error)));
}

}  // namespace

synced_file::synced_file(std::string path) : path_(std::move(path)) {
  keep_locked();
  detail::remove_tree(candidate_);  // A process that was killed may have left it.
  (void)was_edited();
}

std::string synced_file::beside(std::string_view before, std::string_view after) const {
  const std::string name = fmt::format("{}{}{}", before, detail::from_path(target_.filename()), after);
  return detail::from_path(target_.parent_path() / value_of(detail::to_path(name)));
}

void synced_file::keep_locked() {
  if (std::filesystem::path target = link_target(path_); target != target_) {
    target_ = std::move(target);
    marker_ = beside(".", ".confman-reload");
    candidate_ = beside(".confman-check.", "");
    lock_.emplace(beside(".", ".confman-lock"));
  }
  const std::error_code error = lock_->take();
  if (!error) return;
  if (error == std::errc::device_or_resource_busy)
    throw command_error(exit_code::no, fmt::format("another `confman sync` keeps {} up to date: stop that "
                                                   "process, or choose another file",
                                                   path_));
  if (error == std::errc::no_such_file_or_directory)
    wrong_usage(
        fmt::format("the directory {} does not exist: create it", detail::from_path(target_.parent_path())));
  throw command_error(failure(error, fmt::format("can't lock {}: {}. Make sure that this user can create it",
                                                 lock_->path(), detail::reason_of(error))));
}

bool synced_file::holds(std::string_view text) {
  (void)was_edited();  // This comes first, so that an edit after the comparison is noticed.
  return value_of(has_content(path_, text));
}

bool synced_file::was_edited() {
  const std::filesystem::path place = value_of(detail::to_path(path_));
  std::error_code ignored;  // Both calls return a fixed value for a missing file.
  const stamp now{std::filesystem::last_write_time(place, ignored),
                  std::filesystem::file_size(place, ignored)};
  return std::exchange(seen_, now) != now;
}

void synced_file::with_candidate(std::string_view text,
                                 const std::function<void(const std::string&)>& check) const {
  detail::remove_tree(candidate_);  // replace_file() would follow a link, and keep a file's mode.
  // A check may run as the program's user, or inspect the mode. replace_file() replaces this hard link, and
  // keeps its owner, mode and ACL. If no link can be made, the candidate is private.
  std::error_code ignored;
  std::filesystem::create_hard_link(link_target(path_), value_of(detail::to_path(candidate_)), ignored);
  try {
    require_success(files::replace_file(candidate_, text));
    check(candidate_);
  } catch (...) {
    detail::remove_tree(candidate_);
    throw;
  }
  detail::remove_tree(candidate_);
}

void synced_file::replace(std::string_view text, bool owes_reload) {
  const bool marks = owes_reload && !reload_is_owed();
  if (marks) require_success(files::replace_file(marker_, ""));
  const failure why = files::replace_file(path_, text);
  (void)was_edited();
  // If only the final sync of the directory has failed, programs see the new file, and need their reload.
  if (const result<bool> replaced = has_content(path_, text); replaced && *replaced) return;
  if (!why) {
    seen_ = {};  // Somebody has changed the file already.
    return;
  }
  if (marks) reloaded();
  throw command_error(why);
}

bool synced_file::reload_is_owed() const {
  return detail::name_is_taken(marker_);
}

void synced_file::reloaded() const {
  detail::remove_tree(marker_);
}

}  // namespace confman::cli
