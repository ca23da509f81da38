#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/config_map/config_map_make_node.hpp"
#include "confman/detail/disk/snapshot_worker.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/partition/backup/backup_file.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/replace_file.hpp"
#include "confman/detail/storage/snapshot_backup.hpp"
#include "confman/detail/wire/worded_format.hpp"
#include "confman/restore.hpp"

namespace confman {

namespace detail {

// Validates and translates the options for a member of a new cluster. `what` names the operation in errors.
inline result<node_options> translate_new_member(const options& o, const restore_options& how,
                                                 const char* what) {
  node_options n = translate(o);
  if (n.invalid) return n.invalid;
  const auto bad = [what](const std::string& why) {
    return failure(errc::bad_option, fmt::format("{}: {}; nothing was changed", what, why));
  };
  if (o.cluster.empty())
    return bad(worded(
        "[[options.cluster]] is empty: give the new cluster a name that no other cluster has ever used"));
  if (o.join)
    return bad(worded("[[options.join]] is set: unset it, because this operation creates a new cluster"));
  if (how.replaces == o.cluster)
    return bad(worded(
        "[[restore_options.replaces]] equals [[options.cluster]]: set it to the name of the old cluster"));
  if (how.replaces.size() > 1024)
    return bad(worded(
        "[[restore_options.replaces]] is longer than 1,024 bytes: set it to the name of the old cluster"));
  if (how.keep_revisions && (how.revisions_above != 0 || !how.replaces.empty()))
    return bad(
        worded("[[restore_options.keep_revisions]] excludes [[restore_options.replaces]] and "
               "[[restore_options.revisions_above]], which need revisions above the old cluster's: unset one "
               "of them"));
  return n;
}

// Returns the node's options for an operation that takes no restore_options::partitioned_prefixes.
inline result<node_options> translate_without_prefixes(const options& o, const restore_options& how,
                                                       const char* what) {
  if (how.partitioned_prefixes.empty()) return translate_new_member(o, how, what);
  return failure(
      errc::bad_option,
      fmt::format("{}: restore_options.partitioned_prefixes applies only when a config_map's backup "
                  "is restored with a `partitioning`: leave it empty; nothing was changed",
                  what));
}

inline failure check_directory_is_new(const std::string& directory) {
  const file_kind kind = kind_of_file(directory);
  if (kind == file_kind::missing) return {};
  if (kind != file_kind::directory)
    return {errc::directory_not_empty, directory + " is not a directory; nothing was changed"};
  native_file_system fs;
  const auto names = fs.list_directory(directory);
  if (!names) return names.error();
  for (const std::string& name : *names)
    if (!made_by_the_system(name))
      return {errc::directory_not_empty, directory + " is not empty (it holds '" + name +
                                             "'); nothing was changed: choose a new directory"};
  return {};
}

inline failure same_cluster(const std::string& where, const options& o) {
  return {errc::bad_option,
          worded_format(
              "[[options.cluster]] is '{}', but {} comes from a cluster with the same name. Give the new "
              "cluster a different name, so that old members can't connect to it; nothing was changed",
              o.cluster, where)};
}

// Returns whether a member or a recovery, also of this process, has locked the data directory.
inline bool is_directory_locked(const std::string& directory) {
  native_file_system fs;
  const std::string lock = directory + '/' + log_format::lock_name;
  return name_is_taken(lock) && fs.lock(lock).error().code == errc::directory_in_use;
}

// Empties a new directory after a disk error, so that the call can be repeated and no member starts from
// half of its files. Returns `outcome`. Precondition: the directory was empty just before the failed writes.
inline failure undo_after_disk_error(const std::string& directory, failure outcome) {
  if (outcome.code != errc::storage_failed && outcome.code != errc::sync_failed) return outcome;
  if (is_directory_locked(directory)) return outcome;
  native_file_system fs;
  // Without this file a member refuses the others, so the removal may be interrupted.
  (void)fs.remove(directory + '/' + log_format::identity_name);
  if (const auto names = fs.list_directory(directory))
    for (const std::string& name : *names)
      if (!made_by_the_system(name)) (void)fs.remove(directory + '/' + name);
  return outcome;
}

// A temporary copy of a data directory. The destructor removes it if copy_from() has created it.
class scratch_directory {
 public:
  explicit scratch_directory(const std::string& new_directory)
      : root_(without_slashes(new_directory) + ".recovery") {}
  scratch_directory(const scratch_directory&) = delete;
  scratch_directory& operator=(const scratch_directory&) = delete;
  ~scratch_directory() {
    if (!lock_) return;
    lock_.reset();
    remove_tree(root_);
  }
  [[nodiscard]] std::string path() const { return root_ + "/copy"; }

  // Copies the files of the data directory `from`, except its lock file.
  [[nodiscard]] failure copy_from(const std::string& from) {
    if (failure f = claim()) return f;
    remove_tree(path());  // An interrupted recovery may have left its copy.
    if (failure f = fs_.make_directory(path())) return broken(f.what);
    const result<std::vector<std::string>> names = fs_.list_directory(from);
    if (!names) return broken(names.error().what);
    for (const std::string& name : *names) {
      const std::string file = from + '/' + name;
      const file_kind kind = kind_of_file(file);
      if (name == log_format::lock_name || kind == file_kind::directory || kind == file_kind::other) continue;
      const std::string why = copy_to_new_file(file, path() + '/' + name);
      if (!why.empty()) return broken(fmt::format("copy '{}': {}", file, why));
    }
    return {};
  }

 private:
  [[nodiscard]] static failure broken(const std::string& what) {
    return {errc::storage_failed, fmt::format("recovery: can't {}; nothing was changed", what)};
  }

  // The new directory may be a mounted volume whose parent is not writable, as in a container.
  [[nodiscard]] failure make_root() {
    const failure beside = fs_.make_directory(root_);
    if (!beside) return {};
    std::error_code unusable;
    const std::string temporary = from_path(std::filesystem::temp_directory_path(unusable));
    std::random_device random;
    root_ = fmt::format("{}/confman-{:08x}{:08x}.recovery", without_slashes(temporary), random(), random());
    if (!unusable && !name_is_taken(root_) && !fs_.make_directory(root_)) return {};
    return broken(beside.what + ". Alternatively, make the system's temporary directory (TMPDIR) writable");
  }

  // The lock file tells a directory that a recovery has left from one of the user's.
  [[nodiscard]] failure claim() {
    if (!name_is_taken(root_))
      if (failure f = make_root()) return f;
    const std::string mark = root_ + "/confman-recovery.lock";
    if (!name_is_taken(mark))
      if (failure f = check_directory_is_new(root_)) return f;
    result<native_file_system::file> locked = fs_.lock(mark);
    if (!locked) return locked.error();
    // The operator may have named the copy that an interrupted recovery has left as a survivor.
    if (is_directory_locked(path()))
      return {
          errc::directory_in_use,
          "recovery: '" + path() +
              "' is in use, but the recovery needs that path for its temporary copy; nothing was changed: "
              "choose another new directory"};
    lock_ = *std::move(locked);
    return {};
  }

  std::string root_;
  native_file_system fs_;
  std::optional<native_file_system::file> lock_;
};

inline result<log_format::identity> read_identity(const std::string& directory) {
  const std::string path = directory + '/' + log_format::identity_name;
  if (kind_of_file(path) != file_kind::regular)
    return failure(errc::bad_option, "recovery: '" + directory +
                                         "' is not a confman data directory (it has no file '" +
                                         log_format::identity_name + "'); nothing was changed");
  native_file_system fs;
  auto f = fs.open_file(path, open_mode::existing);
  if (!f) return f.error();
  std::string bytes(log_format::identity_limit + 1, '\0');
  const result<std::size_t> got = fs.read(*f, 0, {bytes.data(), bytes.size()});
  if (!got) return got.error();
  bytes.resize(*got);
  log_format::identity found;
  std::uint32_t version = 0;
  switch (log_format::decode(bytes, found, version)) {
    case log_format::decoded::good:
      return found;
    case log_format::decoded::other_version:
      return failure(errc::format_unsupported,
                     fmt::format("{} has format version {}, but this build reads version {}: recover with "
                                 "the confman version that wrote this directory",
                                 path, version, log_format::version));
    case log_format::decoded::damaged:
      break;
  }
  return failure(errc::log_damaged, path +
                                        " is damaged: this directory can't be used for recovery. Use another "
                                        "member's directory, or restore a backup");
}

// Returns the cluster name that a data directory records. The name may have been assigned after the id.
inline std::string name_in(native_file_system& fs, const std::string& directory) {
  const auto text = read_small_file(fs, directory + '/' + cluster_record::file_name);
  const auto record = text ? cluster_record::parse(*text) : std::nullopt;
  return record ? record->name : std::string();
}

// The state of a stopped member up to its last entry, as a snapshot file in the copy of its directory.
struct survived_state {
  recovery_report report;
  std::string snapshot;  // the path of that file
  std::unique_ptr<file_storage> storage;
};

// A member's start makes the same check, but its advice to join again needs a majority.
inline failure check_survivor(const recovered_log& found) {
  failure why = check_recovered(found);
  if (!why || why.code == errc::format_unsupported || (!found.snapshot && !found.base.index)) return why;
  return {why.code,
          fmt::format("recovery: the surviving member's log begins at entry {}, but {}. Use another member's "
                      "directory, or restore a backup",
                      found.base.index.value() + 1,
                      found.snapshot ? fmt::format("does not match its snapshot, which ends at entry {}",
                                                   found.snapshot->at.index.value())
                                     : "there is no snapshot of the earlier entries")};
}

// Applies the log entries after the snapshot. Returns the version and the hash of the last entry.
inline result<log_place> replay(const recovered_log& found, map_state& map) {
  if (failure why = check_survivor(found)) return why;
  const log_place start =
      found.snapshot ? log_place{found.snapshot->at, found.snapshot->hash} : found.before();
  if (const failure why = map.apply_rest(found.entries))
    return failure(why.code,
                   fmt::format("recovery: log entry {} was written by a newer confman than this one: recover "
                               "with that version. Nothing was changed",
                               map.applied().index.value() + 1));
  return map.applied() == start.at ? start : found.end();
}

inline void describe(recovery_report& report, const std::string& survivor, const log_format::identity& who,
                     const hard_state& state) {
  const std::uint64_t last = report.last.index.value();
  const std::uint64_t sure = std::min(report.known_committed.value(), last);
  report.what = fmt::format(
      "recovery from a lost majority: '{}' (node {}, in term {}) holds {} key{}, up to entry {}:{} "
      "(term:index). Entries up to {} are known to be committed{}. Any write that the other members "
      "committed after entry {} will be LOST, even if its client was told that it succeeded. Compare the "
      "directories of all surviving members and use the one whose last entry has the highest term; if "
      "those terms are equal, use the one with the highest log index. The other members of the old cluster "
      "must be stopped permanently: their data can't be merged later",
      survivor, who.node.value(), state.term.value(), report.keys, report.keys == 1 ? "" : "s",
      report.last.term.value(), last, sure,
      last > sure ? fmt::format("; the {} later entries may be uncommitted, but will be kept", last - sure)
                  : "",
      last);
  report.what = one_line(std::move(report.what));
}

inline result<survived_state> load_survivor(const std::string& survivor, const std::string& copy,
                                            const log_format::identity& who, const configuration& members) {
  survived_state out;
  log_options identity;
  identity.cluster = who.cluster;
  identity.node = who.node;
  identity.group = who.group;
  identity.fresh_incarnation = who.incarnation;
  identity.prepare_ahead = false;
  recovered_log found;
  auto opened = storage_traits<file_storage>::open(copy, identity, found);
  if (!opened) return opened.error();
  out.storage = *std::move(opened);
  snapshot_options kept;
  kept.cluster = who.cluster;
  kept.group = who.group;
  const std::atomic<bool> never{false};
  auto snapshots =
      snapshot_worker<native_file_system>::open(std::make_shared<native_file_system>(), copy, kept, never);
  if (!snapshots) return snapshots.error();
  auto loaded = (*snapshots)->load_newest(!found.base.index);
  if (!loaded) return loaded.error();
  if (!*loaded && found.base.index)
    for (const failure& why : (*snapshots)->store().damaged())
      return failure(why.code, "recovery: the snapshot in '" + survivor + "' can't be loaded: " + why.what);
  map_state map;
  if (*loaded) {
    found.snapshot = (*loaded)->meta;
    map.adopt(std::move((*loaded)->map));
  }
  const result<log_place> last = replay(found, map);
  if (!last) return last.error();
  if (!last->at.index)
    return failure(errc::bad_option, "recovery: '" + survivor + "' holds no data; nothing was changed");
  out.report.last = last->at;
  out.report.known_committed =
      std::max(found.state.commit, found.snapshot ? found.snapshot->at.index : log_index{});
  out.report.keys = map.read().size();
  describe(out.report, survivor, who, found.state);
  if (!found.snapshot || found.snapshot->at != last->at) {
    auto made = (*snapshots)->take(map.capture(), {last->at, last->hash, members, {}});
    if (!made) return made.error();
  }
  out.snapshot = (*snapshots)->store().newest()->path;
  return out;
}

// This comes last, because the log refuses a new directory that holds other files.
inline failure write_replaces(const std::string& directory, const restore_options& how) {
  if (how.replaces.empty()) return {};
  native_file_system fs;
  return replace_file(fs, directory + "/replaces", how.replaces);
}

// Creates the data directory of a new cluster's member from a snapshot file, and marks the old leases. Unless
// how.keep_revisions is set, it also moves the state to a later revision.
inline failure create_member(const std::string& file, const std::string& directory, const node_options& n,
                             const restore_options& how) {
  const auto fs = std::make_shared<native_file_system>();
  auto from = snapshot_reader<native_file_system>::open(*fs, file);
  if (!from) return from.error();
  const std::optional<std::uint64_t> first =
      restored_revision(from->meta(), n.log.cluster, how.revisions_above);
  if (!first && !how.keep_revisions)
    return {errc::bad_option,
            worded_format("the new cluster can't skip revisions after revision {}, because it would begin at "
                          "2^52 or later, and JSON numbers lose precision soon after that. Lower "
                          "[[restore_options.revisions_above]], or set [[restore_options.keep_revisions]]; "
                          "nothing was changed",
                          std::max(from->meta().at.index.value(), how.revisions_above))};
  result<loaded_map> state = load_state(*from, [] { return failure(); });
  if (!state) return state.error();
  map_state map;
  map.adopt_backup(std::move(*state));
  if (first && !how.keep_revisions) map.skip_to(log_index(*first));
  const snapshot_meta meta{map.applied(), from->meta().hash, n.members, {}};
  if (failure f = check_directory_is_new(directory)) return f;  // Loading may have taken long.
  const failure f =
      create_data_directory(*fs, directory, n.log, meta, [&](snapshot_options kept) -> result<std::string> {
        kept.compress = from->header().compressed == snapshot_format::compression::zstd;
        const std::atomic<bool> never{false};
        auto snapshots = snapshot_worker<native_file_system>::open(fs, directory, kept, never);
        if (!snapshots) return snapshots.error();
        if (const auto made = (*snapshots)->take(map.capture(), meta); !made) return made.error();
        return (*snapshots)->store().newest()->path;
      });
  return undo_after_disk_error(directory, f ? f : write_replaces(directory, how));
}

// The file system's own error would blame the data directory.
inline failure check_backup_exists(const std::string& path) {
  if (kind_of_file(path) != file_kind::missing) return open_backup(path).error();
  return {errc::storage_failed,
          "restore: '" + path +
              "' does not exist or is not accessible; nothing was changed: check the backup's path"};
}

// Returns false if the file can't be read. Its reader then reports the reason.
inline bool is_partitioned_backup_file(const std::string& path) {
  const result<backup_input> input = open_backup(path);
  std::string head(backup_magic.size(), '\0');
  return input && input->read(0, head) && is_partitioned_backup(head);
}

inline failure check_room_for_copy(const options& o, const node_options& n) {
  if (failure f = check_directory_is_new(o.directory)) return f;
  if (parent_directory(n.directory) != without_slashes(n.directory)) return {};
  return {errc::bad_option,
          "recovery: '" + o.directory +
              "' is the root of a drive, but recovery needs a parent directory for a temporary copy "
              "of the surviving member's data: choose a subdirectory. Nothing was changed"};
}

// Fails with the description unless the loss is confirmed. Otherwise it reports the description.
inline failure confirm_loss(const std::string& what, const options& o, lost_writes confirmation) {
  if (confirmation != lost_writes::i_know_that_acknowledged_writes_may_be_lost)
    return {errc::bad_option,
            what + worded(". Nothing was changed: to continue, confirm with "
                          "[[confirm_loss|lost_writes::i_know_that_acknowledged_writes_may_be_lost]]")};
  if (o.on_log) o.on_log({severity::warning, event_kind::life, errc::outcome_unknown, what});
  if (o.on_event) o.on_event({errc::outcome_unknown, what});
  return {};
}

}  // namespace detail

CONFMAN_DECL failure restore(const std::string& backup, const options& o, const restore_options& how) {
  const result<detail::node_options> n = detail::translate_without_prefixes(o, how, "restore");
  if (!n) return n.error();
  if (failure f = detail::check_directory_is_new(o.directory)) return f;
  if (failure f = detail::check_backup_exists(backup)) return f;
  if (detail::is_partitioned_backup_file(backup))
    return {errc::bad_option, "restore: '" + backup +
                                  "' is the backup of a partitioned cluster; nothing was changed: call "
                                  "restore(backup, options, partitioning)"};
  native_file_system fs;
  const auto from = detail::snapshot_reader<native_file_system>::open(fs, backup);
  if (!from) return from.error();
  if (from->header().cluster == n->log.cluster) return detail::same_cluster("the backup '" + backup + "'", o);
  return detail::create_member(backup, o.directory, *n, how);
}

CONFMAN_DECL result<recovery_report> recover_lost_majority(const std::string& survivor, const options& o,
                                                           lost_writes confirmation,
                                                           const restore_options& how) {
  const result<detail::node_options> n = detail::translate_without_prefixes(o, how, "recovery");
  if (!n) return n.error();
  const result<detail::log_format::identity> who = detail::read_identity(survivor);
  if (who && who->group == detail::all_groups) {
    const auto report = detail::recover_hosts({survivor}, o, std::nullopt, confirmation, how);
    if (!report) return report.error();
    return static_cast<const recovery_report&>(*report);
  }
  if (o.members.size() != 1)
    return failure(errc::bad_option,
                   detail::worded("recovery: [[options.members]] must list only this member; the others join "
                                  "with empty directories once it is running. Nothing was changed"));
  if (failure f = detail::check_room_for_copy(o, *n)) return f;
  if (!who) return who.error();
  native_file_system fs;
  if (who->cluster == n->log.cluster || detail::name_in(fs, survivor) == o.cluster)
    return detail::same_cluster("'" + survivor + "'", o);
  const auto lock = fs.lock(survivor + '/' + detail::log_format::lock_name);
  if (!lock) return lock.error();
  detail::scratch_directory scratch(o.directory);
  if (failure f = scratch.copy_from(survivor)) return f;
  const auto state = detail::load_survivor(survivor, scratch.path(), *who, n->members);
  if (!state) return state.error();
  if (failure f = detail::confirm_loss(state->report.what, o, confirmation)) return f;
  if (failure f = detail::create_member(state->snapshot, o.directory, *n, how)) return f;
  return state->report;
}

}  // namespace confman
