#include "cluster/backup_file.hpp"

#include <fmt/format.h>

#include <set>

#include "confman/detail/catalog/store.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/node/expected_cluster.hpp"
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
                         found->manifest.time.micros(),
                         found->manifest.replicas};
}

// A node names its cluster after its program. After a restore, the id no longer shows which one that was.
std::string probable_cluster(loaded_map state, cluster_id id) {
  map_state map;
  map.adopt(std::move(state));
  const auto catalogs = detail::catalog::store().refresh(map.read());
  std::set<std::string> programs;
  for (const detail::catalog::entry& one : catalogs->entries()) {
    if (cluster_of_name(one.content->program) == id) return one.content->program;
    if (one.content->program != "confmand") programs.insert(one.content->program);
  }
  return programs.size() == 1 ? *programs.begin() : "";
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
  result<loaded_map> state = loader.finish();
  if (!state) return state.error();
  backup_contents found{reader->meta(), reader->size(), state->size()};
  found.probable_cluster = probable_cluster(*std::move(state), reader->header().cluster);
  return found;
}

}  // namespace confman::cli
