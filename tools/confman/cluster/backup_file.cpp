#include "cluster/backup_file.hpp"

#include <fmt/format.h>

#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/storage/snapshot_reader.hpp"

namespace confman::cli {

using namespace confman::detail;

namespace {

bool begins_as_partitioned(const backup_input& input) {
  std::string head(backup_magic.size(), '\0');
  return input.read(0, head) && is_partitioned_backup(head);
}

result<backup_contents> read_partitioned(const backup_input& input,
                                         const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  if (!progress) {
    const result<backup_manifest> manifest = backup_decoder(input).begin();
    if (!manifest) return manifest.error();
    return backup_contents{{}, input.size, 0, manifest->partitions(), 0, manifest->time.micros()};
  }
  const result<backup_description> found = detail::check_backup(input, progress);
  if (!found) return found.error();
  return backup_contents{{},
                         found->bytes,
                         found->partitioned_keys,
                         found->manifest.partitions(),
                         found->config_keys,
                         found->manifest.time.micros()};
}

}  // namespace

result<backup_contents> read_backup(const std::string& path,
                                    const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  // regular_file refuses pipes and directories, and never asks for the right to write.
  detail::regular_file file;
  const std::error_code error = file.open(path);
  if (error == std::errc::is_a_directory)
    return failure(errc::bad_option,
                   path + " is not a regular file: specify a file that `confman backup` wrote");
  if (error) return failure(error, fmt::format("can't read {}: {}", path, detail::reason_of(error)));
  if (const result<backup_input> input = open_backup(path); input && begins_as_partitioned(*input))
    return read_partitioned(*input, progress);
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
