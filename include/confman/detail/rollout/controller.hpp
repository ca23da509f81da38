// The controller runs on the leader, and takes each rollout from its trial to its end.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/detail/rollout/surroundings.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::rollout {

inline constexpr fleet::duration step_interval = std::chrono::milliseconds(250);
inline constexpr fleet::duration trial_timeout = std::chrono::seconds(5);
// A rollout is shown as `holding` when it has lacked evidence for hold_delay, and ends after hold_limit.
inline constexpr fleet::duration hold_delay = std::chrono::seconds(5);
inline constexpr fleet::duration hold_limit = std::chrono::minutes(10);
inline constexpr std::uint32_t max_repeats = 10;  // A stage is repeated at most this often.

struct proposal {
  std::uint64_t rollout = 0;
  transaction write{};
  phase state = phase::running;  // The transaction leads to this phase.
  std::string reason{};
};

// All durable state is in the map, so a new leader's controller can resume any rollout. Threads: it is not
// thread-safe.
class controller {
 public:
  // Returns the transactions to commit, at most one for each rollout. Call it only on the leader: when a
  // system key or the table has changed, and every step_interval while any_running(). It looks at no row
  // otherwise.
  [[nodiscard]] CONFMAN_DECL std::vector<proposal> step(const surroundings& at);

  // Reports that a proposal has failed with compare_failed. Any other one is replaced after 2 s.
  CONFMAN_DECL void failed(std::uint64_t rollout);

 private:
  class turn;

  std::uint64_t term_ = 0;
  std::map<std::uint64_t, stage_memory> memories_;
};

}  // namespace confman::detail::rollout

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/rollout/impl/controller.ipp"
#endif
