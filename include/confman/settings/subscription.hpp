// This header defines the handle that setting::follow() returns.
#pragma once

#include <memory>
#include <utility>

#include "confman/config.hpp"

namespace confman {

class settings;
class subscription;

namespace detail {

class setting_value;
class followed_call;

// This interface erases the type of the user's callback.
class setting_follower {
 public:
  setting_follower() = default;
  setting_follower(const setting_follower&) = delete;
  setting_follower& operator=(const setting_follower&) = delete;
  virtual ~setting_follower() = default;
  // Calls the callback with the setting's current value.
  virtual void call() = 0;
  // A deferred follower is called only by run_deferred(). Until then, its setting's new value is not in use.
  [[nodiscard]] virtual bool is_deferred() const noexcept { return false; }
};

// Calls the deferred followers whose settings have changed. No setting changes meanwhile. Without such
// followers it costs two atomic loads.
CONFMAN_DECL void run_deferred(settings& in);
// Logs the settings that the program read before a map was first attached, if that map has changed them.
CONFMAN_DECL void report_early_reads(settings& in);
// Declares that the program reads this setting directly, so its values are in use before run_deferred().
CONFMAN_DECL void count_as_used(const subscription& deferred);

}  // namespace detail

// A subscription keeps a setting's callback registered while it lives. Thread safety: one thread may use it
// at a time. Lifetime: declare it after everything that the callback uses, and do not destroy it while you
// hold a lock that the callback takes.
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

  // Unregisters the callback, if there is one. It waits for a call that is running on another thread, but
  // returns at once inside the callback itself. Do not call it from two threads at once.
  CONFMAN_DECL void cancel() noexcept;

 private:
  friend void detail::count_as_used(const subscription& deferred);

  std::shared_ptr<detail::followed_call> call_;
};

namespace detail {

// Calls `follower` now and after each change. An exception from the first call propagates.
[[nodiscard]] CONFMAN_DECL subscription follow(setting_value& value,
                                               std::unique_ptr<setting_follower> follower);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/settings.ipp"
#endif
