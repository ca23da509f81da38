// A host's data directory holds one log for all its groups, and the snapshots of each.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/disk/snapshot_worker.hpp"
#include "confman/detail/partition/log/host_disk_jobs.hpp"
#include "confman/detail/partition/log/host_write.hpp"
#include "confman/detail/partition/log/shared_log.hpp"
#include "confman/detail/partition/log/shared_log_index.hpp"

namespace confman::detail {

// This class builds a recovered_replica from the shared log's entries, in bounded memory. Like log::open()
// and replay_committed() for a single group, it applies committed entries as they arrive, and keeps only the
// newest of them and those not known to be committed.
class replica_replay {
 public:
  using listener = std::function<void(group_id, const entry&, const apply_result&)>;

  // `out` must hold its snapshot, if any, and that snapshot's map. `out` and `applied` must outlive this
  // object. `kept_bytes` acts like log_options::committed_bytes.
  CONFMAN_DECL replica_replay(recovered_replica& out, const stored_replica& stored, std::size_t kept_bytes,
                              const listener& applied);

  // Errors: log_damaged, log_diverged, format_unsupported.
  [[nodiscard]] CONFMAN_DECL failure add(entry&& e);
  [[nodiscard]] CONFMAN_DECL failure finish();

 private:
  static constexpr std::size_t portion_bytes = 64 << 10;

  [[nodiscard]] CONFMAN_DECL failure leave(entry&& e);
  [[nodiscard]] CONFMAN_DECL failure execute();

  recovered_replica* out_;
  const listener* applied_;
  log_place at_;        // The place of the last entry added.
  log_index left_to_;   // Entries up to this one are not kept.
  log_place executed_;  // The map and `waiting_` cover the log up to here.
  std::vector<entry> waiting_;
  std::size_t waiting_bytes_ = 0;
};

struct host_disk_options {
  // `group` and `begin_at` are not used. `committed_bytes` holds for each group.
  log_options log;
  // `cluster`, `group` and `prefix` are not used.
  snapshot_options snapshots;
  // This makes the empty state of a group found at the start. If it is unset, map_state's defaults apply.
  std::function<std::shared_ptr<map_state>(group_id)> make_map;
  // This optional function sees each entry that the start applies.
  std::function<void(group_id, const entry&, const apply_result&)> on_applied;
  bool restoring = false;  // Only the restore itself may open a directory whose restore is incomplete.
};

// Every call blocks. The class has no thread and no clock. Three threads may call it at once, one for each
// section below, or a single thread may make all calls. docs/format/shared_log.md describes the format.
//
// The log reclaims space without waking any group. Its size is a small multiple of what the groups have not
// released (see shared_log), so their snapshot_policy limits it.
template <file_system FileSystem>
class host_disk {
 public:
  // Opens or creates the directory, locks it, and recovers every replica into `found`. `cancelled` may be set
  // on any thread: it ends the start, or work on a snapshot, with errc::stopped. It must outlive this.
  // Errors: those of log::open(), snapshot_damaged, log_diverged, sync_failed, stopped.
  [[nodiscard]] static result<std::unique_ptr<host_disk>> open(std::shared_ptr<FileSystem> system,
                                                               const std::string& directory,
                                                               const host_disk_options& options,
                                                               const std::atomic<bool>& cancelled,
                                                               recovered_host& found) {
    return caught("to open the data directory", [&]() -> result<std::unique_ptr<host_disk>> {
      recovered_log whole;
      auto opened = shared_log<FileSystem>::open(*system, directory, options.log, cancelled, whole);
      if (!opened) return opened.error();
      std::unique_ptr<host_disk> disk(
          new host_disk(system, directory, options, cancelled, *std::move(opened)));
      found = {whole.cluster, whole.incarnation, whole.boot, {}};
      if (failure f = disk->recover(options, found)) return f;
      if (failure f = disk->remove_strays(options.restoring)) return f;
      return result<std::unique_ptr<host_disk>>(std::move(disk));
    });
  }

  // ---- the disk's thread

  // Appends and syncs a write, or reads a fetch.
  [[nodiscard]] disk_answer run(const disk_job& job) {
    if (const auto* wanted = std::get_if<replica_fetch>(&job))
      return disk_fetched{wanted->replica, wanted->what, fetch(*wanted)};
    const failure error = append(std::get<host_write>(job));
    return disk_written{error ? error : sync()};
  }

  // append() and sync() are the two halves of a write. A crash keeps all of its steps or none. Errors:
  // storage_failed, after which nothing more is written.
  [[nodiscard]] failure append(const host_write& steps) {
    return caught("to write to the log", [&] { return log_.append(steps); });
  }
  [[nodiscard]] failure sync() {
    return caught("to write to the log", [this] { return log_.sync(); });
  }
  // Errors: compacted, log_damaged, storage_failed. The log remains usable.
  [[nodiscard]] result<std::vector<entry>> fetch(const replica_fetch& job) {
    return caught("to read the log",
                  [&] { return log_.read(job.replica, job.what.from, job.what.last, job.what.max_bytes); });
  }

  // Call this while there are no writes, and once before closing, like log::maintain(). Returns true if work
  // remains. Writes keep the log's size bounded without it. Errors: storage_failed, which ends all groups.
  [[nodiscard]] result<bool> maintain() {
    return caught("to maintain the log", [this] { return log_.maintain(); });
  }

  [[nodiscard]] std::vector<replica_id> replicas() const {
    std::vector<replica_id> all;
    for (const auto& [group, stored] : log_.replicas()) all.push_back({group, stored.about.generation});
    return all;
  }
  [[nodiscard]] std::uint64_t stored_bytes() const noexcept { return log_.inner().stored_bytes(); }
  [[nodiscard]] std::size_t segment_count() const noexcept { return log_.inner().segment_count(); }
  // Returns the log for log_upkeep, whose reports go to follow().
  [[nodiscard]] log<FileSystem>& inner_log() noexcept { return log_.inner(); }
  [[nodiscard]] failure follow(const disk_report& report) { return log_.follow(report); }
  // From now on, the preallocator's thread calls prepare().
  void prepare_beside() noexcept { log_.inner().prepare_beside(); }

  // ---- the snapshots' thread

  // Jobs of one replica must come in the order in which its group asked for them.
  [[nodiscard]] snapshot_answer run(snapshot_job&& job) {
    return std::visit(
        [&](auto& what) {
          return snapshot_answer{job.replica, this->perform(job.replica, what)};
        },
        job.what);
  }

  // ---- the thread of the segment_preallocator, if there is one; see storage/log.hpp

  preparation prepare() { return log_.inner().prepare(); }
  [[nodiscard]] failure take_trouble() { return log_.inner().take_trouble(); }
  [[nodiscard]] bool wants_preparation() const noexcept { return log_.inner().wants_preparation(); }
  [[nodiscard]] failure check_place() const { return log_.inner().check_place(); }

 private:
  using worker = snapshot_worker<FileSystem>;

  host_disk(std::shared_ptr<FileSystem> system, std::string directory, const host_disk_options& options,
            const std::atomic<bool>& cancelled, shared_log<FileSystem>&& opened)
      : system_(std::move(system)),
        directory_(std::move(directory)),
        snapshot_options_(options.snapshots),
        cancelled_(&cancelled),
        log_(std::move(opened)) {
    snapshot_options_.cluster = options.log.cluster;
  }

  // ---- the start

  [[nodiscard]] failure recover(const host_disk_options& options, recovered_host& found) {
    const auto of_group = [&](std::size_t n, const failure& f) {
      if (!f) return f;
      return failure(f.code, "group " + std::to_string(found.replicas[n].id.group.value()) + " in " +
                                 directory_ + ": " + f.what);
    };
    std::vector<replica_replay> replays;
    found.replicas.resize(log_.replicas().size());
    for (const auto& kept : log_.replicas()) {
      const group_id group = kept.first;
      const stored_replica& stored = kept.second;
      recovered_replica& replica = found.replicas[replays.size()];
      replica.id = {group, stored.about.generation};
      replica.log.cluster = found.cluster;
      replica.log.incarnation = found.incarnation;
      replica.log.boot = found.boot;
      replica.map = options.make_map ? options.make_map(group) : std::make_shared<map_state>();
      const failure f = with_worker(replica.id, [&](worker& w) { return load_snapshot(w, stored, replica); });
      if (f) return of_group(replays.size(), f);
      replays.emplace_back(replica, stored, options.log.committed_bytes, options.on_applied);
    }
    const auto add = [&](std::size_t n, entry&& e) { return of_group(n, replays[n].add(std::move(e))); };
    if (failure f = log_.read_all(*cancelled_, add)) return f;
    for (std::size_t n = 0; n < replays.size(); ++n)
      if (const failure f = replays[n].finish()) return of_group(n, f);
    return {};
  }

  [[nodiscard]] static failure load_snapshot(worker& w, const stored_replica& stored,
                                             recovered_replica& replica) {
    auto loaded = w.load_newest(!stored.about.base.at.index);
    if (!loaded) return loaded.error();
    if (*loaded) {
      replica.log.snapshot = (*loaded)->meta;
      replica.newest = (*loaded)->file;
      replica.map->adopt(std::move((*loaded)->map));
    } else if (stored.about.base.at.index) {
      for (const failure& why : w.store().damaged()) return why;
    }
    return {};
  }

  // A crash came before the files of a dropped replica were removed, or before a new one was in the log.
  [[nodiscard]] failure remove_strays(bool restoring) {
    std::set<std::string, std::less<>> kept;
    for (const replica_id& id : replicas()) kept.insert(file_prefix_of(id));
    bool incomplete = false;
    const result<bool> any = remove_if([&](std::string_view name) {
      incomplete = incomplete || name == log_format::restoring_name;
      const std::size_t own = name.find(log_format::snapshot_prefix);
      return name.starts_with(replica_file_prefix) && own != name.npos && !kept.contains(name.substr(0, own));
    });
    if (!any) return any.error();
    if (incomplete && !restoring)
      return {errc::log_damaged, directory_ +
                                     " is left from a restore that did not finish: remove the "
                                     "directory, and restore it again"};
    // The removal must be durable, because a replica that was never in the log may be created again.
    return *any ? system_->sync_directory(directory_) : failure();
  }

  template <class Pick>
  [[nodiscard]] result<bool> remove_if(Pick&& pick) {
    const result<std::vector<std::string>> names = system_->list_directory(directory_);
    if (!names) return names.error();
    bool any = false;
    for (const std::string& name : *names) {
      if (!pick(name)) continue;
      if (failure f = system_->remove(directory_ + '/' + name)) return f;
      any = true;
    }
    return any;
  }

  // ---- snapshots

  // Returns work(worker), or why the replica's snapshots can't be opened.
  template <class Work>
  [[nodiscard]] std::invoke_result_t<Work, worker&> with_worker(const replica_id& id, Work&& work) {
    return caught("to open the snapshots", [&]() -> std::invoke_result_t<Work, worker&> {
      auto found = workers_.find(id);
      if (found == workers_.end()) {
        snapshot_options own = snapshot_options_;
        own.group = id.group;
        own.prefix = file_prefix_of(id);
        auto opened = worker::open(system_, directory_, own, *cancelled_);
        if (!opened) return opened.error();
        found = workers_.emplace(id, *std::move(opened)).first;
      }
      return work(*found->second);
    });
  }

  snapshot_answer::taken perform(const replica_id& id, snapshot_job::take& job) {
    return {with_worker(id, [&job](worker& w) { return w.take(std::move(job.state), job.meta); })};
  }
  snapshot_answer::read perform(const replica_id& id, const piece_read& job) {
    return {job, with_worker(id, [&job](worker& w) { return w.read(job); })};
  }
  snapshot_answer::received perform(const replica_id& id, const piece_write& job) {
    return {job.from, with_worker(id, [&job](worker& w) { return w.receive(job); })};
  }
  snapshot_answer::settled perform(const replica_id& id, const snapshot_job::settle& job) {
    return {with_worker(id, [&job](worker& w) { return w.settle(job.file, job.good, job.sent); })};
  }
  snapshot_answer::removed perform(const replica_id& id, snapshot_job::remove) {
    workers_.erase(id);
    return {caught("to remove snapshots", [&]() -> failure {
      const std::string prefix = file_prefix_of(id);
      return remove_if([&prefix](std::string_view name) { return name.starts_with(prefix); }).error();
    })};
  }

  const std::shared_ptr<FileSystem> system_;
  const std::string directory_;
  snapshot_options snapshot_options_;
  const std::atomic<bool>* cancelled_;
  shared_log<FileSystem> log_;                             // the disk's thread
  std::map<replica_id, std::unique_ptr<worker>> workers_;  // the snapshots' thread
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/log/impl/host_disk_replay.ipp"
#endif
