// These functions find options that work now, but will not do what the operator expects. Each returns a
// warning for on_log, or nothing.
#pragma once

#include <optional>

#include "confman/api/core/configuration.hpp"
#include "confman/config.hpp"
#include "confman/detail/node/node_options.hpp"
#include "confman/event.hpp"

namespace confman::detail {

// The directory must exist, and the call may block. A member on loopback is probably a test, and passes.
[[nodiscard]] CONFMAN_DECL std::optional<event> warn_of_volatile_directory(const node_options& options);

// The data directory has no identity file, from which settle_cluster() could read the cluster id.
[[nodiscard]] CONFMAN_DECL std::optional<event> warn_of_unnamed_custom_storage(const node_options& options);

// `members` is the cluster's current configuration.
[[nodiscard]] CONFMAN_DECL std::optional<event> warn_of_unlisted_voters(const node_options& options,
                                                                        const configuration& members);
[[nodiscard]] CONFMAN_DECL std::optional<event> warn_of_ignored_priority(const node_options& options,
                                                                         const configuration& members);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/setup_warnings.ipp"
#endif
