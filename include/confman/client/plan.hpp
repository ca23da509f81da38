// The boundary between a user's handlers and a client's compiled part, which knows nothing of their types.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/cancellation_type.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/config.hpp"
#include "confman/error.hpp"
#include "confman/runtime/bound_handler.hpp"

namespace confman::detail {

// What users' threads see of a client's engine. Threads: any, also after the client has gone.
class client_door {
 public:
  // Names a call. Calls that wait are sent in the order of their numbers.
  [[nodiscard]] virtual std::uint64_t next_number() noexcept = 0;
  // Ends a call with operation_aborted, unless it has ended.
  virtual void cancel(std::uint64_t number) noexcept = 0;

 protected:
  ~client_door() = default;
};

// The result of a call whose handler takes the error alone.
struct no_result {};

// Somebody who waits for the end of a call. Owns itself until it is told, once.
template <class Result>
class client_reply {
 public:
  virtual void complete(failure error, Result result) = 0;

 protected:
  ~client_reply() = default;
};

// A call with copies of its arguments that hasn't begun: a token may keep it for later.
template <class Result>
struct client_plan {
  std::function<void(client_door&, std::uint64_t number, client_reply<Result>&)> start;  // once
  bool has_effect = false;  // so it can't be cancelled as if it had never been
};

template <class Handler, class Result>
class handler_reply final : public client_reply<Result> {
  // The client's own thread does the work, so only the handler's executor is kept busy.
  using executor_type = asio::associated_executor_t<Handler, asio::any_io_executor>;
  using bound = bound_handler<Handler, executor_type>;

 public:
  handler_reply(Handler&& handler, const executor_type& executor) : bound_(std::move(handler), executor) {}

  void complete(failure error, Result result) override {
    bound own = std::move(bound_);
    destroy_operation(this, asio::get_associated_allocator(own.handler()));
    if constexpr (std::is_same_v<Result, no_result>)
      bound::post(std::move(own), error.code);
    else
      bound::post(std::move(own), error.code, std::move(result));
  }

 private:
  bound bound_;
};

struct cancel_call {
  std::weak_ptr<client_door> door;
  std::uint64_t number;
  bool has_effect;

  void operator()(asio::cancellation_type how) const {
    using type = asio::cancellation_type;
    if ((how & (has_effect ? type::terminal | type::partial : type::all)) == type::none) return;
    if (const std::shared_ptr<client_door> there = door.lock()) there->cancel(number);
  }
};

struct initiate_call {
  using executor_type = asio::any_io_executor;
  std::shared_ptr<client_door> door;
  executor_type executor;
  [[nodiscard]] executor_type get_executor() const noexcept { return executor; }

  template <class Handler, class Result>
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the handler may destroy the caller's plan
  void operator()(Handler&& handler, client_plan<Result> plan) const {
    using handler_type = std::decay_t<Handler>;
    handler_type own(std::forward<Handler>(handler));
    // The handler may destroy this object, on another thread, before the call below returns.
    const std::shared_ptr<client_door> to = door;
    const std::uint64_t number = to->next_number();
    if (auto slot = asio::get_associated_cancellation_slot(own); slot.is_connected())
      slot.assign(cancel_call{to, number, plan.has_effect});
    auto* const reply = make_operation<handler_reply<handler_type, Result>>(
        own, std::move(own), asio::get_associated_executor(own, executor));
    plan.start(*to, number, *reply);
  }
};

template <class Result, class CompletionToken>
auto start_call(initiate_call where, client_plan<Result> plan, CompletionToken&& token) {
  using signature = std::conditional_t<std::is_same_v<Result, no_result>, void(std::error_code),
                                       void(std::error_code, Result)>;
  return asio::async_initiate<CompletionToken, signature>(std::move(where), token, std::move(plan));
}

}  // namespace confman::detail
