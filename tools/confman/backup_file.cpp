#include "backup_file.hpp"

#include <fmt/format.h>

#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/storage/snapshot_reader.hpp"

namespace confman::cli {

using namespace confman::detail;

result<backup_contents> read_backup(const std::string& path,
                                    const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  // regular_file refuses pipes and directories, and never asks for the right to write.
  detail::regular_file file;
  const std::error_code error = file.open(path);
  if (error == std::errc::is_a_directory)
    return failure(errc::bad_option,
                   path + " is not a regular file: specify a file that `confman backup` wrote");
  if (error) return failure(error, fmt::format("can't read {}: {}", path, detail::reason_of(error)));
  native_file_system disk;
  auto reader = snapshot_reader<native_file_system>::open(disk, path, {file.release(), path});
  if (!reader) return reader.error();
  if (!progress) return backup_contents{reader->meta(), reader->size()};
  state_loader loader;
  std::string block;
  for (std::uint64_t done = 0;; progress(done += block.size(), reader->raw_bytes())) {
    const result<bool> more = reader->next_block(block);
    if (!more) return more.error();
    if (!*more) break;
    if (failure bad = loader.append(block)) return bad;
  }
  const result<loaded_map> state = loader.finish();
  if (!state) return state.error();
  return backup_contents{reader->meta(), reader->size(), state->size()};
}

}  // namespace confman::cli
