// Keeps one `settings` object in sync with a map. It loads the values below a prefix when the member has
// caught up, and then applies each change through a single watch.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/bind_executor.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/detail/async/application_post.hpp"
#include "confman/detail/config_map/config_map_settings.hpp"
#include "confman/detail/config_map/setting_threads.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/process/process_agent.hpp"
#include "confman/detail/settings/map_source.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"

namespace confman::detail {

// Calls `then` on the application's executor when the member has caught up, or with an error if it stops
// first. It does not keep that executor busy.
class ready_callback final : public read_operation {
 public:
  ready_callback(asio::any_io_executor application, std::function<void(std::error_code)> then)
      : application_(std::move(application)), then_(std::move(then)) {}
  void complete(std::error_code code) override {
    const std::unique_ptr<ready_callback> own(this);
    (void)post_to_application(application_, [then = std::move(then_), code] { then(code); });
  }
  void abandon() noexcept override { delete this; }

 private:
  const asio::any_io_executor application_;
  std::function<void(std::error_code)> then_;
};

// Updates of attached settings wait for callbacks in real time.
class steady_callback_clock final : public callback_clock {
 public:
  [[nodiscard]] time_point now() const override { return std::chrono::steady_clock::now(); }
  void wait(std::unique_lock<std::recursive_mutex>& lock, time_point until) override {
    (void)woken_.wait_until(lock, until);
  }
  void wake() noexcept override { woken_.notify_all(); }

 private:
  std::condition_variable_any woken_;
};

// Binds one `settings` object to a prefix. Thread safety: Any thread may call it.
class attached_settings final : public map_source, public std::enable_shared_from_this<attached_settings> {
 public:
  // `below` ends with a slash. After `limit`, the settings fall back to the stored values. `refused` counts
  // the keys whose values are refused.
  attached_settings(std::shared_ptr<any_node> node, std::shared_ptr<setting_threads> threads,
                    std::shared_ptr<void> context, settings_of_map::key_check check_key,
                    std::string_view below, std::chrono::milliseconds limit,
                    std::shared_ptr<std::atomic<std::size_t>> refused)
      : map_source(node->map(), below),
        context_(std::move(context)),
        node_(std::move(node)),
        threads_(std::move(threads)),
        check_key_(std::move(check_key)),
        limit_(limit),
        refused_(std::move(refused)),
        fallback_timer_(node_->executor()) {}

  [[nodiscard]] failure attach(const settings& to) { return binding_.attach(to, *this); }

  [[nodiscard]] bool leads_to(const setting_value& value) const noexcept { return binding_.leads_to(value); }

  // Returns why a setting would refuse these changes, or "". It runs the `check` functions.
  [[nodiscard]] std::string check(const setting_candidate& changes) {
    if (const std::lock_guard lock(mutex_); !follows_) return {};
    return binding_.check(changes, true);
  }

  // Includes these settings in the process's reports. Call it at most once, after attach().
  void report_to(const std::shared_ptr<process_agent>& agent) {
    agent_ = agent;
    binding_.begin_reports();
    agent->add({shared_from_this(), &binding_});
  }

  // Starts to wait for the member to catch up. Call it once the map runs.
  void begin() {
    {
      const std::lock_guard lock(mutex_);
      fallback_timer_.expires_after(limit_);
      fallback_timer_.async_wait([weak = weak_from_this()](std::error_code cancelled) {
        if (const auto self = cancelled ? nullptr : weak.lock()) self->fall_back();
      });
    }
    node_->when_ready(*new ready_callback(node_->executor(), [weak = weak_from_this()](std::error_code code) {
      if (const auto self = weak.lock()) code ? self->cancel_fallback() : self->follow();
    }));
  }

  // Loads the values that the process has although it has not caught up. It does nothing after follow().
  void fall_back() { threads_->call(binding_.take_newer()); }

  // Loads the current values and starts the watch. Call it when the member has caught up. Subscribers run
  // later, on the map's executor. A further call loads the changes that the watch has not delivered yet.
  void follow() {
    std::unique_lock lock(mutex_);
    if (ended_) return;
    const std::uint64_t revision = node_->map().revision();
    if (follows_ && revision == taken_) return;
    const bool after_gap = !follows_;
    lock.unlock();  // The update may wait for a callback.
    threads_->call(binding_.take_all(after_gap));
    lock.lock();
    taken_ = revision;
    if (ended_ || std::exchange(follows_, true)) return;
    fallback_timer_.cancel();  // It would keep the application's executor busy.

    const std::shared_ptr<asio::io_context> loop = threads_->values_loop();
    auto on_change =
        asio::bind_executor(loop ? asio::any_io_executor(loop->get_executor()) : node_->executor(),
                            [weak = weak_from_this()](const change_batch& batch) {
                              if (const auto self = weak.lock()) self->take(batch);
                            });
    watch_ =
        start_watch(node_, whole_key("/"), revision,
                    watch_target::of<change_batch>(*node_, std::move(on_change), loop ? loop : context_));
  }

  void end() noexcept {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
      fallback_timer_.cancel();
      watch_.cancel();
    }
    try {
      threads_->call(binding_.end());
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the next map runs these callbacks
    }
  }

  // Releases the settings in a forked child, so that they can be attached to another map.
  void detach_after_fork() noexcept { binding_.end(); }

  [[nodiscard]] failure validate(std::string_view key) const override {
    const std::string whole = whole_key(key);
    const failure invalid = validate_key(whole);
    return invalid || !check_key_ ? invalid : check_key_(whole);
  }
  void tell(const std::string& problem) const override {
    if (!node_->forked()) threads_->report(problem);
  }
  [[nodiscard]] callback_clock* clock() const noexcept override {
    return node_->forked() ? nullptr : &clock_;
  }
  [[nodiscard]] bool forked() const noexcept override { return node_->forked(); }
  void count_refusal(bool begins) const noexcept override { begins ? ++*refused_ : --*refused_; }
  void changed() const noexcept override {
    if (const auto agent = node_->forked() ? nullptr : agent_.lock()) agent->on_settings_change();
  }

 private:
  void cancel_fallback() {
    const std::lock_guard lock(mutex_);
    fallback_timer_.cancel();
  }

  void take(const change_batch& batch) {
    threads_->call(binding_.take(keys_of(batch), batch.through));
    // After a gap, reload all values. After any other error, no more changes will come.
    if (batch.error.code != errc::compacted && batch.error.code != errc::watch_lagged) return;
    {
      const std::lock_guard lock(mutex_);
      follows_ = false;
    }
    follow();
  }

  const std::shared_ptr<void> context_;  // the map's callback thread, if any; it must outlive its handlers
  const std::shared_ptr<any_node> node_;
  const std::shared_ptr<setting_threads> threads_;
  const settings_of_map::key_check check_key_;
  const std::chrono::milliseconds limit_;
  const std::shared_ptr<std::atomic<std::size_t>> refused_;
  std::weak_ptr<process_agent> agent_;  // It is set before the registry first calls changed().
  mutable steady_callback_clock clock_;
  settings_binding binding_;
  std::mutex mutex_;  // guards everything below
  asio::steady_timer fallback_timer_;
  watch_handle watch_;
  std::uint64_t taken_ = 0;  // the map's revision at the last follow()
  bool follows_ = false;
  bool ended_ = false;
};

}  // namespace confman::detail
