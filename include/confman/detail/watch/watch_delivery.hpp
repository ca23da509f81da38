// This file delivers a watch's batches to its callback, for maps, clients and partitioned maps.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/bound_handler.hpp"

namespace confman::detail {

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
