#pragma once

#include <asio/error.hpp>
#include <cstdint>
#include <optional>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/detail/client/watch_consumers.hpp"

namespace confman::detail {

// This stream passes its batches to a callback. The client may keep the stream longer than the executor's
// context lives, so the stream frees the callback and its executor when the owner ends the watch.
template <class Batch>
class callback_watch_stream final : public watch_stream {
 public:
  callback_watch_stream(std::shared_ptr<client_dispatcher> to,
                        std::shared_ptr<watch_delivery<Batch>> delivery)
      : watch_stream(std::move(to)), delivery_(std::move(delivery)) {
    delivery_->hold_executor();
  }

  void end_and_wait() noexcept override {
    const auto running = delivery_;  // Only the owner changes this field.
    end();
    running->wait();
  }

 private:
  void notified(guard& held) override {
    if (ended_) {
      const auto delivery = std::move(delivery_);
      delivery->end();
      delivery->release_executor();
      if (held) held.unlock();  // The callback's destructor may call the client.
      return;
    }
    const bool is_last = static_cast<bool>(batches_.back().error);
    delivery_->notify([self = shared_from_this(), this] {
      const guard again = hold();
      if constexpr (std::is_same_v<Batch, partitioned_batch>)
        return std::optional(pop_partitioned());
      else
        return std::optional(pop());
    });
    // The posted turns keep the executor busy until the last batch is delivered.
    if (is_last) delivery_->release_executor();
  }

  std::shared_ptr<watch_delivery<Batch>> delivery_;
};

// This stream keeps its batches until a watch_reader asks for them.
class pulled_watch_stream final : public watch_stream, public pulled_watch {
 public:
  pulled_watch_stream(std::shared_ptr<client_dispatcher> to, asio::any_io_executor executor)
      : watch_stream(std::move(to)), executor_(std::move(executor)) {}

  [[nodiscard]] asio::any_io_executor executor() const noexcept override { return executor_; }
  [[nodiscard]] std::uint64_t next_number() noexcept override { return dispatcher_->next_number(); }

  void wait(batch_wait::pointer who) override {
    guard held = hold();
    if (!held || active_ != 0) {
      who->refused = held ? errc::busy : errc::process_forked;
      return post(held, std::move(who));
    }
    active_ = who->number;
    cancelled_ = false;
    waiting_ = std::move(who);
    notified(held);
  }
  void cancel(std::uint64_t number) override {
    guard held = hold();
    if (!held || active_ != number) return;
    cancelled_ = true;
    notified(held);
  }
  void forget(std::uint64_t number) noexcept override {
    if (const guard held = hold(); active_ == number) active_ = 0;
  }
  void close() noexcept override {
    end();
    executor_ = {};
  }

  void serve(batch_wait::pointer who) override {
    std::error_code code = who->refused;
    watch_batch batch;
    if (!code) {
      const guard held = hold();
      active_ = 0;
      if (cancelled_ || ended_) {
        code = asio::error::operation_aborted;
      } else {
        // The batch with the error stays queued, so that every later call receives it.
        batch = batches_.front().error ? batches_.front() : pop();
        code = batch.error.code;
      }
    }
    who.release()->complete(code, std::move(batch));
  }

 private:
  void notified(guard& held) override {
    if (held && waiting_ && (cancelled_ || ended_ || !batches_.empty())) post(held, std::move(waiting_));
  }
  void post(guard& held, batch_wait::pointer who) {
    if (held) held.unlock();
    batch_wait& waits = *who;
    waits.post({std::move(who), std::static_pointer_cast<pulled_watch_stream>(shared_from_this())});
  }

  asio::any_io_executor executor_;  // Only the owner accesses this.
  batch_wait::pointer waiting_;
  std::uint64_t active_ = 0;  // This identifies the next() that is waiting or being served.
  bool cancelled_ = false;    // The active next() was cancelled.
};

CONFMAN_DECL std::shared_ptr<watch_stream> start_callback_stream(
    std::shared_ptr<client_dispatcher> to, watch_options what,
    std::unique_ptr<watch_delivery<watch_batch>> delivery, bool derives_erases, bool of_config) {
  auto stream = std::make_shared<callback_watch_stream<watch_batch>>(std::move(to), std::move(delivery));
  stream->begin(std::move(what), derives_erases, of_config);
  return stream;
}

CONFMAN_DECL std::shared_ptr<watch_stream> start_partitioned_stream(
    std::shared_ptr<client_dispatcher> to, partitioned_watch_options what,
    std::unique_ptr<watch_delivery<partitioned_batch>> delivery) {
  auto stream =
      std::make_shared<callback_watch_stream<partitioned_batch>>(std::move(to), std::move(delivery));
  stream->begin_partitioned(std::move(what));
  return stream;
}

CONFMAN_DECL std::shared_ptr<pulled_watch> start_pulled_stream(std::shared_ptr<client_dispatcher> to,
                                                               watch_options what,
                                                               const asio::any_io_executor& executor) {
  auto stream = std::make_shared<pulled_watch_stream>(std::move(to), executor);
  stream->begin(std::move(what));
  return stream;
}

}  // namespace confman::detail
