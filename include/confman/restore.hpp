// These offline functions create a new cluster after a disaster, from a backup or from one surviving member.
#pragma once

#include <cstdint>
#include <string>

#include "confman/api/core/ids.hpp"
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
  std::uint64_t above = 0;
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
// storage_failed while writing (a full disk, for example), o.directory may hold partial data. Remove it and
// call restore() again.
[[nodiscard]] CONFMAN_DECL failure restore(const std::string& backup, const options& o,
                                           const restore_options& how = {});

// recover_lost_majority() requires this confirmation, because it can lose acknowledged writes.
enum class lost_writes : std::uint8_t {
  must_not_happen,
  i_know_that_acknowledged_writes_may_be_lost,
};

// A recovery_report describes the state that recover_lost_majority() has recovered.
struct recovery_report {
  version last;               // The new cluster has the state after this entry, the survivor's last.
  log_index known_committed;  // The log is known to be committed up to here; the rest may be unacknowledged.
  std::uint64_t keys = 0;     // The recovered state has this many keys.
  std::string what;           // This readable summary includes what may be lost.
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
// end. It blocks, and any thread may call it.
//
// Errors: Nothing has changed after bad_option (also if `survivor` is not a data directory, or holds no
// data), bad_address, directory_not_empty, directory_in_use (the survivor is running), log_damaged,
// snapshot_damaged, format_unsupported, or storage_failed while reading. After sync_failed, or storage_failed
// while writing, o.directory may hold partial data.
[[nodiscard]] CONFMAN_DECL result<recovery_report> recover_lost_majority(const std::string& survivor,
                                                                         const options& o,
                                                                         lost_writes confirmation,
                                                                         const restore_options& how = {});

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/features/impl/restore.ipp"
#endif
