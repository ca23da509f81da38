// These functions validate a router's requests, and write its error messages.
#pragma once

#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"

namespace confman::detail {

// Returns why a user may not read or write this key, if it is invalid or reserved.
[[nodiscard]] CONFMAN_DECL failure check_partitioned_key(std::string_view key);
// All that can be told of a request without the shard map; the items of a commit are checked with it.
[[nodiscard]] CONFMAN_DECL failure check_request(const route_request& request);
// Gives an error its sentence, unless it has one, and a commit its result.
CONFMAN_DECL void explain_answer(const route_request& request, route_answer& answer);
// Returns the outcome_unknown of a commit that this partition has not confirmed.
[[nodiscard]] CONFMAN_DECL failure unconfirmed_commit(std::uint32_t partition);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/route_texts.ipp"
#endif
