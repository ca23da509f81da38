#pragma once

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/base/error_text.hpp"
#include "confman/detail/map/kept_record.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/detail/partition/backup/backup_restore.hpp"
#include "confman/detail/partition/backup/restore_seed.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"

namespace confman::detail {

namespace restoring {

inline constexpr format_number partition_format = 2;

[[nodiscard]] inline std::shared_ptr<map_state> adopted(loaded_map&& loaded) {
  auto map = std::make_shared<map_state>();
  map->adopt(std::move(loaded));
  return map;
}

// Applies a command as the next entry of a state that belongs to no log any more.
inline std::error_code apply(map_state& map, const command_view& command) {
  const version last = map.applied();
  const apply_result outcome =
      map.apply({last.term, last.index + 1, entry_type::command, encode(command), {}});
  map.publish();
  return outcome.code;
}

// This class says which keys the founder stores.
class share {
 public:
  explicit share(const restore_plan& plan)
      : self_(plan.self), map_(found_shard_map(plan.founders.incoming, plan.partitions, plan.replicas)) {}

  [[nodiscard]] const shard_map& map() const noexcept { return map_; }
  [[nodiscard]] bool has(partition_id p) const noexcept { return !self_ || map_.shards[p].find(self_); }
  [[nodiscard]] partition_id place_of(std::string_view key) const noexcept {
    return partition_of(key, static_cast<std::uint32_t>(map_.shards.size()));
  }

 private:
  node_id self_;
  shard_map map_;
};

[[nodiscard]] inline std::uint64_t origin_of(const old_cluster& old, const restore_plan& plan) {
  std::uint64_t hash = hash_numbers(13, plan.cluster.value(), plan.partitions, plan.replicas, plan.above);
  for (const backup_section& s : old.sections)
    hash = hash_numbers(hash, s.at.term.value(), s.at.index.value(), s.hash);
  for (const member& m : plan.founders.incoming) hash = hash_numbers(hash, m.id.value());
  std::uint64_t prefixes = 0;  // Their order does not matter.
  for (const std::string& prefix : plan.partitioned_prefixes) prefixes += hash_content(14, prefix);
  return hash_numbers(hash, prefixes);
}

// The states must have skipped their revisions. The old cluster may have given the next ones to other writes.
[[nodiscard]] inline failure complete_transactions(const std::vector<std::shared_ptr<map_state>>& all) {
  const auto count = static_cast<std::uint32_t>(all.size());
  bool valid = true;
  for (const std::shared_ptr<map_state>& map : all) {
    if (!map) continue;
    map->snapshot().for_each_prefix(intent_prefix, [&](const record& r) {
      const std::string_view name = r.key().substr(intent_prefix.size());
      const std::optional<intent_record> intent = decode_intent(r.value(), count);
      if (!intent || wrong_transaction(intent->items)) return valid = false;
      const std::optional<map_entry> stored =
          all[intent->home] ? all[intent->home]->get(decision_key(name)) : std::nullopt;
      if (!stored) return true;
      const std::optional<decision_record> decision = decode_decision(stored->value(), count);
      if (!decision) return valid = false;
      if (!decision->branch) return true;
      command_view command;
      command.kind = command_kind::time;
      command.author = r.author();
      command.timestamp = stored->timestamp();
      (void)apply(*map, command);
      const std::string items = resolve_step(name, intent->items, decision->branch);
      command.kind = command_kind::transaction;
      command.value = items;
      return valid = !apply(*map, command);
    });
    if (!valid)
      return {errc::snapshot_damaged,
              "the record of an open transaction is invalid; nothing was changed: use another backup"};
  }
  return {};
}

[[nodiscard]] inline failure config_is_too_large(const restore_plan& plan, bool may_move_keys) {
  return {errc::state_full,
          "the config space would exceed partitioning.max_config_bytes (" +
              std::to_string(plan.max_config_bytes) + " bytes); nothing was changed: raise that limit" +
              (may_move_keys ? ", or list the prefixes of bulk keys in restore_options.partitioned_prefixes"
                             : "")};
}

// Moves the founder's keys into its new partitions, and frees each old partition as soon as possible.
[[nodiscard]] inline result<std::vector<std::unique_ptr<loaded_state>>> redistribute(old_cluster& old,
                                                                                     const share& own) {
  std::vector<std::unique_ptr<loaded_state>> states(own.map().shards.size());
  for (partition_id p = 0; p < states.size(); ++p)
    if (own.has(p)) states[p] = std::make_unique<loaded_state>();
  bool valid = true;
  for (std::shared_ptr<map_state>& map : old.partitions) {
    if (!map) continue;
    map->snapshot().for_each_prefix("", [&](const record& r) {
      loaded_state* const to = is_reserved_key(r.key()) ? nullptr : states[own.place_of(r.key())].get();
      if (to && (r.owner() != 0 || to->tree.seek(r.key()))) return valid = false;
      if (to) to->add(map_entry(r).detach());
      return true;
    });
    map.reset();
  }
  if (valid) return states;
  return failure(errc::snapshot_damaged,
                 "a partition has a key that can't be there; nothing was changed: use another backup");
}

// Returns why a config_map's key can't go to a partition, if there is a reason.
[[nodiscard]] inline failure check_partitioned_key(const record& r) {
  const bool large = r.value().size() > max_partitioned_value_bytes;
  if (!large && !is_reserved_key(r.key())) return {};
  return {errc::bad_option,
          "restore_options.partitioned_prefixes includes the key " + detail::quoted(r.key()) + ", but " +
              (large ? "its value exceeds the " + std::to_string(max_partitioned_value_bytes) +
                           " bytes that a partition allows"
                     : "partitions reserve such keys for internal records") +
              "; nothing was changed: choose prefixes that leave the key in config()"};
}

// A setting would lose its history, and a secret its protection.
[[nodiscard]] inline failure check_declarations(const map_state& config, const restore_plan& plan) {
  const map_snapshot view = config.snapshot();
  const trie_ref root = state_of(view).system_root();
  for (const std::string& prefix : plan.partitioned_prefixes) {
    std::string key = prefix.substr(0, find_declaration(root, prefix).key_bytes);
    scan(root, system_key(key_tag::declared, prefix), {}, [&key](const record& r) {
      key = plain_key(r.key());
      return false;
    });
    if (!key.empty())
      return {errc::bad_option, "restore_options.partitioned_prefixes has " + detail::quoted(prefix) +
                                    ", which includes the setting " + detail::quoted(key) +
                                    "; nothing was changed: choose prefixes that leave settings in config()"};
  }
  return {};
}

}  // namespace restoring

CONFMAN_DECL result<restored_founder> restore_states(old_cluster old, const restore_plan& plan) {
  if (plan.max_config_bytes != 0 && old.config->state_bytes() > plan.max_config_bytes)
    return restoring::config_is_too_large(plan, false);
  const std::uint64_t origin = restoring::origin_of(old, plan);
  snapshot_meta meta{{}, chain_hash(origin), {}, {}};
  for (const backup_section& s : old.sections)
    meta.at = {std::max(meta.at.term, s.at.term), std::max(meta.at.index, s.at.index)};
  const std::optional<std::uint64_t> first = restored_revision(meta, plan.cluster, plan.above);
  if (!first)
    return failure(
        errc::bad_option,
        worded("the new cluster would begin at revision 2^52 or later, and JSON numbers lose precision soon "
               "after that. Lower [[restore_options.revisions_above]]; nothing was changed"));
  for (const std::shared_ptr<map_state>& map : old.partitions)
    if (map) map->skip_to(log_index(*first));
  if (failure f = restoring::complete_transactions(old.partitions)) return f;
  // All partitions begin at one position and time. No key may have that index, because its term is older, and
  // a replica would take a snapshot with that key for proof of a different log.
  meta.at = {meta.at.term + 1, log_index(*first)};
  std::int64_t stamp = old.config->last_stamp();
  for (const std::shared_ptr<map_state>& map : old.partitions) {
    if (!map) continue;
    meta.at.index = std::max(meta.at.index, map->applied().index + 1);
    stamp = std::max(stamp, map->last_stamp());
  }
  const restoring::share own(plan);
  auto states = restoring::redistribute(old, own);
  if (!states) return states.error();

  restored_founder founder{static_cast<std::uint32_t>(origin >> 32), {}};
  const std::string seed = encode_restore_seed({plan.partitions, plan.replicas, founder.origin});
  command_view put;
  put.key = reserved_config_key;
  put.value = seed;
  (void)restoring::apply(*old.config, put);
  old.config->skip_to(log_index(*first));
  founder.groups.push_back({meta_group, old.config, {old.config->applied(), meta.hash, plan.founders, {}}});
  for (partition_id p = 0; p < plan.partitions; ++p) {
    std::unique_ptr<loaded_state>& state = (*states)[p];
    if (!state) continue;
    state->at = meta.at;
    state->extra.format = restoring::partition_format;
    if (stamp != 0) state->extra.stamps.set(meta.at.index.value(), stamp);
    meta.members = founding_members(own.map(), p);
    founder.groups.push_back({group_of(p), restoring::adopted(loaded_map(std::move(state))), meta});
  }
  return founder;
}

CONFMAN_DECL result<restored_founder> restore_partitioned(const backup_input& input,
                                                          const restore_plan& plan) {
  backup_decoder decoder(input);
  const result<backup_manifest> manifest = decoder.begin();
  if (!manifest) return manifest.error();
  if (manifest->cluster == plan.cluster)
    return failure(
        errc::bad_option,
        input.name +
            worded(" comes from a cluster with the name in [[options.cluster]]. Give the new cluster a "
                   "different name, so that old hosts can't connect to it; nothing was changed"));
  old_cluster old{nullptr, {}, manifest->sections};
  result<loaded_map> config = decoder.section([](const record& r) { return r.key() != reserved_config_key; });
  if (!config) return config.error();
  old.config = restoring::adopted(*std::move(config));
  const restoring::share own(plan);
  for (partition_id p = 0; p < manifest->partitions(); ++p) {
    result<loaded_map> state = decoder.section(
        [&own](const record& r) { return is_reserved_key(r.key()) || own.has(own.place_of(r.key())); });
    if (!state) return state.error();
    old.partitions.push_back(restoring::adopted(*std::move(state)));
  }
  if (failure f = decoder.end()) return f;
  return restore_states(std::move(old), plan);
}

CONFMAN_DECL result<restored_founder> restore_unpartitioned(
    const std::function<result<bool>(std::string&)>& next_block, const restore_plan& plan) {
  const restoring::share own(plan);
  auto bulk = std::make_unique<loaded_state>();  // It acts as the only partition of the old cluster.
  failure refused;
  std::size_t config_bytes = 0;
  const auto is_full = [&plan](std::size_t bytes) {
    return plan.max_config_bytes != 0 && bytes > plan.max_config_bytes;
  };
  state_loader loader;
  loader.keep_only([&](const record& r) {
    const auto covers = [&r](const std::string& prefix) { return r.key().starts_with(prefix); };
    if (std::none_of(plan.partitioned_prefixes.begin(), plan.partitioned_prefixes.end(), covers)) {
      config_bytes += r.heap_bytes();
      return true;
    }
    if (!refused) refused = restoring::check_partitioned_key(r);
    if (own.has(own.place_of(r.key()))) bulk->add(map_entry(r).detach());
    return false;
  });
  for (std::string block;;) {
    const result<bool> more = next_block(block);
    if (!more) return more.error();
    if (!*more) break;
    if (failure f = loader.append(block)) return f;
    if (refused) return refused;
    if (is_full(config_bytes)) return restoring::config_is_too_large(plan, true);
  }
  result<loaded_map> rest = loader.finish();
  if (!rest) return rest.error();
  bulk->at = rest->at();
  const backup_section whole{rest->at(), loader.hash()};
  old_cluster old{restoring::adopted(*std::move(rest)), {}, {whole}};
  if (is_full(old.config->state_bytes())) return restoring::config_is_too_large(plan, true);
  if (old.config->get(reserved_config_key))
    return failure(errc::bad_option,
                   "the backup has the key /shards, which config() reserves for the shard map; nothing was "
                   "changed: add \"/shards\" to restore_options.partitioned_prefixes, or erase the key and "
                   "take another backup");
  if (failure f = restoring::check_declarations(*old.config, plan)) return f;
  old.partitions.push_back(restoring::adopted(loaded_map(std::move(bulk))));
  return restore_states(std::move(old), plan);
}

}  // namespace confman::detail
