// Backup and restore at the level of files: a snapshot leaves the cluster, and a new cluster begins with one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/storage/new_file.hpp"
#include "confman/detail/storage/snapshot_store.hpp"
#include "confman/storage/log.hpp"

namespace confman::detail {

// Whether a file with this description could be read again.
[[nodiscard]] inline failure check_import(const log_options& identity, const snapshot_meta& meta) {
  if (!identity.cluster || !identity.node || !identity.fresh_incarnation)
    return {errc::bad_option, "restore: cluster, node and fresh_incarnation must not be 0"};
  const configuration& all = meta.members;
  for (const auto* list : {&all.incoming, &all.outgoing, &all.learners, &all.learners_next})
    for (const member& m : *list)
      if (m.address.size() > 0xffff)
        return {errc::bad_option, "restore: the address of member " + std::to_string(m.id.value()) + " has " +
                                      std::to_string(m.address.size()) + " bytes, but the limit is 65,535"};
  const auto head = confman::detail::snapshot_format::encode({identity.cluster, identity.group, {}, meta});
  return head ? failure{} : head.error();
}

// Copies the file piece by piece into a new one and commits that.
template <file_system FileSystem, class CheckCancelled>
[[nodiscard]] failure copy_snapshot(snapshot_reader<FileSystem>& from, new_file<FileSystem>& to,
                                    CheckCancelled& check_cancelled) {
  if (failure f = to.open()) return f;
  std::string piece(confman::detail::snapshot_format::max_block_bytes, '\0');
  for (std::uint64_t at = 0; at < from.size();) {
    if (failure f = check_cancelled()) return f;
    const result<std::size_t> got = from.read_raw(at, {piece.data(), piece.size()});
    if (!got) return got.error();
    if (*got == 0) return confman::detail::snapshot_format::damage(from.path(), at, "the file is truncated");
    if (failure f = to.append({piece.data(), *got})) return f;
    at += *got;
  }
  return to.commit();
}

// Copies the snapshot at `at`, verified, to `path`: aside, synced, renamed. The file is all that
// a restore needs. One thread, the store's. Errors: bad_option (there is a file already),
// snapshot_damaged, storage_failed, and what check_cancelled() returns, which is asked before each block;
// then there is no file at `path`.
template <file_system FileSystem, class CheckCancelled>
[[nodiscard]] failure export_snapshot(snapshot_store<FileSystem>& store, version at, const std::string& path,
                                      CheckCancelled&& check_cancelled) {
  result<snapshot_reader<FileSystem>> from = store.read(at);
  if (!from) return from.error();
  if (failure f = from->verify(check_cancelled)) return f;
  new_file<FileSystem> to(store.system(), path, store.options().sync_bytes);
  const failure f = detail::copy_snapshot(*from, to, check_cancelled);
  return f ? failure(f.code, "the backup was not written: " + f.what) : f;
}
template <file_system FileSystem>
[[nodiscard]] failure export_snapshot(snapshot_store<FileSystem>& store, version at,
                                      const std::string& path) {
  return export_snapshot(store, at, path, [] { return failure(); });
}

// Creates a data directory for the cluster, group and node in `identity`, whose log begins after a snapshot.
// `write_snapshot(snapshot_options)` stores the snapshot that `meta` describes, and returns its path as a
// result. A crash leaves a directory that is complete or that log::open() refuses. Errors:
// directory_not_empty (nothing was changed), bad_option, value_too_large (members), storage_failed.
template <file_system FileSystem, class WriteSnapshot>
[[nodiscard]] failure create_data_directory(FileSystem& fs, const std::string& directory,
                                            log_options identity, const snapshot_meta& meta,
                                            WriteSnapshot&& write_snapshot) {
  identity.begin_at = log_place{meta.at, meta.hash};
  if (failure f = detail::check_import(identity, meta)) return f;
  if (failure f = fs.make_directory(directory)) return f;
  const result<std::vector<std::string>> names = fs.list_directory(directory);
  if (!names) return names.error();
  for (const std::string& name : *names)
    if (!detail::made_by_the_system(name))
      return {errc::directory_not_empty, directory + " is not empty (it contains " + name +
                                             "); nothing was changed: restore into a new directory"};
  snapshot_options options;
  options.cluster = identity.cluster;
  options.group = identity.group;
  const result<std::string> made = write_snapshot(options);
  if (!made) return made.error();
  recovered_log found;
  const result<log<FileSystem>> created = log<FileSystem>::open(fs, directory, identity, found);
  if (created) return {};
  // With bad_option nothing was made yet; later on the snapshot has to stay with what was made.
  if (created.error().code == make_error_code(errc::bad_option))
    if (failure ignored = fs.remove(*made)) ignored.what.clear();
  return created.error();
}

}  // namespace confman::detail
