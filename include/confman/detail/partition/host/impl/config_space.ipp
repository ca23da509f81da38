#pragma once

#include <memory>

#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/partition/host/config_space.hpp"

namespace confman::detail {

CONFMAN_DECL std::shared_ptr<map_state> make_directory_map(const history_limits& history) {
  auto map = std::make_shared<map_state>(history);
  map->hide_key(reserved_config_key);
  return map;
}

CONFMAN_DECL std::optional<map_entry> stored_shard_map(const map_state& directory) {
  if (!directory.has_hidden_key()) return directory.get(reserved_config_key);
  return directory.hidden_entry() ? std::optional(directory.hidden_entry()) : std::nullopt;
}

CONFMAN_DECL failure check_config_key(std::string_view key) {
  if (key != reserved_config_key) return {};
  return {errc::bad_option,
          "nothing was changed: the key '/shards' is reserved in the config space of a partitioned cluster, "
          "because the cluster stores its shard map there; choose another key"};
}

CONFMAN_DECL failure check_config_transaction(std::string_view items) {
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.describes()) continue;
    if (item.kind == item_kind::erase_below && item.key == "/")
      return {
          errc::bad_option,
          "nothing was changed: a transaction cannot erase below '/' in the config space of a "
          "partitioned cluster, because that includes the shard map; erase each top-level directory instead"};
    // A rollout of the key could begin, but never finish.
    const bool is_candidate = is_system_key(item.key) && tag_of(item.key) == key_tag::candidate;
    if (failure refused = is_candidate ? check_config_key(plain_key(item.key)) : check_config_key(item.key))
      return refused;
  }
  return {};
}

CONFMAN_DECL failure check_config_command(const command_view& command) {
  return command.kind == command_kind::transaction ? check_config_transaction(command.value)
                                                   : check_config_key(command.key);
}

}  // namespace confman::detail
