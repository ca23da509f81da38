// This function writes the data directory of a restored cluster's founder.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/partition/backup/backup_restore.hpp"
#include "confman/detail/partition/backup/restore_seed.hpp"
#include "confman/detail/partition/log/host_disk.hpp"

namespace confman::detail {

// `directory` must be new. Until it is complete, a marker keeps a host from starting with it, because the
// other founders would accept that host and its empty partitions. Errors: those of host_disk.
template <file_system FileSystem>
[[nodiscard]] failure write_founder(const std::shared_ptr<FileSystem>& system, const std::string& directory,
                                    host_disk_options options, const restored_founder& founder) {
  options.log.fresh_incarnation = restored_incarnation(founder.origin, options.log.fresh_incarnation);
  options.log.prepare_ahead = false;
  options.restoring = true;
  const std::string marker = directory + '/' + log_format::restoring_name;
  if (failure f = system->make_directory(directory)) return f;
  if (const auto made = system->open_file(marker, open_mode::create); !made) return made.error();
  if (failure f = system->sync_directory(directory)) return f;
  const std::atomic<bool> never{false};
  recovered_host found;
  const auto disk = host_disk<FileSystem>::open(system, directory, options, never, found);
  if (!disk) return disk.error();
  host_write steps;
  for (const restored_group& each : founder.groups) {
    const replica_id id{each.group, 0};
    const snapshot_answer answer =
        (*disk)->run(snapshot_job{id, snapshot_job::take{each.state->capture(), each.meta}});
    const result<snapshot_file>& file = std::get<snapshot_answer::taken>(answer.what).outcome;
    if (!file) return file.error();
    write_batch start;
    start.reset = log_place{each.meta.at, each.meta.hash};
    start.state = hard_state{each.meta.at.term, {}, each.meta.at.index};
    steps.push_back({replica_write::action::create, id, {}});
    steps.push_back({replica_write::action::write, id, std::move(start)});
  }
  if (failure f = (*disk)->append(steps)) return f;
  if (failure f = (*disk)->sync()) return f;
  if (failure f = system->remove(marker)) return f;
  return system->sync_directory(directory);
}

}  // namespace confman::detail
