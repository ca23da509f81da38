// A process_agent connects a member or reader that names its program to the fleet.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/map/system_changes.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/process/process_reporter.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail {

class process_agent;

// A row travels to the node with this object. If it is destroyed without confirm(), for example because no
// thread could be started, the agent publishes its row again. Any thread may destroy it.
class row_delivery {
 public:
  explicit row_delivery(std::weak_ptr<process_agent> from) noexcept : from_(std::move(from)) {}
  row_delivery(row_delivery&&) noexcept = default;
  row_delivery& operator=(row_delivery&&) = delete;
  CONFMAN_DECL ~row_delivery();

  void confirm() noexcept { from_.reset(); }

 private:
  std::weak_ptr<process_agent> from_;
};

// A node gives these to its agent through settings_of_map::report_process(). The agent calls the functions on
// any thread, one at a time, and only between the map's start and the return of settings_of_map::leave().
// They must not block, and must not call the map's settings.
struct process_host {
  std::uint64_t member = 0;  // This is the member's id, or 0 for a reader.
  // This function takes each new state of the row. The first one comes when the node is ready.
  // `catalog` is never null. It is the JSON of row.catalog, and the same pointer until that hash changes.
  // It is empty if the hash is 0, because the catalog exceeds its limits.
  std::function<void(fleet::process_row row, std::shared_ptr<const std::string> catalog,
                     row_delivery delivery)>
      publish{};
  // This function works like reader::age(). A member returns the time since it last heard from a leader and
  // had applied what was committed, or since a majority last answered it as the leader.
  std::function<std::optional<std::chrono::milliseconds>()> age{};
  // This function returns whether the member is the leader. A reader leaves it empty.
  std::function<bool()> leads{};
  // A reader with a member in the background sets `member` and `machine` here, and reports their changes
  // through settings_of_map::report_again().
  std::function<void(process_reporter::situation&)> describe{};
};

// An agent runs a process_reporter on one thread, and the health function on another. Neither thread runs
// callbacks. Thread safety: any thread may call any function. Only leave() may be called in a forked child.
class process_agent : public std::enable_shared_from_this<process_agent> {
 public:
  // These functions must not block.
  struct outlets {
    std::function<void(const setting_calls&)> call{};
    std::function<void(std::string problem)> report{};
    // This function returns whether the node was told to stop, or has failed. The agent then leaves.
    std::function<bool()> stopped = [] { return false; };
  };

  CONFMAN_DECL process_agent(process_options options, process_host host, outlets out,
                             std::shared_ptr<const map_reader> map);

  // Includes settings in the reports. Their source must call on_settings_change().
  CONFMAN_DECL void add(std::shared_ptr<settings_binding> binding);
  // It may be called under the registry's lock.
  CONFMAN_DECL void on_settings_change() noexcept;

  // Draws the process's id and starts the threads, which wait for on_ready().
  CONFMAN_DECL void begin();
  // Publishes the first row before it returns, if all settings follow the map.
  CONFMAN_DECL void on_ready();
  // See settings_of_map::leave(). The settings then give up their candidates.
  CONFMAN_DECL void leave(fleet::ending how = fleet::ending::stop) noexcept;
  // Blocks for at most `limit`, while a rollout may name this process to test a start with its values.
  CONFMAN_DECL void await_start_test(std::chrono::milliseconds limit);
  // Calls leave(), and tells the threads to end.
  CONFMAN_DECL void end() noexcept;
  // Joins the threads, and therefore waits for a running health call. Call it after end().
  CONFMAN_DECL void finish();

 private:
  friend row_delivery;
  using clock = std::chrono::steady_clock;

  [[nodiscard]] static fleet::instant now() noexcept {
    return std::chrono::duration_cast<fleet::instant>(clock::now().time_since_epoch());
  }
  struct exit_list;
  [[nodiscard]] CONFMAN_DECL static exit_list& running_at_exit();
  CONFMAN_DECL static void on_exit() noexcept;
  CONFMAN_DECL void wake() noexcept;
  CONFMAN_DECL void on_row_dropped() noexcept;
  CONFMAN_DECL void step();
  CONFMAN_DECL void publish(const process_reporter& from, bool again);
  CONFMAN_DECL void run_reports();
  CONFMAN_DECL void run_health();

  const process_options options_;
  const outlets out_;
  const std::shared_ptr<const map_reader> map_;
  std::atomic<bool> begun_{false}, published_{false};
  fork_mark process_;  // It is written once, before begun_ is set.

  std::mutex step_mutex_;  // It guards the next three fields, and is taken before the registry's lock.
  bool told_dropped_ = false;
  std::size_t added_ = 0;  // The reporter has this many of bindings_.
  std::optional<process_reporter> reporter_;

  std::mutex host_mutex_;  // It guards the next three fields, and is held only during calls of the host.
  process_host host_;      // leave() clears it.
  fleet::process_row row_;
  std::shared_ptr<const std::string> catalog_;

  std::mutex mutex_;  // It guards the fields below, and is never held during a call.
  std::condition_variable reports_wake_, health_wake_, stepped_;
  std::vector<std::shared_ptr<settings_binding>> bindings_;
  process_reporter::identity identity_;
  health_record health_;
  fleet::instant next_step_{};
  fleet::instant publish_again_at_ = fleet::instant::max();
  bool ready_ = false, woken_ = false, settings_changed_ = false, left_ = false, ended_ = false;
  bool may_test_start_ = true;
  system_change_log::subscription candidates_;
  std::thread reports_thread_, health_thread_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/process/impl/process_agent.ipp"
#endif
