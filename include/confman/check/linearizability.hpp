// This header checks linearizability by searching for an order of the operations that explains their results.
#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/check/operation.hpp"
#include "confman/config.hpp"

namespace confman::check {

enum class register_model : std::uint8_t {
  // A key has a value or is missing. This model does not trust revisions and only tells zero from non-zero,
  // so a cas that expects a revision counts as a write to an existing key.
  value,
  // A key has a revision and a value. Revisions and the log positions of results never decrease.
  revision
};

// check_linearizability() stops with verdict::undecided when it reaches one of these limits.
struct search_limits {
  std::uint64_t max_steps = 50'000'000;          // The steps for all keys count towards this limit.
  std::size_t max_bytes = std::size_t{1} << 30;  // It limits the memo of one group of connected keys.
};

// Checks the puts, erases, cas operations, transactions and linearizable gets of a history. Use
// check_witness() for lists, watches and other reads. A write of unknown outcome may take effect at any time
// after its call, or never. A violation names the relevant operations in the shortest prefix of the history
// that has no valid order. The verdict is undecided if a limit is reached and no violation is found.
//
// The algorithm is that of Wing and Gong (1993), with the memoization of Lowe (2017). Each key is searched
// separately (Herlihy and Wing's locality), except that keys connected by transactions are searched together.
// The search first tries the order of the reported log positions, so a correct history takes linear time.
// With a wrong result or many unknown outcomes it may reach a limit if many keys are connected.
// docs/format/history.md has measurements.
[[nodiscard]] CONFMAN_DECL report check_linearizability(const history& all, register_model model,
                                                        const search_limits& limits = {});

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/linearizability.ipp"
#include "confman/check/detail/impl/map_model.ipp"
#include "confman/check/detail/impl/order_search.ipp"
#endif
