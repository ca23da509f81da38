// Tracks the `settings` objects that are attached to a map.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/async/application_post.hpp"
#include "confman/error.hpp"

namespace confman {
class settings;
struct process_options;
}  // namespace confman

namespace confman::detail {

class any_node;
class attached_settings;
class event_gate;
class process_agent;
struct process_host;
class setting_threads;
class setting_value;

// Holds all attached_settings of one map. Thread safety: Any thread may call it.
class settings_of_map : public std::enable_shared_from_this<settings_of_map> {
 public:
  // Returns why the node can never hold a key, or no failure. It is called under the registry's lock.
  using key_check = std::function<failure(std::string_view key)>;

  // `events` receives the warning about settings that were never attached.
  explicit settings_of_map(std::shared_ptr<event_gate> events) : events_(std::move(events)) {}

  // A reader calls this in its constructor.
  void restrict_keys(key_check check) noexcept { check_key_ = std::move(check); }
  // Makes the map report its process (process_agent.hpp). Call it once, before begin(). It does nothing if
  // `options` names no program. `context` is as for add(). The first row is published before follow() first
  // returns, so that a member can wait for its catalog before it reports that it is ready.
  CONFMAN_DECL void report_process(const process_options& options, process_host host,
                                   const std::shared_ptr<any_node>& node, std::shared_ptr<void> context);
  // Publishes the last row, with `left`, on the calling thread if any row was published. The process_host is
  // not called afterwards. Call it when the map stops in an orderly way, before the connections close. end()
  // calls it too. It waits for no callback or health function.
  CONFMAN_DECL void leave(bool by_exception = false) noexcept;
  // See process_agent::await_start_test().
  CONFMAN_DECL void await_start_test(std::chrono::milliseconds limit);
  // Keeps the settings from taking any value, and the process from reporting, until resume(). Call it before
  // begin().
  void pause() noexcept { paused_ = true; }
  // Precondition: pause() has been called, and the map runs.
  CONFMAN_DECL void resume(any_node& node);
  // Makes the process check whether its row has changed.
  CONFMAN_DECL void report_again() noexcept;
  // Returns how many keys have a value that an attached setting refuses now. It needs no report_process(),
  // and never blocks.
  [[nodiscard]] std::size_t refused() const noexcept { return refused_->load(); }
  // Attaches `which` to the keys below `below`. `context` is the map's own callback thread, or null. After
  // `limit`, the settings fall back to the stored values.
  [[nodiscard]] CONFMAN_DECL failure add(const settings& which, std::string_view below,
                                         const std::shared_ptr<any_node>& node, std::shared_ptr<void> context,
                                         std::chrono::milliseconds limit);
  // Lets the settings wait for `node` to catch up. Call it once the map runs.
  CONFMAN_DECL void begin(any_node& node);
  // Loads the current values into all settings. Call it when the member has caught up.
  CONFMAN_DECL void follow();
  // Loads the stored values into the settings that still wait for the member to catch up.
  CONFMAN_DECL void fall_back();
  CONFMAN_DECL void end() noexcept;
  // Joins the threads of the settings. Call it after end(), when the node is closed.
  CONFMAN_DECL void finish();
  // Runs the `check` functions of the attached settings on transaction::encoded(). Errors: bad_value.
  [[nodiscard]] CONFMAN_DECL failure check(std::string_view items) const;
  // Returns the setting's key in this map. Errors: key_*, and bad_option if the setting is not attached.
  [[nodiscard]] CONFMAN_DECL result<std::string> key_of(const setting_value& value) const;
  // Releases the settings in a forked child. It takes no lock, which a thread of the parent may have held.
  CONFMAN_DECL void detach_after_fork() noexcept;
  // Returns whether any settings are attached. It never blocks.
  [[nodiscard]] bool any() const noexcept { return any_.load(std::memory_order_acquire); }
  // Returns whether follow() has anything to do. It never blocks.
  [[nodiscard]] bool must_follow() const noexcept {
    return any() || reports_.load(std::memory_order_acquire);
  }

 private:
  // Warns about settings that are still not attached when `node` has caught up.
  CONFMAN_DECL void check_unattached(any_node& node);
  // Callers need a copy, because the settings may wait for a callback that uses the map.
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<attached_settings>> copy_all() const;

  const std::shared_ptr<event_gate> events_;
  key_check check_key_;
  std::atomic<bool> checking_{false};  // A check for unattached settings is waiting to run.
  std::atomic<bool> warned_{false}, paused_{false};
  std::atomic<bool> any_{false};
  const std::shared_ptr<std::atomic<std::size_t>> refused_ = std::make_shared<std::atomic<std::size_t>>(0);
  std::atomic<bool> reports_{false};
  std::shared_ptr<process_agent> agent_;  // It is written once, before reports_ is set.
  mutable std::mutex mutex_;              // guards everything below
  bool begun_ = false;
  bool ended_ = false;
  std::shared_ptr<setting_threads> threads_;  // The first add() or report_process() creates it.
  std::vector<std::shared_ptr<attached_settings>> all_;
};

// Completes async_ready(). On success, it loads the attached settings before the handler runs.
struct finish_ready {
  asio::any_io_executor application;
  std::weak_ptr<settings_of_map> attached;  // weak, because the settings own the node, which owns this

  template <class Bound>
  void operator()(Bound bound, std::error_code code) const {
    const auto all = attached.lock();
    if (code || !all || !all->must_follow()) return Bound::post(std::move(bound), code);
    (void)post_to_application(application, [bound = std::move(bound), weak = attached]() mutable {
      if (const auto still = weak.lock()) still->follow();
      Bound::post(std::move(bound), std::error_code());
    });
  }
};

}  // namespace confman::detail
