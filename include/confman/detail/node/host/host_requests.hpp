// These functions validate the arguments of a call on partitioned keys, and copy them into a request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/partition/partitioned_results.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"

namespace confman::detail {

// A request owns copies of the call's arguments.
struct partitioned_request {
  failure refused;      // With this error, the call fails without being sent.
  route_request route;  // Its views are still empty.
  std::string bytes;    // The key comes first. The value or the key to start after follows.
  std::size_t key_bytes = 0;
  std::optional<shard_change> change;  // If this is set, `route` and `bytes` are unused.
  // If this is false, a change completes as soon as the shard map has it, within options.request_timeout.
  bool until_done = true;
};

[[nodiscard]] CONFMAN_DECL partitioned_request request_write(std::size_t max_value_bytes, route_kind kind,
                                                             std::string_view key, std::string_view value,
                                                             std::uint64_t expected);
[[nodiscard]] CONFMAN_DECL partitioned_request request_commit(std::size_t max_value_bytes,
                                                              const transaction& t);
// `kind` is get, list or barrier.
[[nodiscard]] CONFMAN_DECL partitioned_request request_read(route_kind kind, std::string_view key,
                                                            partitioned_consistency freshness,
                                                            const list_page& page = {});
[[nodiscard]] CONFMAN_DECL partitioned_request request_many(std::vector<std::string> keys);
[[nodiscard]] CONFMAN_DECL partitioned_request request_change(shard_change change);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_requests.ipp"
#endif
