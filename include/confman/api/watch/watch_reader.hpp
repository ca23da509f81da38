// A watch_reader is a watch from which you request each batch instead of receiving callbacks.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <asio/any_io_executor.hpp>
#include <cstdint>
#include <memory>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/completion.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/node/any_node.hpp"

namespace confman {

namespace detail {

class waiting_call;
class pulled_watch;

// A batch_wait represents a pending call of next().
class batch_wait {
 public:
  struct discarder {
    void operator()(batch_wait* who) const noexcept { who->discard(); }
  };
  using pointer = std::unique_ptr<batch_wait, discarder>;

  explicit batch_wait(std::uint64_t id) noexcept : number(id) {}
  batch_wait(const batch_wait&) = delete;
  batch_wait& operator=(const batch_wait&) = delete;

  const std::uint64_t number;
  std::error_code refused;  // If this is set, the call completes with it instead of a batch.

  // Posts `call`, which owns this object, to the handler's executor.
  virtual void post(waiting_call&& call) = 0;
  // Destroys this object and then calls the handler. Call it on the handler's executor.
  virtual void complete(std::error_code code, watch_batch&& batch) = 0;

 protected:
  ~batch_wait() = default;

 private:
  virtual void discard() noexcept = 0;
};

// This task serves a batch_wait on its handler's executor. Dropping the task destroys the handler.
class waiting_call {
 public:
  waiting_call(batch_wait::pointer who, std::shared_ptr<pulled_watch> watch) noexcept
      : watch_(std::move(watch)), who_(std::move(who)) {}
  waiting_call(waiting_call&&) noexcept = default;
  inline ~waiting_call();
  inline void operator()();

 private:
  std::shared_ptr<pulled_watch> watch_;
  batch_wait::pointer who_;
};

// A pulled_watch implements the watch_reader of a map or a client. It allows one pending batch_wait. It takes
// a batch only just before it calls the handler, so a cancelled wait loses no changes.
class pulled_watch {
 public:
  [[nodiscard]] virtual asio::any_io_executor executor() const noexcept = 0;
  [[nodiscard]] virtual std::uint64_t next_number() noexcept = 0;
  virtual void wait(batch_wait::pointer who) = 0;
  virtual void cancel(std::uint64_t number) = 0;
  // Clears the wait `number`, whose task the executor has dropped.
  virtual void forget(std::uint64_t number) noexcept = 0;
  // Ends the watch, and aborts the pending wait.
  virtual void close() noexcept = 0;
  // Completes `who` with a batch or an error, or lets it wait again. It runs on the handler's executor.
  virtual void serve(batch_wait::pointer who) = 0;

 protected:
  ~pulled_watch() = default;
};

inline waiting_call::~waiting_call() {
  if (who_) watch_->forget(who_->number);
}
inline void waiting_call::operator()() {
  watch_->serve(std::move(who_));
}

template <class Handler>
class handler_wait final : public batch_wait, public handler_owner<handler_wait<Handler>, Handler> {
 public:
  handler_wait(Handler&& handler, const asio::any_io_executor& fallback, std::uint64_t id)
      : batch_wait(id), handler_owner<handler_wait, Handler>(std::move(handler), fallback) {}

  void post(waiting_call&& call) override {
    const auto executor = this->bound_.executor();  // This object may be destroyed during the post.
    (void)post_to_application(executor, std::move(call));
  }
  void complete(std::error_code code, watch_batch&& batch) override {
    // The work guards end before the call, because the handler may destroy the map and its context.
    Handler handler = std::move(this->take().handler());
    if (auto slot = asio::get_associated_cancellation_slot(handler); slot.is_connected()) slot.clear();
    std::move(handler)(code, std::move(batch));
  }

 private:
  void discard() noexcept override { (void)this->take(); }
};

struct initiate_next {
  using executor_type = asio::any_io_executor;
  std::shared_ptr<pulled_watch> watch;
  [[nodiscard]] executor_type get_executor() const noexcept { return watch->executor(); }

  template <class Handler>
  void operator()(Handler&& handler) const {
    const std::uint64_t number = watch->next_number();
    auto& who = make_cancellable<handler_wait<std::decay_t<Handler>>>(
        watch, without_effects, cancel_call{number}, std::forward<Handler>(handler), watch->executor(),
        number);
    watch->wait(batch_wait::pointer(&who));
  }
};

}  // namespace detail

// `map.watch(watch_options)` returns a watch_reader, which is a watch without a callback. Destroying the
// reader ends the watch, and completes a pending next() with operation_aborted.
// Threads: Only one thread may call next() or the destructor at a time. Lifetime: The reader may outlive the
// map, but must be destroyed before the context of its executor.
class watch_reader {
 public:
  using executor_type = asio::any_io_executor;

  watch_reader(std::shared_ptr<detail::pulled_watch> watch,
               std::shared_ptr<detail::owned_context> own) noexcept
      : own_(std::move(own)), watch_(std::move(watch)) {}
  watch_reader(watch_reader&&) noexcept = default;
  watch_reader& operator=(watch_reader&& other) noexcept {
    if (watch_) watch_->close();
    watch_ = std::move(other.watch_);
    own_ = std::move(other.own_);
    return *this;
  }
  ~watch_reader() {
    if (watch_) watch_->close();
  }

  // Returns the map's executor, which runs handlers that have no associated executor. If it is the map's own
  // callback thread and the map has been destroyed, such a handler is never called, and is destroyed with the
  // reader.
  [[nodiscard]] executor_type get_executor() const noexcept { return watch_->executor(); }

  // Waits for changes, and completes with all that are available, up to about a thousand. Changes that you
  // have not requested yet are buffered, up to options.watch_buffer_changes and watch_buffer_bytes. On
  // overflow the watch ends, unless it resumes by itself (see watch_options::after).
  // Precondition: The reader has not been moved from. Signature: void(std::error_code, watch_batch).
  // Errors: busy (another next() is pending), operation_aborted, and the error that ended the watch:
  // watch_lagged, compacted, revision_in_future, stopped, process_forked, bad_option or key_*. That error
  // follows the last changes, repeats on every later call, and appears with a message in batch.error.
  // Cancellation: Every type is supported, and the changes remain available to the next call.
  template <class CompletionToken = asio::default_completion_token_t<executor_type>>
  auto next(CompletionToken&& token = CompletionToken()) {
    if (own_) (void)own_->start();
    return asio::async_initiate<CompletionToken, void(std::error_code, watch_batch)>(
        detail::initiate_next{watch_}, token);
  }

 private:
  std::shared_ptr<detail::owned_context> own_;  // The map's callback thread, if any, must outlive watch_.
  std::shared_ptr<detail::pulled_watch> watch_;
};

namespace detail {

// Starts a watch for a reader. `own` is the map's callback thread, if any, which the first next() starts.
[[nodiscard]] CONFMAN_DECL watch_reader start_reader(std::shared_ptr<any_node> node,
                                                     const watch_options& what,
                                                     std::shared_ptr<owned_context> own,
                                                     watch_end_function on_end);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/watch/impl/watch_reader.ipp"
#endif
