#include "files/saved_state.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <limits>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/detail/storage/log_format.hpp"
#include "exit_code.hpp"
#include "keys/entries.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

namespace fs = std::filesystem;

// A node on a listed machine saves its state in a subdirectory. A missing file counts as the oldest.
fs::path file_at(const fs::path& given) {
  std::error_code missing;
  if (!fs::is_directory(given, missing)) return given;
  const fs::path of_reader = given / detail::readers::state_file_name;
  const fs::path of_node = given / detail::log_format::membership_name / detail::readers::state_file_name;
  return fs::last_write_time(of_node, missing) > fs::last_write_time(of_reader, missing) ? of_node
                                                                                         : of_reader;
}

}  // namespace

key_list read_saved_state(const std::string& path, const std::string& directory) {
  std::ifstream file(file_at(value_of(detail::to_path(path))), std::ios::binary);
  if (!file)
    wrong_usage(
        fmt::format("{} has no saved state that this user can read: give the data directory of a reader, or "
                    "its file {}",
                    phrase(path), detail::readers::state_file_name));
  const auto supply = [&](std::span<char> into) -> result<std::size_t> {
    file.read(into.data(), std::ssize(into));
    return static_cast<std::size_t>(file.gcount());
  };
  result<detail::readers::saved_state> saved =
      detail::readers::read_state(supply, path, {}, std::numeric_limits<std::size_t>::max() / 4);
  if (!saved) throw command_error(saved.error());
  // A dump that seemed complete would erase the other keys in an import with --prune.
  if (!directory.starts_with(saved->prefix))
    wrong_usage(
        fmt::format("this reader has only the keys below {}: export that directory", word(saved->prefix)));
  detail::map_state map;
  map.adopt(std::move(saved->state));
  const map_snapshot all = map.snapshot();
  key_list keys{all.revision()};
  all.for_each_prefix("/", [&keys](const record& each) {
    keys.items.push_back(item_of(map_entry(each)));
    return true;
  });
  return keys;
}

}  // namespace confman::cli
