// Code that the file systems of POSIX and Windows share.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <thread>

#include "confman/detail/base/rejoin_advice.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Returns whether a file of this name in a data directory holds values: a log segment, a spare segment, a
// snapshot (also a partition's or a partial one), or a reader's state. Other files may be the application's.
inline bool holds_values(std::string_view name) noexcept {
  for (const std::string_view prefix : {"log-", "spare-", "group-"})
    if (name.starts_with(prefix) && name.find_first_of("0123456789") == prefix.size()) return true;
  return name.starts_with("snapshot-") || name.starts_with("reader.state");
}

inline std::string at_offset(const std::string& path, std::uint64_t offset) {
  return path + " at offset " + std::to_string(offset);
}

inline failure directory_in_use(const std::string& lock) {
  return {errc::directory_in_use,
          lock +
              " is locked: another process (or another map in this process) uses this directory; stop that "
              "process or map, or give this member a directory of its own"};
}

inline failure directory_lost(const std::string& directory) {
  return {errc::directory_lost,
          "the data directory " + directory +
              " was removed, renamed or replaced while this process used it, so later writes would be lost "
              "at a restart. Put the same directory back (never an older copy). If the directory is "
              "permanently lost, " +
              rejoin_advice()};
}

template <class FileSystem>
failure sync_and_pause(FileSystem& fs, typename FileSystem::file& f) {
  using clock = std::chrono::steady_clock;
  const clock::time_point began = clock::now();
  if (failure error = fs.sync(f)) return error;
  std::this_thread::sleep_for(std::min<clock::duration>(clock::now() - began, std::chrono::milliseconds(50)));
  return {};
}

}  // namespace confman::detail
