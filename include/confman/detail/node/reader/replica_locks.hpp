// replica_locks adapts a client's locks to a reader. It has no threads, clocks or I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "confman/detail/client/core.hpp"
#include "confman/detail/locks/lock_backend.hpp"
#include "confman/detail/locks/lock_errors.hpp"

namespace confman::detail {

// A lock is granted only when the reader's replica has all that the previous holders wrote. The client's
// backend also serves the direct users of that client. A shared_ptr must own this object.
class replica_locks final : public lock_backend, public std::enable_shared_from_this<replica_locks> {
 public:
  // Calls its handler later, on the loop, when the replica has reached the position. Without a position, it
  // waits for every write that has completed. The error is timed_out if the replica lags for too long.
  using catch_up_function = std::function<void(std::optional<version>, std::function<void(std::error_code)>)>;

  replica_locks(std::shared_ptr<client_core> core, std::shared_ptr<lock_backend> of_client,
                catch_up_function catch_up, std::function<void(const failure&)> report)
      : core_(std::move(core)),
        client_(std::move(of_client)),
        catch_up_(std::move(catch_up)),
        report_(std::move(report)) {}

  void lock(std::uint64_t number, wanted_lock asked) override {
    requests_.emplace(number, request{std::move(asked), core_->loop().now()});
    ask(number);
  }
  void cancel(std::uint64_t number, const failure& why) override {
    const auto found = requests_.find(number);
    if (found == requests_.end() || !found->second.asked.done) return;
    const auto node = requests_.extract(found);
    node.mapped().grant.lease ? client_->release(number | own) : client_->cancel(number | own, why);
    node.mapped().asked.done(why, {});
  }
  void release(std::uint64_t number) override {
    if (const auto node = requests_.extract(number)) client_->release(number | own);
  }
  void announce(const std::string& key, std::string value, std::chrono::milliseconds time_to_live) override {
    announced_.insert(key);
    client_->announce(key, std::move(value), time_to_live);
  }
  void withdraw(const std::string& key) override {
    announced_.erase(key);
    client_->withdraw(key);
  }
  // As on a member, a lock that is in use stays valid until its lease expires.
  void stop() override {
    for (const std::string& key : std::exchange(announced_, {})) client_->withdraw(key);
    bool in_use = false;
    for (auto next = requests_.begin(); next != requests_.end();) {
      const auto& [number, r] = *next++;
      if (r.asked.done) {
        cancel(number, failure(errc::stopped));
      } else if (r.grant.lease->give_up_unless_working()) {
        release(number);
      } else {
        r.grant.lease->end_renewals();
        in_use = true;
      }
    }
    if (in_use) report_(stopped_with_lock_in_use());
  }

 private:
  // This bit separates the reader's numbers from those of the client's direct users.
  static constexpr std::uint64_t own = std::uint64_t{1} << 63;

  struct request {
    wanted_lock asked{};  // Its `done` is empty once the caller has the lock.
    client_time began{};
    lock_grant grant{};   // The client holds the lock if this has a lease.
    bool warned = false;  // The lease came to be at risk before the caller had the lock.
  };

  // Returns a handler that calls `step` if the request still exists.
  template <class... Arguments>
  [[nodiscard]] std::function<void(Arguments...)> with(std::uint64_t number,
                                                       void (replica_locks::*step)(std::uint64_t, request&,
                                                                                   Arguments...)) {
    return [weak = weak_from_this(), number, step](Arguments... arguments) {
      const std::shared_ptr<replica_locks> self = weak.lock();
      if (!self) return;
      if (const auto found = self->requests_.find(number); found != self->requests_.end())
        ((*self).*step)(number, found->second, std::forward<Arguments>(arguments)...);
    };
  }

  [[nodiscard]] std::optional<std::chrono::milliseconds> wait_left(const request& r) const {
    if (!r.asked.how.wait) return std::nullopt;
    const auto spent = std::chrono::floor<std::chrono::milliseconds>(core_->loop().now() - r.began);
    return *r.asked.how.wait - std::min(spent, *r.asked.how.wait);
  }

  void ask(std::uint64_t number) {
    const request& r = requests_.at(number);
    wanted_lock next = r.asked;
    next.how.wait = wait_left(r);
    next.done = with(number, &replica_locks::answered);
    if (next.how.at_risk) next.how.at_risk = with(number, &replica_locks::warn);
    client_->lock(number | own, std::move(next));
  }

  void answered(std::uint64_t number, request& r, const failure& why, lock_grant granted) {
    if (why) return requests_.extract(number).mapped().asked.done(why, {});
    r.grant = std::move(granted);
    // A member that holds a lock for a client does not tell the position of the grant.
    catch_up_(r.grant.lease->id() != 0 ? std::optional(core_->seen()) : std::nullopt,
              with(number, &replica_locks::caught_up));
  }

  void caught_up(std::uint64_t number, request& r, std::error_code code) {
    if (!code && r.grant.lease->holds(core_->loop().boot_now())) {
      const std::function<void()> warning = r.warned ? with(number, &replica_locks::warn) : nullptr;
      std::exchange(r.asked.done, nullptr)({}, r.grant);
      if (warning) warning();
      return;
    }
    if (code && code != errc::timed_out)
      return cancel(number, of_call("lock", r.asked.key, {code, code.message()}));
    const failure late = of_call("lock", r.asked.key,
                                 {errc::timed_out,
                                  "the lock was free, but this reader didn't receive the previous holder's "
                                  "writes in time: see the reader's status()"});
    if (wait_left(r) == std::chrono::milliseconds(0)) return cancel(number, late);
    // A reader that lags must not keep the other waiters from the lock.
    r.grant = {};
    r.warned = false;
    client_->release(number | own);
    ask(number);
    if (code) report_(late);
  }

  void warn(std::uint64_t, request& r) {
    r.warned = true;
    if (r.asked.done) return;
    const std::function<void()> at_risk = r.asked.how.at_risk;  // It may release the lock.
    at_risk();
  }

  const std::shared_ptr<client_core> core_;
  const std::shared_ptr<lock_backend> client_;
  const catch_up_function catch_up_;
  const std::function<void(const failure&)> report_;
  std::map<std::uint64_t, request> requests_;
  std::set<std::string> announced_;
};

}  // namespace confman::detail
