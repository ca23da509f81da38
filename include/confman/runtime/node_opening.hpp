// What a node finds in its data directory when it starts.
#pragma once

#include <atomic>
#include <chrono>
#include <concepts>
#include <memory>
#include <optional>
#include <utility>

#include "confman/core/raft_core.hpp"
#include "confman/map/map_state.hpp"
#include "confman/runtime/caught.hpp"
#include "confman/runtime/execute_left.hpp"
#include "confman/runtime/node_options.hpp"
#include "confman/runtime/snapshot_worker.hpp"
#include "confman/runtime/storage_traits.hpp"

namespace confman {

template <class Storage>
struct node_opening {
  using traits = storage_traits<Storage>;
  using worker = snapshot_worker<typename traits::file_system>;

  explicit node_opening(traits of) : how(std::move(of)) {}

  const traits how;
  recovered_log log;
  std::optional<snapshot_file> newest;    // the newest snapshot
  std::chrono::seconds snapshot_time{0};  // of its file, since 1970; 0: not known
  executed_entries since;                 // applied on top of it
  std::unique_ptr<worker> snapshots;

  // Finds out which cluster this is, then opens the log and builds the state: the newest snapshot and what
  // was committed after it. Runs on the disk's thread, before anything else does. `cancelled` ends it early.
  // Sets the cluster's id in `options`. Memory: that of the state, and of what isn't known to be committed.
  template <class Transport>
  [[nodiscard]] result<std::unique_ptr<Storage>> open(node_options& options, const Transport& transport,
                                                      map_state& map, const std::atomic<bool>& cancelled) {
    if (failure f = settle_cluster(options, transport, cancelled, how)) return f;
    options.log.committed_bytes = options.group.raft.max_cached_bytes;
    auto opened = how.open(options.directory, options.log, log);
    if (!opened) return opened;
    remember_cluster(options, how);
    auto store = worker::open(how.make_file_system(), options.directory, options.snapshots, cancelled);
    if (!store) return store.error();
    snapshots = *std::move(store);
    auto loaded = snapshots->load_newest();
    if (!loaded) return loaded.error();
    if (*loaded) {
      log.snapshot = (*loaded)->meta;
      newest = (*loaded)->file;
      snapshot_time = time_of(snapshots->store().newest()->path);
      map.adopt(std::move((*loaded)->map));
    } else if (log.base.index) {
      for (const failure& why : snapshots->store().damaged()) return why;
    }
    if (failure f = check_recovered(log)) return f;
    const auto executed = caught("to replay the log", [&] {
      return execute_left(**opened, log, map, cancelled, [](const entry&, const apply_result&) {});
    });
    if (!executed)
      return failure(executed.error().code,
                     executed.error().what + " (directory '" + options.directory + "')");
    since = *executed;
    return opened;
  }

 private:
  // A file system of the user's own has no times.
  [[nodiscard]] static std::chrono::seconds time_of(const std::string& path) {
    constexpr bool known = std::same_as<typename traits::file_system, native_file_system>;
    return known ? detail::modified_at(path) : std::chrono::seconds(0);
  }
};

}  // namespace confman
