// These pure functions decide from a survey whether a change is safe, and which moves need another target.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"

namespace confman::detail {

// Returns whether the answers describe this shard's replicas, because it has not changed since the survey.
[[nodiscard]] inline bool is_surveyed(const survey_result& survey, partition_id partition, const shard& s) {
  return survey.map.shards[partition].replicas == s.replicas;
}
// Returns null if the host has not answered, or has no replica of the partition.
[[nodiscard]] CONFMAN_DECL const surveyed_replica* find_surveyed(const survey_result& survey, node_id id,
                                                                 partition_id partition);
// Returns the host whose replica of the shard has the most recent log, or 0 if none has any entry.
[[nodiscard]] CONFMAN_DECL node_id most_recent(const survey_result& survey, partition_id partition,
                                               const shard& s);
// Returns whether the partition can elect a leader without the hosts that are down in `without`, or nothing
// if that depends on answers that are missing.
[[nodiscard]] CONFMAN_DECL std::optional<bool> has_majority(const survey_result& survey,
                                                            partition_id partition, const shard& s,
                                                            const host_facts& without);
// Returns the facts about those hosts that have a replica of one of these partitions.
[[nodiscard]] CONFMAN_DECL host_facts facts_about(const shard_map& map,
                                                  const std::vector<partition_id>& partitions,
                                                  host_facts facts);
// Says which of these partitions have no majority, and what to do. The text is empty if there is none.
[[nodiscard]] CONFMAN_DECL std::string explain_lost_majority(const shard_map& map,
                                                             const std::vector<partition_id>& partitions,
                                                             const survey_result& survey);

// Checks the result of begin_change(). It counts only the replicas and voters that stay, so it also accounts
// for the drains and removals that are under way. `directory` is the directory group's configuration, in
// which up to `meta_voters` hosts vote. Errors: majority_at_risk, bad_change (it is too late to cancel).
[[nodiscard]] CONFMAN_DECL failure check_change(const shard_map& before, const shard_map& after,
                                                const shard_change& change, const survey_result& survey,
                                                const configuration& directory, std::uint32_t meta_voters);

// Gives another target to each move that cannot finish without a host that is faulty both in `lasting` and in
// the survey. Returns the partitions for which there is no other target, in order.
[[nodiscard]] CONFMAN_DECL std::vector<partition_id> retarget_moves(shard_map& map, const host_facts& lasting,
                                                                    const survey_result& survey);
// Says for which of these partitions retarget_moves() finds no target, and what to do. The text is empty if
// there is none.
[[nodiscard]] CONFMAN_DECL std::string explain_missing_targets(const shard_map& map,
                                                               const std::vector<partition_id>& partitions,
                                                               const host_facts& lasting,
                                                               const survey_result& survey);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_safety.ipp"
#endif
