// This pure function plans the recovery of the partitions that have lost their majority.
#pragma once

#include <cstdint>

#include "confman/api/partition/recovery.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"

namespace confman::detail {

// The generation of a restarted replica determines its first revision. The shard map thus remembers how far
// the revisions have skipped, even if all replicas are lost later. The result is below 2^52.
inline constexpr unsigned restart_revision_shift = 29;
[[nodiscard]] constexpr std::uint64_t restart_revision(std::uint32_t generation) noexcept {
  return std::uint64_t{generation} << restart_revision_shift;
}

// Returns whether the survey is recent enough for begin_recovery() on this map.
[[nodiscard]] CONFMAN_DECL bool covers_recovery(const shard_map& map, const shard_change& change,
                                                const survey_result& survey);

// Returns the map in which the partitions restart and the lost hosts leave, and fills in `report`. Without
// change.force it returns the map unchanged. Precondition: covers_recovery(). Errors: bad_change,
// format_unsupported, last_voter.
[[nodiscard]] CONFMAN_DECL result<shard_map> begin_recovery(const shard_map& map, const shard_change& change,
                                                            const survey_result& survey,
                                                            host_recovery_report& report);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_recovery.ipp"
#endif
