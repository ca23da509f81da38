#pragma once

#include <asio/error.hpp>
#include <atomic>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>

#include "confman/api/watch/watch_reader.hpp"
#include "confman/detail/watch/watch_source.hpp"

namespace confman::detail {

// The watch behind a map's watch_reader. A forked child never takes the mutex, which may be locked forever.
class read_watch : public watch_source, public pulled_watch {
 public:
  explicit read_watch(watch_end_function on_end) noexcept : watch_source(std::move(on_end)) {}

  [[nodiscard]] asio::any_io_executor executor() const noexcept override { return application(); }
  [[nodiscard]] std::uint64_t next_number() noexcept override { return ++last_; }

  void wait(batch_wait::pointer who) override {
    if (map() != nullptr) {
      const std::lock_guard lock(mutex_);
      if (active_ != 0) {
        who->refused = errc::busy;
      } else {
        active_ = who->number;
        cancelled_ = false;
        if (!pending_ && !ended()) {
          waiting_ = std::move(who);
          return;
        }
      }
    }
    post(std::move(who));
  }

  void cancel(std::uint64_t number) override {
    if (map() == nullptr) return;
    batch_wait::pointer who;
    {
      const std::lock_guard lock(mutex_);
      if (active_ != number) return;
      cancelled_ = true;
      who = std::move(waiting_);
    }
    if (who) post(std::move(who));
  }

  void forget(std::uint64_t number) noexcept override {
    if (map() == nullptr) return;
    const std::lock_guard lock(mutex_);
    if (active_ == number) active_ = 0;
  }

  void close() noexcept override {
    end();
    if (map() != nullptr) wake();
  }

  void serve(batch_wait::pointer who) override {
    if (map() == nullptr) {
      watch_batch none;
      none.error = failure(errc::process_forked);
      return who.release()->complete(errc::process_forked, std::move(none));
    }
    while (!who->refused) {
      if (!begin_take()) {
        who->refused = asio::error::operation_aborted;
        break;
      }
      watch_batch batch = take();
      // A watch that was closed during take() reports `stopped`. The next turn aborts the wait instead.
      if (ended()) continue;
      // The error gets its own batch. A coroutine receives it as an exception, and would lose the changes.
      const bool ends_later = batch.error && (!batch.changes.empty() || batch.anew);
      if (ends_later) {
        batch.error = {};
        batch.restart_at = 0;
      }
      if (!batch.changes.empty() || batch.anew || batch.error) {
        end_wait(batch.more || ends_later || batch.error);
        const std::error_code code = batch.error.code;
        return who.release()->complete(code, std::move(batch));
      }
      const std::lock_guard lock(mutex_);
      if (!pending_ && !cancelled_ && !ended()) {
        waiting_ = std::move(who);
        return;
      }
    }
    const std::error_code code = who->refused;
    who.release()->complete(code, {});
  }

 private:
  void notified() final {
    {
      const std::lock_guard lock(mutex_);
      pending_ = true;
    }
    wake();
  }
  void wake() {
    batch_wait::pointer who;
    {
      const std::lock_guard lock(mutex_);
      who = std::move(waiting_);
    }
    if (who) post(std::move(who));
  }
  void post(batch_wait::pointer who) {
    batch_wait& waits = *who;
    waits.post({std::move(who), std::static_pointer_cast<read_watch>(shared_from_this())});
  }

  // Returns whether the active wait still wants a batch, and clears that wait if it does not.
  [[nodiscard]] bool begin_take() {
    const std::lock_guard lock(mutex_);
    if (cancelled_ || ended()) {
      active_ = 0;
      return false;
    }
    pending_ = false;  // Any later change notifies again.
    return true;
  }
  void end_wait(bool more) {
    const std::lock_guard lock(mutex_);
    active_ = 0;
    pending_ = pending_ || more;
  }

  std::atomic<std::uint64_t> last_{0};
  std::mutex mutex_;  // guards everything below
  batch_wait::pointer waiting_;
  std::uint64_t active_ = 0;  // the number of the wait that is pending or being served
  bool cancelled_ = false;    // whether that wait was cancelled
  bool pending_ = false;      // whether take() may have something to return
};

CONFMAN_DECL watch_reader start_reader(std::shared_ptr<any_node> node, const watch_options& what,
                                       std::shared_ptr<owned_context> own, watch_end_function on_end) {
  auto watch = std::make_shared<watch_at<read_watch>>(std::move(node), std::move(on_end));
  watch->begin(what);
  return {std::move(watch), std::move(own)};
}

}  // namespace confman::detail
