// These classes store a user's handler, and call it on its associated executor.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/associated_allocator.hpp>
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/execution/outstanding_work.hpp>
#include <asio/prefer.hpp>
#include <memory>
#include <new>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/async/application_post.hpp"

namespace confman::detail {

// This object holds a posted handler and its arguments. It owns itself until run() or drop() is called.
class handler_call {
 public:
  // Calls the handler.
  virtual void run() = 0;
  // Destroys the handler, because the executor has refused or discarded it.
  virtual void drop() noexcept = 0;

  // The executor or a post_batch stores its record of this call here, and so needs no allocation.
  alignas(void*) unsigned char buffer[6 * sizeof(void*)];

 protected:
  ~handler_call() = default;
};

// Executors receive this type for every handler, so Asio's code is compiled once for each type of executor.
class posted_call {
 public:
  explicit posted_call(handler_call& call) noexcept : call_(&call) {}
  void operator()() { call_.release()->run(); }

 private:
  struct dropping {
    void operator()(handler_call* call) const noexcept { call->drop(); }
  };
  std::unique_ptr<handler_call, dropping> call_;
};

// Returns a copy of the executor that counts as outstanding work.
template <class Executor>
[[nodiscard]] auto busy(const Executor& executor) {
  return asio::prefer(executor, asio::execution::outstanding_work.tracked);
}
[[nodiscard]] CONFMAN_DECL asio::any_io_executor busy(const asio::any_io_executor& executor);

// Returns a copy of the executor that does not count as outstanding work.
template <class Executor>
[[nodiscard]] auto idle(const Executor& executor) {
  return asio::prefer(executor, asio::execution::outstanding_work.untracked);
}
[[nodiscard]] CONFMAN_DECL asio::any_io_executor idle(const asio::any_io_executor& executor);

template <class Executor>
void post_call(const Executor& executor, handler_call& call) noexcept {
  (void)post_to_application(executor, posted_call(call));
}
CONFMAN_DECL void post_call(const asio::any_io_executor& executor, handler_call& call) noexcept;

// While this guard exists, the calls that its thread posts to one executor are collected. The destructor
// posts them as one, so that the executor's thread wakes once. They run in order, one after the other, so
// the executor should have a single thread.
class post_batch {
 public:
  // `executor` must outlive the guard. If it is null, the guard has no effect.
  CONFMAN_DECL explicit post_batch(const asio::any_io_executor* executor) noexcept;
  post_batch(const post_batch&) = delete;
  post_batch& operator=(const post_batch&) = delete;
  CONFMAN_DECL ~post_batch();

  // Returns false if no guard of this thread collects the executor's calls.
  [[nodiscard]] static CONFMAN_DECL bool add(const asio::any_io_executor& executor,
                                             handler_call& call) noexcept;

 private:
  class calls;
  [[nodiscard]] static CONFMAN_DECL post_batch*& current() noexcept;

  const asio::any_io_executor* const executor_;
  post_batch* const outer_;
  handler_call* first_ = nullptr;
  handler_call* last_ = nullptr;
};

// Allocates with the handler's allocator. handler_owner::take() frees the memory before the handler runs.
template <class Operation, class Handler, class... Arguments>
Operation* make_operation(Handler& handler, Arguments&&... arguments) {
  using allocator_type =
      typename std::allocator_traits<asio::associated_allocator_t<Handler>>::template rebind_alloc<Operation>;
  allocator_type allocator(asio::get_associated_allocator(handler));
  Operation* const memory = std::allocator_traits<allocator_type>::allocate(allocator, 1);
  try {
    return ::new (static_cast<void*>(memory)) Operation(std::forward<Arguments>(arguments)...);
  } catch (...) {
    std::allocator_traits<allocator_type>::deallocate(allocator, memory, 1);
    throw;
  }
}

template <class Handler, class Executor>
class bound_handler;

// Every object that make_operation() creates derives from this class, as `Self`.
template <class Self, class Handler, class Executor = asio::any_io_executor>
class handler_owner {
 public:
  using bound = bound_handler<Handler, Executor>;

  handler_owner(Handler&& handler, const Executor& executor) : bound_(std::move(handler), executor) {}
  explicit handler_owner(bound&& handler) : bound_(std::move(handler)) {}

 protected:
  ~handler_owner() = default;
  // Destroys this object and returns its handler.
  bound take() {
    bound own = std::move(bound_);
    using allocator_type =
        typename std::allocator_traits<asio::associated_allocator_t<Handler>>::template rebind_alloc<Self>;
    allocator_type allocator(asio::get_associated_allocator(own.handler()));
    Self* const self = static_cast<Self*>(this);
    self->~Self();
    std::allocator_traits<allocator_type>::deallocate(allocator, self, 1);
    return own;
  }

  bound bound_;
};

// This class holds a handler, and keeps both its executor and the I/O executor busy until the handler runs.
template <class Handler, class Executor>
class bound_handler {
  using handler_executor = asio::associated_executor_t<Handler, Executor>;
  template <class E>
  using tracked = std::decay_t<decltype(busy(std::declval<const E&>()))>;

 public:
  bound_handler(Handler&& handler, const Executor& executor)
      : handler_(std::move(handler)),
        work_(busy(asio::get_associated_executor(handler_, executor))),
        io_work_(std::in_place, busy(executor)) {}

  [[nodiscard]] Handler& handler() noexcept { return handler_; }
  [[nodiscard]] auto executor() const { return idle(work_); }

  // Posts the handler. It never runs inline, because the caller may hold a lock. The work guards move with
  // it, because the executor's context may be destroyed as soon as it has run. If the executor refuses the
  // handler, it is destroyed, which breaks a future and ends a coroutine.
  template <class... Arguments>
  static void post(bound_handler&& self, Arguments... arguments) {
    const auto executor = self.executor();
    using call_type = call<Arguments...>;
    call_type* made = nullptr;
    try {
      made = make_operation<call_type>(self.handler_, std::move(self), std::move(arguments)...);
    } catch (const std::bad_alloc&) {
      return;  // The handler is destroyed, as if the executor had refused it.
    }
    post_call(executor, *made);
  }

  // Calls the handler. The caller must be running on the handler's executor.
  template <class... Arguments>
  static void run(bound_handler own, Arguments&&... arguments) {
    // Only the handler's executor may access the cancellation slot.
    if (auto slot = asio::get_associated_cancellation_slot(own.handler_); slot.is_connected()) slot.clear();
    own.io_work_.reset();  // The handler may destroy the map and its context.
    Handler handler = std::move(own.handler_);
    std::move(handler)(std::forward<Arguments>(arguments)...);
  }

 private:
  template <class... Arguments>
  class call final : public handler_call, public handler_owner<call<Arguments...>, Handler, Executor> {
   public:
    explicit call(bound_handler&& handler, Arguments&&... arguments)
        : handler_owner<call, Handler, Executor>(std::move(handler)), arguments_(std::move(arguments)...) {}

    void run() override {
      std::tuple<Arguments...> arguments = std::move(arguments_);
#if defined(__GNUC__) && !defined(__clang__)
      // This barrier costs nothing. Without it, g++ 12 wrongly warns that an optional is uninitialized.
      asm("" : "+m"(arguments));
#endif
      std::apply([this](Arguments&... each) { bound_handler::run(this->take(), std::move(each)...); },
                 arguments);
    }
    void drop() noexcept override {
      (void)this->take();
    }

   private:
    std::tuple<Arguments...> arguments_;
  };

  Handler handler_;
  tracked<handler_executor> work_;
  std::optional<tracked<Executor>> io_work_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/bound_handler.ipp"
#endif
