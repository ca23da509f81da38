// These offline functions create a new cluster after a disaster, from a backup or from surviving members.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/partition/partitioned_results.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman {

// These options say how a new cluster relates to the old one. Pass the same ones for every member.
struct restore_options {
  // The readers and clients of the cluster with this name may follow the new cluster without a restart. Leave
  // it empty for a copy that must not attract them, such as a staging cluster. The limit is 1,024 bytes.
  std::string replaces{};
  // By default the new cluster skips at least 2^40 revisions, so a revision that a program has stored is
  // never mistaken for a new one. Keys keep their revisions. If this is set, revisions continue after the
  // backup's, and only watch_options::timeline protects a watch that resumes. It excludes the other options.
  bool keep_revisions = false;
  // The skip starts at this revision if the backup's is lower. Set it to the old cluster's last known
  // revision if the backup was taken before that cluster's own restore.
  std::uint64_t revisions_above = 0;
  // When a config_map's backup is restored as a partitioned cluster, the keys that begin with one of these
  // prefixes go to the partitions. All other keys go to config(). Other restores refuse this option.
  std::vector<std::string> partitioned_prefixes{};
};

// Creates the data directory o.directory for one member of a new cluster, from a file that async_backup()
// wrote. Call it for each member with the same file, o.cluster, o.members and `how`, and the same release of
// confman, and then start them all. The restored state includes sessions and their saved results. The call
// blocks while it loads the state into memory and writes it, and modifies only o.directory. Any thread may
// call it.
//
// o.cluster must be a name that no cluster of the same origin has ever had, because two clusters with one
// name would accept each other's messages, data directories and backups. The function refuses the name with
// which the backup's cluster was created. It cannot detect a name that this cluster received later.
//
// Errors: Nothing has changed after bad_option or bad_address (validate() fails, o.join is set, o.cluster is
// empty or the backup's, `how` is invalid, or the first revision would reach 2^52), snapshot_damaged,
// format_unsupported, directory_not_empty, or storage_failed while reading the file. After sync_failed, or
// storage_failed while writing (a full disk, for example), the call removes the files that it has written, so
// you can repeat it. If that fails too, or the process is killed, empty o.directory first.
[[nodiscard]] CONFMAN_DECL failure restore(const std::string& backup, const options& o,
                                           const restore_options& how = {});

// Creates the data directory o.directory for one founder of a new partitioned cluster. Call it for each host
// in o.members, with the same file, o.cluster, o.members, `shape` and `how`, and then start them all. The
// cluster bootstraps only when all founders run, and never if their arguments differed: they then report
// no_leader, or stop with wrong_cluster. The call blocks, and needs memory for the config space and this
// host's partitions. Any thread may call it.
//
// `backup` is a file of partitioned_map::backup() or of a config_map. The numbers of partitions, replicas and
// hosts may differ from the old cluster's. Keys keep their values, notes, timestamps and revisions, and every
// transaction is restored completely or not at all. All new revisions are far above the old ones, so
// restore_options::keep_revisions is refused. o.cluster must be a new name, as for the other restore().
//
// Errors: those of the other restore(). Nothing has changed after state_full (the keys exceed the limit of
// the config space), or after bad_option for a key that cannot go where `how` sends it.
[[nodiscard]] CONFMAN_DECL failure restore(const std::string& backup, const options& o,
                                           const partitioning& shape, const restore_options& how = {});

// A recovery_report describes the state that recover_lost_majority() has recovered.
struct recovery_report {
  version last;               // The new cluster has the state after this entry, the survivor's last.
  log_index known_committed;  // The log is known to be committed up to here; the rest may be unacknowledged.
  std::uint64_t keys = 0;     // The recovered state has this many keys.
  std::string what;           // This readable summary includes what may be lost.
};

// This report describes the recovery of a partitioned cluster. `last` and `known_committed` are those of the
// config space, and `keys` counts both key spaces.
struct partitioned_recovery_report : recovery_report {
  recovered_partition config;
  std::vector<recovered_partition> partitions;  // The index is the partition in the old cluster.
  // Each element lists the known keys of an open transaction that may be partly applied.
  std::vector<std::vector<std::string>> doubtful_transactions;
};

// Creates a new cluster from one surviving member, as a last resort when a majority of the voters is
// permanently lost. It reads the snapshot and the entire log in `survivor`, the data directory of a stopped
// member, and creates o.directory for the new cluster's only voter. It does not modify `survivor`.
// Afterwards, start a map with `o`, and let other members join with empty directories (options.join).
//
// Acknowledged writes that never reached the survivor are lost, and its uncommitted entries become part of
// the state. Choose the survivor with the greatest `last`, comparing terms first. Stop all old members
// beforehand: they cannot reach the new cluster, but may still answer their own clients.
//
// Without the confirmation, the call creates nothing and fails with bad_option. The message describes the
// survivor's state and what may be lost. With the confirmation, o.on_event receives that description.
//
// o.self is the new voter's id, which may be the old one, and o.members must list only that voter.
// o.directory must be missing or empty, and o.cluster must be a new name. For the name and `how`, see
// restore(). The call copies the survivor's files to o.directory + ".recovery", and removes that copy at the
// end. If it cannot create that directory, it uses the system's temporary directory. `survivor` may be on a
// read-only file system, except on Windows. The call blocks, and any thread may call it.
//
// If `survivor` belongs to a partitioned_map, the call acts like the overload below with that one directory
// and the old cluster's numbers of partitions and replicas. A host may have only some of the partitions. The
// report names the others, whose keys the new cluster lacks, and the hosts that have them.
//
// Errors: Nothing has changed after bad_option (also if `survivor` is not a data directory, or holds no
// data), bad_address, directory_not_empty, directory_in_use (the survivor is running), log_damaged,
// snapshot_damaged, format_unsupported, or storage_failed while reading. After sync_failed, or storage_failed
// while writing, the call removes its files as restore() does.
[[nodiscard]] CONFMAN_DECL result<recovery_report> recover_lost_majority(const std::string& survivor,
                                                                         const options& o,
                                                                         lost_writes confirmation,
                                                                         const restore_options& how = {});

// Creates a new partitioned cluster from the data directories of stopped hosts, as a last resort when the
// directory group has permanently lost its majority. It takes the config space and each partition from the
// survivor with the most recent log, completes or drops the open transactions, and continues like restore().
// It does not modify the survivors. Pass all that are left, because a partition that none of them has is
// lost.
//
// o.members lists the new founders. Usually that is only this host, and the others join later. Otherwise call
// the function for each founder, with the same survivors. It needs memory for all keys of the old cluster,
// and disk space for a copy of one survivor. The confirmation and the errors are those of the overload above,
// and wrong_cluster means that the survivors belong to different clusters.
[[nodiscard]] CONFMAN_DECL result<partitioned_recovery_report> recover_lost_majority(
    const std::vector<std::string>& survivors, const options& o, const partitioning& shape,
    lost_writes confirmation, const restore_options& how = {});

namespace detail {

// Works like the overload above. Without a shape, the new cluster gets the old one's.
[[nodiscard]] CONFMAN_DECL result<partitioned_recovery_report> recover_hosts(
    const std::vector<std::string>& survivors, const options& o, const std::optional<partitioning>& shape,
    lost_writes confirmation, const restore_options& how);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/restore/impl/restore.ipp"
#include "confman/detail/restore/impl/restore_hosts.ipp"
#endif
