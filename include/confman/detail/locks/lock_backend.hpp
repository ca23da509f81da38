// A lock_manager passes its callers' requests to a lock_backend, which runs on an event loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "confman/api/node/lock_options.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// The lock_use decides which lease a lock shares, and who relies on that lease.
enum class lock_use : std::uint8_t {
  plain,     // The lock shares its lease with the application's other locks.
  election,  // The lock has its own lease, under which work runs: see lease_state::begin_work().
  client,    // The lock has its own lease, on which a client relies.
};

// The lock is held for as long as the lease holds, or until it is released.
struct lock_grant {
  std::shared_ptr<lease_state> lease{};
  std::string place{};
  std::uint64_t revision = 0;  // This revision created the place.
};

struct wanted_lock {
  std::string key{};
  lock_options how{};  // at_risk runs on the loop.
  lock_use use = lock_use::plain;
  std::uint64_t thread = 0;  // It identifies the thread that blocks for the answer, or is 0.
  std::function<void(const failure&, lock_grant)> done{};
};

// Only the loop's thread may use a backend. Callbacks may call any function.
class lock_backend {
 public:
  virtual ~lock_backend() = default;

  // Requests a lock under a number that is not in use. `asked.done` runs once, and inside this call only if
  // the request is refused at once.
  virtual void lock(std::uint64_t number, wanted_lock asked) = 0;
  // Answers a request that is still waiting with `why`. It does not affect a granted lock.
  virtual void cancel(std::uint64_t number, const failure& why) = 0;
  // Releases a granted lock. Each one needs this call, even after it was lost.
  virtual void release(std::uint64_t number) = 0;

  virtual void announce(const std::string& key, std::string value,
                        std::chrono::milliseconds time_to_live) = 0;
  virtual void withdraw(const std::string& key) = 0;

  // Answers all waiters with `stopped`, and closes each lease under which no work runs.
  virtual void stop() = 0;
};

}  // namespace confman::detail
