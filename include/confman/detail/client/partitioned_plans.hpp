// These functions make the plans for the calls that only a partitioned cluster serves.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/partition/partitioned_results.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/detail/client/plans.hpp"

namespace confman::detail {

[[nodiscard]] CONFMAN_DECL client_plan<partitioned_write_result> plan_partitioned_write(
    command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected = 0);
[[nodiscard]] CONFMAN_DECL client_plan<partitioned_commit_result> plan_partitioned_commit(
    const transaction& t);
[[nodiscard]] CONFMAN_DECL entry_plan plan_partitioned_get(std::string_view key,
                                                           const partitioned_consistency& freshness);
[[nodiscard]] CONFMAN_DECL client_plan<partitioned_values> plan_get_many(std::vector<std::string> keys);
[[nodiscard]] CONFMAN_DECL client_plan<partitioned_list> plan_partitioned_list(
    std::string_view prefix, const list_page& page, const partitioned_consistency& freshness);

[[nodiscard]] CONFMAN_DECL client_plan<partitioned_status> plan_hosts_status(which_member of);
[[nodiscard]] CONFMAN_DECL client_plan<host_recovery_report> plan_change_hosts(shard_change change);

}  // namespace confman::detail
