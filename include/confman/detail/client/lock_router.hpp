// A lock_router decides everything about a client's locks and announcements. It has no threads, clocks or
// I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/client/core.hpp"
#include "confman/detail/client/lease_port.hpp"
#include "confman/detail/locks/lock_backend.hpp"
#include "confman/detail/locks/lock_core.hpp"

namespace confman::detail {

// A plain lock uses a lease of the client if the cluster offers that, and is otherwise held by a member. Both
// kinds wait in one queue. Elections and announcements always need a lease.
//
// Each lock has its own lease, so revoking it or letting it expire affects no other lock. In a grant of a
// lock that a member holds, the lease has the id 0. Call stop() just before client_core::close().
class lock_router final : public lock_backend, public std::enable_shared_from_this<lock_router> {
 public:
  // `report` gets the problems that no caller waits for. A core has at most one router.
  [[nodiscard]] CONFMAN_DECL static std::shared_ptr<lock_router> make(
      const std::shared_ptr<client_core>& core, std::function<void(const failure&)> report);

  CONFMAN_DECL void lock(std::uint64_t number, wanted_lock asked) override;
  CONFMAN_DECL void cancel(std::uint64_t number, const failure& why) override;
  CONFMAN_DECL void release(std::uint64_t number) override;
  void announce(const std::string& key, std::string value, std::chrono::milliseconds time_to_live) override {
    leased_->announce(key, std::move(value), time_to_live);
  }
  void withdraw(const std::string& key) override { leased_->withdraw(key); }
  CONFMAN_DECL void stop() override;

 private:
  struct request {
    wanted_lock asked{};  // Its `done` is empty once the lock is granted.
    client_time began{};
    std::uint64_t call = 0;  // This lock_call has the request. With 0, the lock_core has it.
  };

  lock_router() = default;

  // Returns the request with the rest of its time to wait, and with a handler that calls answered().
  [[nodiscard]] CONFMAN_DECL wanted_lock attempt(std::uint64_t number);
  CONFMAN_DECL void ask_member(std::uint64_t number, bool tries_lease);
  CONFMAN_DECL void ask_with_lease(std::uint64_t number);
  CONFMAN_DECL void answered(std::uint64_t number, failure why, lock_grant granted);

  std::shared_ptr<client_core> core_;
  std::shared_ptr<lease_port> port_;
  std::shared_ptr<lock_core> leased_;
  std::map<std::uint64_t, request> requests_;
  bool stopped_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/lock_router.ipp"
#endif
