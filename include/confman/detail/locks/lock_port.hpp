// lock_core reaches the cluster only through this interface. A member implements it with its own map, and a
// client with requests.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/map/lock_turns.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// This is the outcome of one step in the work on an announced key.
struct announcement_news {
  enum class step : std::uint8_t {
    stored,     // The key has the announced value since `revision`.
    occupied,   // The key exists, and is permanent or belongs to another lease.
    delayed,    // `why` is likely to pass.
    refused,    // `why` is likely to last. The core retries nevertheless.
    erased,     // The key no longer belongs to this process.
    withdrawn,  // The core has forgotten the key. Unless it was erased, it lasts until its lease has ended.
  };
  step what = step::stored;
  std::uint64_t revision = 0;
  failure why{};
};

// All calls and handlers run on the core's loop. A handler runs once, and never inside a call of the port.
// The core retries after no_leader, not_leader, busy, timed_out, outcome_unknown and unreachable. The error
// session_expired must mean that the lease has ended.
class lock_port {
 public:
  using open_handler = std::function<void(const failure&, std::shared_ptr<lease_state>)>;
  using commit_handler = std::function<void(const failure&, std::uint64_t revision)>;
  using turn_handler = std::function<void(lock_turns::answer)>;

  virtual ~lock_port() = default;

  // Opens a lease, which the port's owner renews with lease_state::confirmed() for as long as it holds. A
  // time to live of 0 selects the cluster's default. After an error, a lease that may exist is left to
  // expire.
  virtual void open_lease(std::chrono::milliseconds time_to_live, lease_holder holder, open_handler done) = 0;
  // Ends a lease that the core has given up, but not before lease.relied_on_until(), because work may still
  // run under it. The call may fail silently, because the lease then expires.
  virtual void close_lease(const lease_state& lease) = 0;
  // Commits a transaction that is owned by `lease`, at most once. After outcome_unknown it may be applied at
  // any later time, even after later commits. Any other error means that it is never applied.
  virtual void commit(const lease_state& lease, const transaction& changes, commit_handler done) = 0;
  // Answers as lock_turns::await() does, from a state that has reached `revision`. Dropping the result
  // cancels the wait, which `done` may do too.
  [[nodiscard]] virtual std::shared_ptr<void> await_turn(const lease_state& lease, const std::string& lock,
                                                         const std::string& place, std::uint64_t revision,
                                                         bool wait, turn_handler done) = 0;

  // Says, without asking anybody, why `lock` was not granted within `wait`. The error is lock_taken if the
  // port knows a holder other than `place`, and otherwise no_leader or timed_out.
  [[nodiscard]] virtual failure explain_timeout(std::string_view lock, std::string_view place,
                                                std::chrono::milliseconds wait) = 0;

  // Lets the port's owner follow the announcements. It must not call the core.
  virtual void on_announcement(const std::string& /*key*/, const announcement_news&) {}
};

}  // namespace confman::detail
