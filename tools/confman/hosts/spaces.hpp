// A partitioned cluster has two key spaces: the partitioned keys and the config space. These functions say
// which one a command addresses. They throw command_error with exit_code::usage. No I/O.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "invocation.hpp"
#include "keys/model.hpp"

namespace confman::cli {

inline constexpr std::string_view space_names = "config partitioned";

// Returns whether the command addresses the partitioned keys, unless --space says otherwise.
[[nodiscard]] bool works_on_partitions(const command_usage& command);
// Returns whether the command's keys are always those of the config space.
[[nodiscard]] bool needs_config_space(const command_usage& command);

// Checks the value of --space. A default from the environment is dropped where it cannot apply.
void settle_space(invocation& asked, bool from_environment);
// Throws if a flag needs one order of revisions, or declared settings. Call it for partitioned keys.
void refuse_config_flags(const invocation& asked);
// A suggested command must see the same keys. Returns " --space config" or "".
[[nodiscard]] std::string space_flag(const invocation& asked);

// Returns "0:12,3:7@00c0ffee00c0ffee", which lists partitions with their revisions.
[[nodiscard]] std::string position_text(const partition_position& position);
// The timeline may be missing.
[[nodiscard]] std::optional<partition_position> parse_position(std::string_view text);
// Returns where a watch resumes that has printed the change `index` of `batch`, and was at `before` until
// then. Within one revision or one resync, that position repeats changes, so that none is lost.
[[nodiscard]] partition_position position_after(const partition_changes& batch, std::size_t index,
                                                partition_position before);
// Returns "revision 12", or "revision 12 of partition 3".
[[nodiscard]] std::string revision_text(std::uint64_t revision, std::optional<std::uint32_t> partition);

}  // namespace confman::cli
