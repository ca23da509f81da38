// Tracks the `settings` objects that are attached to a map.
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

// Holds all attached_settings of one map. Thread safety: Any thread may call it.
class settings_of_map {
 public:
  // `events` receives the warning about settings that were never attached.
  explicit settings_of_map(std::shared_ptr<event_gate> events) noexcept : events_(std::move(events)) {}

  [[nodiscard]] CONFMAN_DECL failure add(const std::shared_ptr<attached_settings>& fresh, const settings& to);
  // Lets the settings wait for `node` to catch up. Call it once the map runs.
  CONFMAN_DECL void begin(any_node& node);
  // Loads the current values into all settings. Call it when the member has caught up.
  CONFMAN_DECL void follow();
  CONFMAN_DECL void end() noexcept;
  // Returns the setting's key in this map. Errors: key_*, and bad_option if the setting is not attached.
  [[nodiscard]] CONFMAN_DECL result<std::string> key_of(const setting_value& value) const;
  // Releases the settings in a forked child. It takes no lock, which a thread of the parent may have held.
  CONFMAN_DECL void detach_after_fork() noexcept;
  // Returns whether any settings are attached. It never blocks.
  [[nodiscard]] bool any() const noexcept { return any_.load(std::memory_order_acquire); }

 private:
  const std::shared_ptr<event_gate> events_;
  std::atomic<bool> any_{false};
  mutable std::mutex mutex_;  // guards everything below
  bool begun_ = false;
  std::vector<std::shared_ptr<attached_settings>> all_;
};

// Completes async_ready(). On success, it loads the attached settings before the handler runs.
struct finish_ready {
  asio::any_io_executor application;
  std::weak_ptr<settings_of_map> attached;  // weak, because the settings own the node, which owns this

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
