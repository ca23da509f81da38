// Queries about local paths that bypass the file_system policy. Paths are UTF-8.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/config.hpp"

namespace confman::detail {

// disk_tools: where an operator learns what is wrong with a disk.
// names_of_the_system: what the system puts into a folder, or at the top of a volume, without being asked.
#if defined(_WIN32)
inline constexpr const char* disk_tools = "Event Viewer, chkdsk";
inline constexpr std::array<std::string_view, 4> names_of_the_system = {
    "lost+found", "System Volume Information", "$RECYCLE.BIN", "desktop.ini"};
#elif defined(__APPLE__)
inline constexpr const char* disk_tools = "Console, Disk Utility";
inline constexpr std::array<std::string_view, 6> names_of_the_system = {
    "lost+found", ".DS_Store", ".fseventsd", ".Spotlight-V100", ".Trashes", ".TemporaryItems"};
#else
inline constexpr const char* disk_tools = "dmesg, smartctl";
inline constexpr std::array<std::string_view, 1> names_of_the_system = {"lost+found"};
#endif

// A directory with nothing but such names counts as empty.
[[nodiscard]] inline bool made_by_the_system(std::string_view name) {
#if defined(__APPLE__)
  // On a volume without extended attributes, macOS keeps those of "LOCK" in the file "._LOCK".
  if (name.starts_with("._")) return true;
#endif
  return std::find(names_of_the_system.begin(), names_of_the_system.end(), name) != names_of_the_system.end();
}

// ---- the text alone

// The directory and the name; the name is empty behind a separator.
[[nodiscard]] CONFMAN_DECL std::pair<std::string, std::string> split_path(const std::string& path);
// Without separators at the end, but for the one of a root: so a directory has one name.
[[nodiscard]] CONFMAN_DECL std::string without_slashes(const std::string& path);
// In the form of without_slashes(). A root is its own parent.
[[nodiscard]] CONFMAN_DECL std::string parent_directory(const std::string& path);

// ---- the disk. Windows has bodies of its own, since std::filesystem ends at 260 characters there.

enum class file_kind { missing, regular, directory, other };  // missing: or the system can't tell

// Of what the path leads to, through links.
[[nodiscard]] CONFMAN_DECL file_kind kind_of_file(const std::string& path);
// True also for a link that leads nowhere.
[[nodiscard]] CONFMAN_DECL bool name_is_taken(const std::string& path);
// Since 1970; 0: not known.
[[nodiscard]] CONFMAN_DECL std::chrono::seconds modified_at(const std::string& path);
// Returns the bytes that this user can still write to the volume, or nothing if that is unknown.
[[nodiscard]] CONFMAN_DECL std::optional<std::uint64_t> available_bytes(const std::string& directory);
// These two return the system's reason; empty: all is well.
[[nodiscard]] CONFMAN_DECL std::string why_not_writable(const std::string& directory);
[[nodiscard]] CONFMAN_DECL std::string copy_to_new_file(const std::string& from, const std::string& to);
// Removes as much as it can, and follows no link.
CONFMAN_DECL void remove_tree(const std::string& path);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/file_paths.ipp"
#endif
