// This file delivers a watch's batches to its callback, for maps, clients and partitioned maps.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/bound_handler.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/futex.hpp"

namespace confman::detail {

// Lets other threads wait for the end of a call. At most one call may run at a time.
class running_call {
 public:
  // Marks the calling thread as being in the call.
  class scope {
   public:
    explicit scope(running_call& call) noexcept : call_(call) {
      call_.process_.store(fork_mark(), std::memory_order_relaxed);
      call_.thread_ = std::this_thread::get_id();
    }
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;
    ~scope() {
      call_.thread_ = std::thread::id();
      if (call_.awaited_) sleepers().wake(bit);
    }

   private:
    running_call& call_;
  };

  // Returns at once within the call, and in a forked child if the calling thread has stayed in the parent.
  void wait() noexcept {
    for (;;) {
      const std::thread::id caller = thread_;
      if (caller == std::thread::id() || caller == std::this_thread::get_id()) return;
      if (process_.load().forked_since()) return;
      awaited_ = true;
      const std::uint32_t seen = sleepers().look(bit);
      if (thread_.load() == caller)
        (void)sleepers().sleep(bit, seen, std::chrono::steady_clock::now() + std::chrono::hours(1));
    }
  }

 private:
  // All calls share one futex, because waits are rare and a needless wake-up is harmless.
  static constexpr std::uint32_t bit = 1;
  [[nodiscard]] static futex& sleepers() noexcept { return futex::numbered(futex::count - 1); }

  std::atomic<std::thread::id> thread_{std::thread::id()};
  std::atomic<fork_mark> process_{fork_mark()};
  std::atomic<bool> awaited_{false};
};

// This class calls the callback on its executor, one call at a time and one batch per handler. The watch owns
// it through a shared_ptr. A posted handler holds it weakly, but that handler's `take` may own the watch.
// It takes no lock, so a forked child can use it. Any thread may call it, except where a function says more.
template <class Batch>
class watch_delivery : public std::enable_shared_from_this<watch_delivery<Batch>> {
 public:
  explicit watch_delivery(asio::any_io_executor executor) noexcept : executor_(std::move(executor)) {}
  virtual ~watch_delivery() = default;

  // Schedules one turn, which passes the std::optional<Batch> that take() returns to the callback. All calls
  // must pass equivalent functions. If the executor refuses a turn, the callback is never called again.
  template <class Take>
  void notify(Take take) noexcept {
    if (turns_.fetch_add(1) == 0) post(std::move(take));
  }
  // No call begins after this function returns, but one may still be running on another thread.
  void end() noexcept { ended_ = true; }
  // Blocks until no call is running on another thread. Call end() first.
  void wait() noexcept { running_.wait(); }

  // Keeps the executor busy until release_executor(). Call this before the first notify().
  void hold_executor() {
    work_ = busy(executor_);
    executor_ = idle(executor_);
  }
  void release_executor() noexcept {
    if (!released_.exchange(true)) work_ = {};
  }

 private:
  virtual void call(const Batch& batch) = 0;

  template <class Take>
  void post(Take take) noexcept {
    const bool posted =
        post_to_application(executor_, [weak = this->weak_from_this(), own = std::move(take)] {
          const std::shared_ptr<watch_delivery> self = weak.lock();
          if (!self || self->ended_) return;
          try {
            self->deliver(own());
          } catch (...) {
            self->end_turn(own);
            throw;
          }
          self->end_turn(own);
        });
    if (!posted) release_executor();
  }
  void deliver(const std::optional<Batch>& batch) {
    // The mark precedes the check, so either wait() sees the mark or this thread sees the end.
    const running_call::scope running(running_);
    if (!batch || ended_) return;
    if (batch->error) end();  // A batch with an error is the last one.
    call(*batch);
  }
  template <class Take>
  void end_turn(const Take& take) noexcept {
    if (!ended_ && turns_.fetch_sub(1) != 1) post(take);
  }

  asio::any_io_executor executor_;
  asio::any_io_executor work_;
  std::atomic<std::size_t> turns_{0};  // The count includes the turn that is posted or running.
  std::atomic<bool> ended_{false};
  std::atomic<bool> released_{false};
  running_call running_;
};

// The callback receives each batch as a `Seen`, which is `Batch` or a base class of it.
template <class Batch, class Seen, class OnChange>
class callback_delivery final : public watch_delivery<Batch> {
 public:
  callback_delivery(OnChange&& on_change, const asio::any_io_executor& fallback)
      : watch_delivery<Batch>(asio::get_associated_executor(on_change, fallback)),
        on_change_(std::move(on_change)) {}

 private:
  void call(const Batch& batch) override { on_change_(static_cast<const Seen&>(batch)); }

  OnChange on_change_;
};

// The callback runs on its associated executor, or on `fallback` if it has none.
template <class Batch, class Seen = Batch, class OnChange>
[[nodiscard]] std::unique_ptr<watch_delivery<Batch>> make_delivery(OnChange on_change,
                                                                   const asio::any_io_executor& fallback) {
  return std::unique_ptr<watch_delivery<Batch>>(
      new callback_delivery<Batch, Seen, OnChange>(std::move(on_change), fallback));
}

}  // namespace confman::detail
