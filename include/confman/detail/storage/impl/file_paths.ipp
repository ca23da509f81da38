#pragma once

#include <cstddef>
#include <filesystem>
#include <system_error>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/windows_files.hpp"
#include "confman/detail/storage/file_paths.hpp"

#if !defined(_WIN32)
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#endif

namespace confman::detail {

// A file system without a size, such as ramfs, reports a capacity of 0.
CONFMAN_DECL std::optional<std::uint64_t> available_bytes(const std::string& directory) {
  const result<std::filesystem::path> path = to_path(directory);
  if (!path) return std::nullopt;
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(*path, error);
  if (error || space.capacity == 0) return std::nullopt;
  return std::min<std::uint64_t>(space.available, std::uint64_t{1} << 60);
}

CONFMAN_DECL std::pair<std::string, std::string> split_path(const std::string& path) {
  const std::size_t drive = drive_bytes(path), slash = path.find_last_of(path_separators);
  if (slash == std::string::npos) return {drive == 0 ? "." : path.substr(0, drive), path.substr(drive)};
  return {path.substr(0, slash == drive ? slash + 1 : slash), path.substr(slash + 1)};
}

CONFMAN_DECL std::string without_slashes(const std::string& path) {
  const std::size_t end = path.find_last_not_of(path_separators) + 1;  // 0 if there is no such character
  return path.substr(0, end == drive_bytes(path) ? end + 1 : end);
}

CONFMAN_DECL std::string parent_directory(const std::string& path) {
  return path.empty() ? "/" : without_slashes(split_path(without_slashes(path)).first);
}

#if defined(_WIN32)

CONFMAN_DECL file_kind kind_of_file(const std::string& path) {
  const result<std::wstring> wide = extended_path(path);
  const auto found = wide ? windows_files::look_at(*wide) : std::nullopt;
  if (!found) return file_kind::missing;
  return (found->dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0 ? file_kind::directory
                                                                   : file_kind::regular;
}

CONFMAN_DECL bool name_is_taken(const std::string& path) {
  const result<std::wstring> wide = extended_path(path);
  return wide && ::GetFileAttributesW(wide->c_str()) != INVALID_FILE_ATTRIBUTES;
}

CONFMAN_DECL std::chrono::seconds modified_at(const std::string& path) {
  const result<std::wstring> wide = extended_path(path);
  const auto found = wide ? windows_files::look_at(*wide) : std::nullopt;
  if (!found) return {};
  constexpr std::uint64_t per_second = 10'000'000;
  constexpr std::int64_t from_1601_to_1970 = 11'644'473'600;
  const FILETIME& at = found->ftLastWriteTime;
  const std::uint64_t since_1601 = ((std::uint64_t{at.dwHighDateTime} << 32) | at.dwLowDateTime) / per_second;
  return std::chrono::seconds(static_cast<std::int64_t>(since_1601) - from_1601_to_1970);
}

CONFMAN_DECL std::string why_not_writable(const std::string& directory) {
  const result<std::wstring> wide = extended_path(directory);
  if (!wide) return wide.error().what;
  windows_files::handle opened;
  const DWORD error = windows_files::open_directory(opened, *wide, FILE_ADD_FILE);
  return error == 0 ? std::string() : windows_files::reason(error);
}

CONFMAN_DECL std::string copy_to_new_file(const std::string& from, const std::string& to) {
  const result<std::wstring> source = extended_path(from), copy = extended_path(to);
  if (!source || !copy) return (source ? copy : source).error().what;
  const DWORD error = windows_files::outlast_others(
      [&] { return windows_files::error_unless(::CopyFileW(source->c_str(), copy->c_str(), TRUE)); });
  return error == 0 ? std::string() : windows_files::reason(error);
}

CONFMAN_DECL void remove_tree(const std::string& path) {
  if (const result<std::wstring> wide = extended_path(path)) windows_files::remove_tree(*wide);
}

#else

CONFMAN_DECL file_kind kind_of_file(const std::string& path) {
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) return file_kind::missing;
  if (S_ISDIR(found.st_mode)) return file_kind::directory;
  return S_ISREG(found.st_mode) ? file_kind::regular : file_kind::other;
}

CONFMAN_DECL bool name_is_taken(const std::string& path) {
  struct stat found {};
  return ::lstat(path.c_str(), &found) == 0;
}

CONFMAN_DECL std::chrono::seconds modified_at(const std::string& path) {
  struct stat found {};
  return std::chrono::seconds(::stat(path.c_str(), &found) == 0 ? found.st_mtime : 0);
}

CONFMAN_DECL std::string why_not_writable(const std::string& directory) {
  return ::access(directory.c_str(), W_OK) == 0 ? std::string() : std::generic_category().message(errno);
}

CONFMAN_DECL std::string copy_to_new_file(const std::string& from, const std::string& to) {
  std::error_code error;
  std::filesystem::copy_file(from, to, error);
  return error ? error.message() : std::string();
}

CONFMAN_DECL void remove_tree(const std::string& path) {
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
}

#endif

}  // namespace confman::detail
