// A member runs its lock_core on the lock thread, and gives it a port to the member's own map.
#pragma once

#include <fmt/format.h>

#include <asio/bind_executor.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/locks/lock_core.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/locks/lock_port.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/lock_turns.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/lock.hpp"

namespace confman::detail {

// The Raft thread renews the leases. The map must outlive the port.
class member_port final : public lock_port {
 public:
  member_port(any_config_map& map, std::shared_ptr<any_node> node,
              const std::shared_ptr<asio::io_context>& context)
      : map_(map),
        node_(std::move(node)),
        executor_(context->get_executor()),
        turns_(node_->map(), [context](std::function<void()> work) {
          (void)post_to_application(context->get_executor(), std::move(work));
        }) {}

  void open_lease(std::chrono::milliseconds time_to_live, lease_holder holder, open_handler done) override {
    auto answered = [done = std::move(done)](std::error_code code, const live_session& opened) {
      if (code) return done(explain_opening(code), nullptr);
      done({}, std::shared_ptr<lease_state>(opened.hold_, &opened.hold_->lease()));
    };
    const initiate_live open(node_);
    open(asio::bind_executor(executor_, std::move(answered)), time_to_live, {}, holder);
  }
  // The Raft thread ends the leases that it finds given up.
  void close_lease(const lease_state&) override { node_->send_always(*new wake_request()); }
  void commit(const lease_state&, const transaction& changes, commit_handler done) override {
    map_.async_commit(
        changes, asio::bind_executor(
                     executor_, [done = std::move(done)](std::error_code code, const commit_result& outcome) {
                       done(code ? failure(code, outcome.what) : failure(), outcome.revision);
                     }));
  }
  // A member answers a commit only after it has applied it, so the map has reached `revision`.
  [[nodiscard]] std::shared_ptr<void> await_turn(const lease_state&, const std::string& lock,
                                                 const std::string& place, std::uint64_t revision, bool wait,
                                                 turn_handler done) override {
    return turns_.await(lock, place, revision, wait, std::move(done));
  }

  [[nodiscard]] failure explain_timeout(std::string_view lock, std::string_view place,
                                        std::chrono::milliseconds wait) override {
    const std::optional<map_entry> holder = holders_.of(map_.snapshot(), lock);
    if (holder && holder->key() != place)
      return lock_was_taken(wait, holder->value(), fmt::format(" at node {}", holder->author().value()));
    if (!map_.status().leader)
      return {errc::no_leader, "no leader is known: a majority of the voters must run and reach each other"};
    return {errc::timed_out, "nobody holds the lock, but the cluster didn't answer" + wait_text(wait) +
                                 worded(": wait longer ([[lock_options.wait]]). If this is the cluster's "
                                        "first lock, all members must be running")};
  }

 private:
  [[nodiscard]] static failure explain_opening(std::error_code code) {
    if (code != errc::format_unsupported) return {code, code.message()};
    return {code,
            "all members must be running confman 0.2 or later when a cluster creates its first lock or "
            "ephemeral key: start the members that are down, and upgrade those on confman 0.1"};
  }

  any_config_map& map_;
  const std::shared_ptr<any_node> node_;
  const asio::io_context::executor_type executor_;
  lock_turns turns_;
  lock_holders holders_;
};

class member_locks final : public lock_manager, public part_of_map {
 public:
  // The map must outlive end().
  member_locks(any_config_map& map, std::function<void(const failure&)> to_application)
      : lock_manager(map.options_.election_timeout),
        map_(map),
        node_(map.node_),
        application_(map.get_executor()),
        report_(std::move(to_application)) {}

  void start() override {
    if (forked()) return;
    const std::lock_guard guard(start_mutex_);
    if (started_ || ended()) return;
    (void)map_.node_that_calls();
    started_ = context_.start();
  }
  void start_with_application() override {
    if (started_ || ended() || forked()) return;
    if (map_.owned_ || map_.status().running ||
        !post_to_application(application_, [weak = weak_from_this()] { start_or_report(weak); }))
      start();
  }

  [[nodiscard]] bool forked() const noexcept override {
    const std::shared_ptr<any_node> node = node_.lock();
    return context_.forked() || (node && node->forked());
  }
  void end() override {
    if (std::unique_lock guard(start_mutex_); !started_) {
      end_here();
      guard.unlock();
      context_.keep_alive()->poll();  // This completes the waiters with errc::stopped.
      return;
    }
    if (context_.running_in_this_thread()) return leave_map();
    std::promise<void> left;
    asio::post(context_.get_executor(), [&] {
      leave_map();
      left.set_value();
    });
    left.get_future().wait();
  }
  void finish() override { context_.finish(); }

  [[nodiscard]] asio::any_io_executor application() const override {
    const std::shared_ptr<any_node> node = node_.lock();
    // NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): an executor points into itself
    return node ? node->executor() : application_;  // The child of a fork may have another.
  }
  void report(const failure& event) override {
    (void)post_to_application(application_, [tell = report_, event] { tell(event); });
  }

 private:
  [[nodiscard]] event_loop& loop() noexcept override { return loop_; }
  [[nodiscard]] std::shared_ptr<lock_backend> make_backend(
      std::function<void(const failure&)> on_problem) override {
    return std::make_shared<lock_core>(loop_, port_.emplace(map_, map_.node_, context_.keep_alive()),
                                       std::move(on_problem));
  }
  void leave_map() {
    end_here();
    port_.reset();
  }

  any_config_map& map_;
  const std::weak_ptr<any_node> node_;
  const asio::any_io_executor application_;
  const std::function<void(const failure&)> report_;
  owned_context context_{"confman locks"};
  asio_loop loop_{context_.get_executor()};
  std::optional<member_port> port_;  // It belongs to the lock thread.
  std::mutex start_mutex_;           // It serializes start() and end().
  std::atomic<bool> started_{false};
};

}  // namespace confman::detail

namespace confman {

CONFMAN_DECL std::shared_ptr<detail::lock_manager> any_config_map::locks() {
  if (lock_lender_) return lock_lender_();
  std::call_once(locks_made_, [this] {
    const auto made = std::make_shared<detail::member_locks>(
        *this, [events = events_](const failure& event) { events->report(event); });
    made->start_when_ready(*node_, true);
    locks_ = made;
  });
  auto manager = std::static_pointer_cast<detail::member_locks>(locks_);
  if (!manager) {  // The destructor has begun. An ended manager answers every request with errc::stopped.
    manager = std::make_shared<detail::member_locks>(*this, [](const failure&) {});
    manager->end();
  }
  manager->start_if_overdue();
  return manager;
}

CONFMAN_DECL elected::elected(any_config_map& map, std::string_view key,
                              std::chrono::milliseconds time_to_live, work_function work, std::string who)
    : elected(map.locks(), key, time_to_live, std::move(work), std::move(who), map.lock_lender_) {}

}  // namespace confman
