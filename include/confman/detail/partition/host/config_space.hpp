// The directory group's map holds the shard map and the users' config space, partitioned_map::config(). These
// functions keep the two apart.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "confman/api/map/change.hpp"
#include "confman/api/map/command.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Each change of the shard map is a compare_exchange of this key. In the log and in snapshots it is a plain
// key, as release 0.2.0 requires.
inline constexpr std::string_view reserved_config_key = "/shards";

// Returns an empty state for the directory group. Its reads, watches and history do not see the shard map.
[[nodiscard]] CONFMAN_DECL std::shared_ptr<map_state> make_directory_map(const history_limits& history = {});
// Returns the shard map's entry, if there is one. Only the map's writer may call this. It also works for a
// plain map_state that has loaded the directory group's snapshot or log.
[[nodiscard]] CONFMAN_DECL std::optional<map_entry> stored_shard_map(const map_state& directory);

// These functions return bad_option, with the reason, if a user's write names the shard map's key or erases
// below "/". Such a write must never reach the log, because a host of release 0.2.0 would apply it to the
// shard map.
[[nodiscard]] CONFMAN_DECL failure check_config_key(std::string_view key);
// Checks all branches of an encoded transaction.
[[nodiscard]] CONFMAN_DECL failure check_config_transaction(std::string_view items);
// Checks any command. A transaction that is sent in pieces must be checked before its first piece.
[[nodiscard]] CONFMAN_DECL failure check_config_command(const command_view& command);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/host/impl/config_space.ipp"
#endif
