// The settings that follow a map.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/async/application_post.hpp"
#include "confman/error.hpp"

namespace confman {
class settings;
}  // namespace confman

namespace confman::detail {

class any_node;
class attached_settings;
class event_gate;
class setting_value;

// All that follow one map. Thread safety: any thread.
class settings_of_map {
 public:
  // `events`: where it is told that settings were forgotten.
  explicit settings_of_map(std::shared_ptr<event_gate> events) noexcept : events_(std::move(events)) {}

  [[nodiscard]] CONFMAN_DECL failure add(const std::shared_ptr<attached_settings>& fresh, const settings& to);
  // The map runs in `node`.
  CONFMAN_DECL void begin(any_node& node);
  // The member has caught up: all have its values when this returns.
  CONFMAN_DECL void follow();
  CONFMAN_DECL void end() noexcept;
  // The key that the setting of `value` has on this map. Errors: key_*; bad_option: its settings don't follow
  // this map.
  [[nodiscard]] CONFMAN_DECL result<std::string> key_of(const setting_value& value) const;
  // After a fork, in the child. Without the lock, which a thread may have held that isn't here.
  CONFMAN_DECL void detach_after_fork() noexcept;
  // Never blocks.
  [[nodiscard]] bool any() const noexcept { return any_.load(std::memory_order_acquire); }

 private:
  const std::shared_ptr<event_gate> events_;
  std::atomic<bool> any_{false};
  mutable std::mutex mutex_;  // guards everything below
  bool begun_ = false;
  std::vector<std::shared_ptr<attached_settings>> all_;
};

// The handler takes the error alone; without one the settings have the cluster's values before it is called.
struct finish_ready {
  asio::any_io_executor application;
  std::weak_ptr<settings_of_map> attached;  // the node owns the operation, and they own the node

  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    const auto all = attached.lock();
    if (code || !all || !all->any()) return Bound::post(std::move(bound), code);
    (void)post_to_application(application, [bound = std::move(bound), weak = attached]() mutable {
      if (const auto still = weak.lock()) still->follow();
      Bound::post(std::move(bound), std::error_code());
    });
  }
};

}  // namespace confman::detail
