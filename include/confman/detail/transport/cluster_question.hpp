// Asks the peers of a joining node for their cluster's id.
#pragma once

#include <atomic>

#include "confman/api/core/ids.hpp"
#include "confman/error.hpp"
#include "confman/transport/tcp_options.hpp"

namespace confman::detail {

// See tcp_transport::ask_cluster().
[[nodiscard]] CONFMAN_DECL result<cluster_id> ask_cluster(tcp_options options, incarnation_id incarnation,
                                                          const std::atomic<bool>& cancelled);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/cluster_question.ipp"
#endif
