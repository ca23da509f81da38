// Tells whether a storage does what confman needs of one: docs/develop/custom-policies.md.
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

// What a killed process leaves: copies the files of `directory`, as the system has them now, to a new one
// beside it, and returns that one's path. Empty: there is no such directory. Throws what std::filesystem
// does, and on Windows failure_exception for a path that is not UTF-8.
[[nodiscard]] inline std::string copy_files(const std::string& directory) {
  const std::filesystem::path from = *confman::detail::to_path(directory);
  if (!std::filesystem::is_directory(from)) return {};
  std::string copy = directory + "+";
  while (std::filesystem::exists(*confman::detail::to_path(copy))) copy += '+';
  std::filesystem::copy(from, *confman::detail::to_path(copy), std::filesystem::copy_options::recursive);
  return copy;
}

// A bad disk: changes a byte of `text`, wherever it stands in a file of `directory`. Returns whether it does.
// Throws as copy_files() does.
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

// The storage, and what the suite may do to it. The functions are called on the thread that called
// check_storage(), or while that thread waits.
template <storage Storage>
struct storage_under_test {
  // The suite makes data directories in this folder, an empty one that exists, and leaves them there. A
  // storage that keeps nothing in files may take their paths for names.
  std::string folder;
  // Opens the storage as a map would.
  std::function<result<std::unique_ptr<Storage>>(const std::string& directory, const log_options& options,
                                                 recovered_log& found)>
      open = detail::usual_open<Storage>();
  // False for what forgets everything when it is closed, such as memory_storage: what concerns a second start
  // is left out then.
  bool durable = true;

  // Faults. What is empty isn't checked.
  // The power goes off now, while the storage in `directory` is open: returns another directory with what the
  // disk holds then, which is all that was synced and anything of the rest. The open one is destroyed next.
  std::function<std::string(const std::string& directory)> lose_power = copy_files;
  // Changes a payload that contains `text` on the disk of a closed storage. False: it isn't found there.
  std::function<bool(const std::string& directory, const std::string& text)> damage = damage_files;
  // From now on this object can't write (a full disk), or its syncs fail (a broken one).
  std::function<void(Storage&)> break_writes;
  std::function<void(Storage&)> break_syncs;
};

// Runs every check, which takes a few hundred syncs, and returns what is wrong; empty is good. The checks are
// the same in every run. What the storage throws is a finding, too. Blocks.
template <storage Storage>
[[nodiscard]] std::vector<finding> check_storage(const storage_under_test<Storage>& subject) {
  return detail::storage_checks<Storage, storage_under_test<Storage>>(subject).run();
}

}  // namespace confman::conformance
