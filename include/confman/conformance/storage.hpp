// This suite checks that a storage policy meets confman's requirements (docs/develop/custom-policies.md).
#pragma once

#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "confman/conformance/detail/storage_checks.hpp"
#include "confman/conformance/finding.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/storage/concepts.hpp"
#include "confman/storage/storage_traits.hpp"

namespace confman::conformance {

// Simulates a killed process: copies `directory` to a new sibling directory and returns the copy's path, or
// an empty string if there is no such directory. Throws std::filesystem::filesystem_error, and on Windows
// failure_exception if the path is not UTF-8.
[[nodiscard]] inline std::string copy_files(const std::string& directory) {
  const std::filesystem::path from = *confman::detail::to_path(directory);
  if (!std::filesystem::is_directory(from)) return {};
  std::string copy = directory + "+";
  while (std::filesystem::exists(*confman::detail::to_path(copy))) copy += '+';
  std::filesystem::copy(from, *confman::detail::to_path(copy), std::filesystem::copy_options::recursive);
  return copy;
}

// Flips a bit in every occurrence of `text` in the files under `directory`, and returns whether it found one.
// Throws std::filesystem::filesystem_error, and on Windows failure_exception if the path is not UTF-8.
[[nodiscard]] inline bool damage_files(const std::string& directory, const std::string& text) {
  const std::filesystem::path top = *confman::detail::to_path(directory);
  if (!std::filesystem::is_directory(top)) return false;
  bool found = false;
  for (const auto& file : std::filesystem::recursive_directory_iterator(top)) {
    if (!file.is_regular_file()) continue;
    std::fstream stream(file.path(), std::ios::in | std::ios::out | std::ios::binary);
    const std::string bytes(std::istreambuf_iterator<char>(stream), {});
    for (std::size_t at = bytes.find(text); at != std::string::npos; at = bytes.find(text, at + 1)) {
      stream.clear();
      stream.seekp(static_cast<std::streamoff>(at));
      stream.put(static_cast<char>(text.front() ^ 1));
      found = true;
    }
  }
  return found;
}

// This struct describes the storage under test and the faults that the suite may inject. The functions run on
// the thread that called check_storage(), or while that thread waits. The checks of an empty fault function
// are skipped.
template <storage Storage>
struct storage_under_test {
  // The suite creates data directories in this existing empty directory, and leaves them there. A storage
  // that uses no files may treat their paths as names.
  std::string folder;
  // Opens the storage as a map does.
  std::function<result<std::unique_ptr<Storage>>(const std::string& directory, const log_options& options,
                                                 recovered_log& found)>
      open = detail::usual_open<Storage>();
  // Set this if data survives closing the storage. Otherwise, as with memory_storage, restarts are not
  // checked.
  bool durable = true;

  // Simulates a power loss while the storage in `directory` is open. Returns another directory that holds all
  // synced data and any part of the rest. The suite then destroys the open storage.
  std::function<std::string(const std::string& directory)> lose_power = copy_files;
  // Corrupts a payload that contains `text` in a closed storage. Returns false if there is none.
  std::function<bool(const std::string& directory, const std::string& text)> damage = damage_files;
  // Makes all further writes fail, as on a full disk.
  std::function<void(Storage&)> break_writes;
  // Makes all further syncs fail, as on a broken disk.
  std::function<void(Storage&)> break_syncs;
};

// Runs all checks and returns the findings, or an empty vector if the storage conforms. It blocks for a few
// hundred syncs. The checks are deterministic. An exception from the storage becomes a finding.
template <storage Storage>
[[nodiscard]] std::vector<finding> check_storage(const storage_under_test<Storage>& subject) {
  return detail::storage_checks<Storage, storage_under_test<Storage>>(subject).run();
}

}  // namespace confman::conformance
