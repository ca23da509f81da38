// A function that is called with each new value of a setting, as its owner holds it.
#pragma once

#include <memory>
#include <utility>

#include "confman/config.hpp"

namespace confman {

namespace detail {

class setting_value;
class followed_call;

// The user's function, of an unknown type.
class setting_follower {
 public:
  setting_follower() = default;
  setting_follower(const setting_follower&) = delete;
  setting_follower& operator=(const setting_follower&) = delete;
  virtual ~setting_follower() = default;
  // Calls it with the value that readers get now.
  virtual void call() = 0;
};

}  // namespace detail

// Keeps the calls coming: destroying it ends them. Threads: one at a time. Lifetime: declare it behind
// everything that the function uses, and hold no lock that the function takes while you destroy it.
class subscription {
 public:
  subscription() noexcept = default;
  explicit subscription(std::shared_ptr<detail::followed_call> call) noexcept : call_(std::move(call)) {}
  subscription(subscription&&) noexcept = default;
  subscription& operator=(subscription&& other) noexcept {
    if (this != &other) {
      cancel();
      call_ = std::move(other.call_);
    }
    return *this;
  }
  ~subscription() { cancel(); }

  // Ends the calls as the destructor does; does nothing without any. Waits for a call that runs on another
  // thread; within the function itself it returns at once. Not from two threads at once.
  CONFMAN_DECL void cancel() noexcept;

 private:
  std::shared_ptr<detail::followed_call> call_;
};

namespace detail {

// Calls `follower` at once, then after each change. What the first call throws is passed on.
[[nodiscard]] CONFMAN_DECL subscription follow(setting_value& value,
                                               std::unique_ptr<setting_follower> follower);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
