// A completion connects a call to its caller, which is an Asio handler or a blocked thread. The code that
// performs the call sees only completion<Result>, so it is compiled once for all types of handlers.
#pragma once

#include <asio/async_result.hpp>
#include <asio/cancellation_type.hpp>
#include <cstdint>
#include <memory>
#include <system_error>
#include <type_traits>
#include <utility>

#include "confman/detail/async/bound_handler.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A call has this result if its handler takes only the error.
struct no_result {};

template <class Result>
using call_signature = std::conditional_t<std::is_same_v<Result, no_result>, void(std::error_code),
                                          void(std::error_code, Result)>;

// A blocked caller receives this. Some errors, such as compare_failed, come with a result.
template <class Result>
struct call_outcome {
  failure error;
  Result value{};
};

// A completion owns itself until finish() or drop() is called. Any thread may call one of them, once.
template <class Result>
class completion {
 public:
  using result_type = Result;

  virtual void finish(failure error, Result value) = 0;
  // Ends the call because its owner is being destroyed. A blocked caller gets `why`; a handler is destroyed.
  virtual void drop(errc why) noexcept { finish({why, {}}, {}); }

 protected:
  ~completion() = default;
};

// This completion posts the result to a handler. `Call` is a completion<Result> or derives from one.
// blocking_completion is the counterpart for a blocked thread.
template <class Call, class Handler, class Executor = asio::any_io_executor>
class handler_completion final
    : public Call,
      handler_owner<handler_completion<Call, Handler, Executor>, Handler, Executor> {
  using owner = handler_owner<handler_completion, Handler, Executor>;
  friend owner;

 public:
  using owner::owner;

  void finish(failure error, [[maybe_unused]] typename Call::result_type value) override {
    if constexpr (std::is_same_v<typename Call::result_type, no_result>)
      owner::bound::post(owner::take(), error.code);
    else
      owner::bound::post(owner::take(), error.code, std::move(value));
  }
  void drop(errc) noexcept override { (void)owner::take(); }
};

// A call that may have an effect does not support total cancellation, which promises that there is none.
inline constexpr asio::cancellation_type with_effects =
    asio::cancellation_type::terminal | asio::cancellation_type::partial;
inline constexpr asio::cancellation_type without_effects = asio::cancellation_type::all;

// This function object cancels a call through its target's cancel().
struct cancel_call {
  std::uint64_t id;
  template <class Target>
  void operator()(Target& target) const {
    target.cancel(id);
  }
};

// A cancellation slot holds this. The pointer is weak, because the slot may outlive the target.
template <class Target, class Cancel>
struct cancellation {
  std::weak_ptr<Target> target;
  asio::cancellation_type supported;
  Cancel cancel;

  void operator()(asio::cancellation_type how) const {
    if ((how & supported) == asio::cancellation_type::none) return;
    if (const std::shared_ptr<Target> alive = target.lock()) cancel(*alive);
  }
};

// Creates Operation(handler, arguments...) with the handler's allocator. The handler's cancellation slot then
// calls cancel(*target) for the `supported` types.
template <class Operation, class Target, class Cancel, class Handler, class... Arguments>
[[nodiscard]] Operation& make_cancellable(const std::shared_ptr<Target>& target,
                                          asio::cancellation_type supported, Cancel cancel, Handler&& handler,
                                          Arguments&&... arguments) {
  std::decay_t<Handler> own(std::forward<Handler>(handler));
  if (auto slot = asio::get_associated_cancellation_slot(own); slot.is_connected())
    slot.assign(cancellation<Target, Cancel>{target, supported, cancel});
  return *make_operation<Operation>(own, std::move(own), std::forward<Arguments>(arguments)...);
}

}  // namespace confman::detail
