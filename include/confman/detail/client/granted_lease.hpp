// A client shares this state with the handle of a lock that a member holds for it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail {

class client_engine;

// The state of a granted lock. Only the last four fields change.
struct client_lease {
  std::shared_ptr<client_engine> engine;  // The receiver of the grant sets it.
  std::uint64_t number = 0;               // The id of the lock's call.
  std::string lock;
  protocol::lock_answer granted;
  // The duration is 0, because each renewal reports its own.
  lease_state state{std::chrono::milliseconds(0)};
  margin_promise promise;
  std::atomic<bool> released{false};     // The owner has released the lock.
  std::atomic<bool> margin_told{false};  // on_log was warned of a margin that can never hold.
};

}  // namespace confman::detail
