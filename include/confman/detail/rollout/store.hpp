// These functions read rollouts from the map, and build the transactions that start and end them. Any member
// may call them. A transaction fails with compare_failed if the map has changed meanwhile: then build it
// again from a newer view. docs/format/rollouts.md specifies the keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/detail/rollout/surroundings.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::rollout {

// Returns whether the controller has work. It costs one descent into the trie.
[[nodiscard]] CONFMAN_DECL bool any_running(const map_view& view);

// Returns the rollout or trial `id`, unless it is unknown or forgotten.
[[nodiscard]] CONFMAN_DECL std::optional<status> read_status(const surroundings& at, std::uint64_t id);
// Returns all that run and the outcomes of recent rollouts, the newest first. It omits trials that have
// ended.
[[nodiscard]] CONFMAN_DECL std::vector<status> read_all(const surroundings& at);
// Returns every key that a running rollout would change. To end it, a role must be allowed to write them all.
[[nodiscard]] CONFMAN_DECL std::vector<std::string> keys_of(const map_view& view, std::uint64_t id);

struct start {
  std::uint64_t id = 0;
  std::optional<transaction> write{};  // It is empty if an earlier request with this token has started `id`.
};

// Prepares a rollout or a trial of `items`, which is transaction::encoded() with one branch. The caller has
// validated the values. The expectations must hold until the promotion, which bears the note. A `token` of 0
// matches no earlier request. A trial may concern keys that are in a rollout. It is `accepted` at once, with
// a reason, if no running process declares its keys. A rollout that changes nothing is `promoted` at once.
// Errors: bad_command (`items` is malformed), compare_failed (an expectation does not hold), key_owned, busy
// (too many trials run), bad_option (the plan is invalid, a limit is exceeded, a key is in another rollout,
// no process declares a key, or no canary is safe).
[[nodiscard]] CONFMAN_DECL result<start> start_rollout(const surroundings& at, std::string_view items,
                                                       const plan& asked, std::uint64_t token);

// Each returns nothing if `id` is not running. `actor` may be empty.
[[nodiscard]] CONFMAN_DECL std::optional<transaction> abort_rollout(const surroundings& at, std::uint64_t id,
                                                                    std::string_view actor);
// If a key has changed since the start, the transaction aborts the rollout instead. So it does for a trial.
[[nodiscard]] CONFMAN_DECL std::optional<transaction> promote_rollout(const surroundings& at,
                                                                      std::uint64_t id,
                                                                      std::string_view actor);

// Returns the transaction that ends one of the rollouts that can no longer be promoted, if there is any.
[[nodiscard]] CONFMAN_DECL std::optional<transaction> abort_superseded(const surroundings& at);
// Erases the outcomes that may quote a value of the key `what`, or of a key below it if it ends in '/'.
CONFMAN_DECL void erase_outcomes(transaction& t, const map_view& view, std::string_view what);

struct running_rollout;
// Returns whether the cluster has been restored from a backup since the start of the rollout.
[[nodiscard]] CONFMAN_DECL bool predates_restore(const surroundings& at, const running_rollout& one);
// Returns why a rollout must not be promoted whatever its processes say, if there is such a reason.
[[nodiscard]] CONFMAN_DECL std::optional<std::string> reason_to_abort(const surroundings& at,
                                                                      const running_rollout& one);

// Returns the changes of an unforced rollout as transaction::encoded() if a running program has not checked
// them, and otherwise "". Returns nothing while the rollout's own trial runs.
[[nodiscard]] CONFMAN_DECL std::optional<std::string> untried_items(const surroundings& at, std::uint64_t id);

// Returns the transaction that ends the pause at `stage_index`, unless the rollout is elsewhere or has it.
[[nodiscard]] CONFMAN_DECL std::optional<transaction> continue_rollout(const map_view& view, std::uint64_t id,
                                                                       std::uint32_t stage_index);

// Returns the transaction that promotes a rollout, or that rolls it back if a present catalog refuses a
// value. `state` and `reason` then have the outcome.
[[nodiscard]] CONFMAN_DECL transaction checked_promotion(const surroundings& at, const running_rollout& one,
                                                         phase& state, std::string& reason);

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/start.ipp"
#include "confman/detail/rollout/impl/store.ipp"
#endif
