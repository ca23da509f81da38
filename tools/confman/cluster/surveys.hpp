// These functions ask the members of a cluster about themselves. The functions of `cluster` describe them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/health.hpp"
#include "confman/client.hpp"

namespace confman::cli {

[[nodiscard]] member_report report_of(client& through, const std::string& address,
                                      std::optional<std::uint64_t> hash_at = {});
[[nodiscard]] survey survey_members(client& through, const client_options& o);
[[nodiscard]] survey survey_in_depth(client& through, const client_options& o);

}  // namespace confman::cli
