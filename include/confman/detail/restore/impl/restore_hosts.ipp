// These functions restore and recover a partitioned cluster.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/partition/backup/backup_founder.hpp"
#include "confman/detail/partition/backup/backup_survivors.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/placement/shard_limits.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"
#include "confman/detail/restore/impl/restore.ipp"
#include "confman/detail/transport/cluster_kind.hpp"

namespace confman {

namespace detail {

inline result<restore_plan> plan_founder(const options& o, const node_options& n, const partitioning& shape,
                                         const restore_options& how) {
  const auto bad = [](const std::string& why) {
    return failure(errc::bad_option, why + "; nothing was changed");
  };
  if (const failure f = check_shape(o.members.size(), shape)) return bad(f.what);
  if (how.keep_revisions)
    return bad(worded(
        "[[restore_options.keep_revisions]] is set, but restored partitions need new revisions: unset it"));
  for (const std::string& prefix : how.partitioned_prefixes)
    if (!prefix.starts_with('/'))
      return bad(fmt::format("restore_options.partitioned_prefixes has {}: begin each prefix with '/'",
                             detail::quoted(prefix)));
  return restore_plan{of_other_kind(cluster_of_name(o.cluster)),
                      node_id(o.self),
                      n.members,
                      shape.partitions,
                      shape.replicas,
                      how.revisions_above,
                      how.partitioned_prefixes,
                      shape.max_config_bytes};
}

inline failure create_founder(const result<restored_founder>& founder, const options& o,
                              const node_options& n, const restore_options& how) {
  if (!founder) return founder.error();
  if (failure f = check_directory_is_new(o.directory)) return f;  // Loading may have taken long.
  host_disk_options disk;
  disk.log = n.log;
  disk.log.cluster = of_other_kind(cluster_of_name(o.cluster));
  disk.snapshots = n.snapshots;
  const failure f = write_founder(std::make_shared<native_file_system>(), o.directory, disk, *founder);
  return undo_after_disk_error(o.directory, f ? f : write_replaces(o.directory, how));
}

// Opening a data directory modifies it, so this function reads a copy.
inline failure add_survivor(survivor_choice& choice, const std::string& survivor,
                            const log_format::identity& who, const std::string& new_directory) {
  scratch_directory scratch(new_directory);
  if (failure f = scratch.copy_from(survivor)) return f;
  host_disk_options disk;
  disk.log.cluster = who.cluster;
  disk.log.node = who.node;
  disk.log.fresh_incarnation = who.incarnation;
  disk.log.prepare_ahead = false;
  disk.log.committed_bytes = 0;
  disk.make_map = [](group_id group) {
    return group == meta_group ? make_directory_map() : std::make_shared<map_state>();
  };
  const std::atomic<bool> never{false};
  recovered_host found;
  const auto opened = host_disk<native_file_system>::open(std::make_shared<native_file_system>(),
                                                          scratch.path(), disk, never, found);
  const failure f = opened ? choice.add(who.node, std::move(found)) : opened.error();
  return f ? failure(f.code, fmt::format("recovery: in the copy of '{}': {}", survivor, f.what)) : f;
}

inline result<survived_cluster> load_survivors(const std::vector<std::string>& survivors, const options& o) {
  if (survivors.empty())
    return failure(errc::bad_option, "recovery: list at least one data directory; nothing was changed");
  native_file_system fs;
  std::vector<log_format::identity> all;
  std::vector<native_file_system::file> locks;
  for (const std::string& survivor : survivors) {
    const result<log_format::identity> who = read_identity(survivor);
    if (!who) return who.error();
    if (who->group != all_groups)
      return failure(errc::bad_option, "recovery: '" + survivor +
                                           "' belongs to a config_map; nothing was changed: call "
                                           "recover_lost_majority() without a `partitioning`");
    if (who->cluster == of_other_kind(cluster_of_name(o.cluster)))
      return same_cluster("'" + survivor + "'", o);
    for (std::size_t i = 0; i < all.size(); ++i)
      if (const bool foreign = all[i].cluster != who->cluster; foreign || all[i].node == who->node)
        return failure(
            foreign ? errc::wrong_cluster : errc::bad_option,
            fmt::format("recovery: '{}' and '{}' belong to {}; nothing was changed: omit one of them",
                        survivors[i], survivor, foreign ? "different clusters" : "the same host"));
    auto lock = fs.lock(survivor + '/' + log_format::lock_name);
    if (!lock) return lock.error();
    locks.push_back(*std::move(lock));
    all.push_back(*who);
  }
  survivor_choice choice;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (failure f = add_survivor(choice, survivors[i], all[i], o.directory)) return f;
  return choice.finish();
}

// Joins the first few of the items.
inline std::string list_some(const std::vector<std::string>& items, const char* separator = ", ") {
  constexpr std::size_t most = 8;
  std::string text;
  for (std::size_t i = 0; i < std::min(items.size(), most); ++i) text += (i == 0 ? "" : separator) + items[i];
  return items.size() > most ? fmt::format("{} and {} more", text, items.size() - most) : text;
}

inline std::string describe_losses(const survived_cluster& found, std::uint64_t keys) {
  std::vector<std::string> lost, behind, doubtful;
  doubtful.reserve(found.doubtful.size());
  for (std::size_t p = 0; p < found.partitions.size(); ++p) {
    const recovered_partition& one = found.partitions[p];
    if (!one.from)
      lost.push_back(one.missing.empty() ? std::to_string(p)
                                         : fmt::format("{} (on {})", p, name_hosts(one.missing)));
    else if (!one.complete)
      behind.push_back(fmt::format("{} (after revision {})", p, one.last.index.value()));
  }
  for (const open_transaction& each : found.doubtful)
    doubtful.push_back("one in " + name_partitions(each.partitions) +
                       (each.keys.empty() ? "" : " with the key " + detail::quoted(each.keys[0])));
  const std::size_t count = found.partitions.size();
  std::string text = fmt::format(
      "recovery from a lost majority: the survivors hold {} keys, and {} of {} "
      "partitions are complete",
      keys, count - lost.size() - behind.size(), count);
  if (!lost.empty())
    text += ". No survivor has these partitions, so ALL their keys will be LOST: " + list_some(lost);
  if (!behind.empty()) text += ". Acknowledged writes may be LOST in these partitions: " + list_some(behind);
  if (!found.config.complete)
    text += fmt::format(". Acknowledged writes to config() after revision {} may be LOST",
                        found.config.last.index.value());
  if (!lost.empty() || !behind.empty())
    text += ". A transaction that spans a lost write and another partition is partly applied";
  if (!doubtful.empty())
    text += ". These open transactions may be partly applied: " + list_some(doubtful, "; ");
  if (!found.config.missing.empty() && (!lost.empty() || !behind.empty() || !found.config.complete))
    text += ". If one of these hosts still has its data directory, add it to the list of survivors: " +
            name_hosts(found.config.missing);
  return text + ". The other hosts of the old cluster must be stopped permanently";
}

CONFMAN_DECL result<partitioned_recovery_report> recover_hosts(const std::vector<std::string>& survivors,
                                                               const options& o,
                                                               const std::optional<partitioning>& shape,
                                                               lost_writes confirmation,
                                                               const restore_options& how) {
  const result<node_options> n = translate_without_prefixes(o, how, "recovery");
  if (!n) return n.error();
  result<restore_plan> plan = plan_founder(o, *n, shape.value_or(partitioning()), how);
  if (!plan) return plan.error();
  if (failure f = check_room_for_copy(o, *n)) return f;
  result<survived_cluster> found = load_survivors(survivors, o);
  if (!found) return found.error();
  if (!shape) {
    plan->partitions = static_cast<std::uint32_t>(found->partitions.size());
    plan->replicas = found->replicas;
    plan->max_config_bytes = 0;
  }
  partitioned_recovery_report report;
  report.config = found->config;
  report.partitions = found->partitions;
  report.last = report.config.last;
  report.known_committed = report.config.known_committed;
  report.keys = report.config.keys;
  for (const recovered_partition& one : report.partitions) report.keys += one.keys;
  for (const open_transaction& each : found->doubtful) report.doubtful_transactions.push_back(each.keys);
  report.what = describe_losses(*found, report.keys);
  if (failure f = confirm_loss(report.what, o, confirmation)) return f;
  if (failure f = create_founder(restore_states(std::move(found->states), *plan), o, *n, how)) return f;
  return report;
}

}  // namespace detail

CONFMAN_DECL failure restore(const std::string& backup, const options& o, const partitioning& shape,
                             const restore_options& how) {
  const bool partitioned = detail::is_partitioned_backup_file(backup);
  const result<detail::node_options> n = partitioned ? detail::translate_without_prefixes(o, how, "restore")
                                                     : detail::translate_new_member(o, how, "restore");
  if (!n) return n.error();
  const result<detail::restore_plan> plan = detail::plan_founder(o, *n, shape, how);
  if (!plan) return plan.error();
  if (failure f = detail::check_directory_is_new(o.directory)) return f;
  if (failure f = detail::check_backup_exists(backup)) return f;
  if (partitioned) {
    const result<detail::backup_input> input = detail::open_backup(backup);
    if (!input) return input.error();
    return detail::create_founder(detail::restore_partitioned(*input, *plan), o, *n, how);
  }
  native_file_system fs;
  auto from = detail::snapshot_reader<native_file_system>::open(fs, backup);
  if (!from) return from.error();
  if (from->header().cluster == n->log.cluster) return detail::same_cluster("the backup '" + backup + "'", o);
  const auto next_block = [&from](std::string& block) { return from->next_block(block); };
  return detail::create_founder(detail::restore_unpartitioned(next_block, *plan), o, *n, how);
}

CONFMAN_DECL result<partitioned_recovery_report> recover_lost_majority(
    const std::vector<std::string>& survivors, const options& o, const partitioning& shape,
    lost_writes confirmation, const restore_options& how) {
  return detail::recover_hosts(survivors, o, shape, confirmation, how);
}

}  // namespace confman
