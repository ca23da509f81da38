// A plan describes a client's call. It separates a user's handlers from the client's compiled code.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "confman/detail/async/completion.hpp"
#include "confman/detail/client/dispatcher.hpp"

namespace confman::detail {

// A plan owns copies of the call's arguments, because a completion token may defer the start.
template <class Result, class Dispatcher = client_dispatcher>
struct client_plan {
  std::function<void(Dispatcher&, std::uint64_t number, completion<Result>&)> start;  // It is called once.
  bool has_effect = false;
};

// A Dispatcher numbers calls with next_number(), and has cancel(number).
template <class Dispatcher>
struct basic_initiate_call {
  using executor_type = asio::any_io_executor;
  std::shared_ptr<Dispatcher> dispatcher;
  executor_type executor;
  [[nodiscard]] executor_type get_executor() const noexcept { return executor; }

  template <class Handler, class Result>
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the handler may destroy the caller's plan
  void operator()(Handler&& handler, client_plan<Result, Dispatcher> plan) const {
    // The handler may destroy this object, on another thread, before plan.start() returns.
    const std::shared_ptr<Dispatcher> to = dispatcher;
    const std::uint64_t number = to->next_number();
    // The client's own thread does the work, so only the handler's executor is kept busy.
    using handler_type = std::decay_t<Handler>;
    using busy_executor = asio::associated_executor_t<handler_type, executor_type>;
    using operation = handler_completion<completion<Result>, handler_type, busy_executor>;
    auto& done = make_cancellable<operation>(to, plan.has_effect ? with_effects : without_effects,
                                             cancel_call{number}, std::forward<Handler>(handler),
                                             busy_executor(asio::get_associated_executor(handler, executor)));
    plan.start(*to, number, done);
  }
};
using initiate_call = basic_initiate_call<client_dispatcher>;

}  // namespace confman::detail
