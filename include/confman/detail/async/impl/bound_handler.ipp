#pragma once

#include <asio/io_context.hpp>
#include <cstddef>
#include <cstring>
#include <typeinfo>
#include <utility>

#include "confman/detail/async/bound_handler.hpp"

namespace confman::detail {

CONFMAN_DECL asio::any_io_executor busy(const asio::any_io_executor& executor) {
  return asio::prefer(executor, asio::execution::outstanding_work.tracked);
}

CONFMAN_DECL asio::any_io_executor idle(const asio::any_io_executor& executor) {
  return asio::prefer(executor, asio::execution::outstanding_work.untracked);
}

// This allocator uses handler_call::room. That is safe because Asio deallocates before it calls a handler.
template <class T>
struct buffer_allocator {
  using value_type = T;
  explicit buffer_allocator(handler_call& of) noexcept : call(&of) {}
  template <class U>
  // NOLINTNEXTLINE(google-explicit-constructor): allocators convert implicitly, as std::allocator does
  buffer_allocator(const buffer_allocator<U>& other) noexcept : call(other.call) {}

  [[nodiscard]] T* allocate(std::size_t count) const {
    return fits(count) ? static_cast<T*>(static_cast<void*>(call->buffer))
                       : std::allocator<T>().allocate(count);
  }
  void deallocate(T* memory, std::size_t count) const noexcept {
    if (!fits(count)) std::allocator<T>().deallocate(memory, count);
  }
  [[nodiscard]] static bool fits(std::size_t count) noexcept {
    return count * sizeof(T) <= sizeof(handler_call::buffer) && alignof(T) <= alignof(void*);
  }
  friend bool operator==(const buffer_allocator&, const buffer_allocator&) = default;

  handler_call* call;
};

class buffered_call : public posted_call {
 public:
  using allocator_type = buffer_allocator<char>;
  explicit buffered_call(handler_call& call) noexcept : posted_call(call), allocator_(call) {}
  [[nodiscard]] allocator_type get_allocator() const noexcept { return allocator_; }

 private:
  allocator_type allocator_;
};

// This handler owns a list of calls, and drops those that have not run.
class post_batch::calls {
 public:
  calls(asio::any_io_executor executor, handler_call* first) noexcept
      : executor_(std::move(executor)), first_(first) {}
  calls(calls&& other) noexcept
      : executor_(std::move(other.executor_)), first_(std::exchange(other.first_, nullptr)) {}
  calls& operator=(calls&&) = delete;
  ~calls() {
    while (first_) take().drop();
  }

  void operator()() {
    try {
      while (first_) take().run();
    } catch (...) {
      if (first_) (void)post_to_application(executor_, calls(executor_, std::exchange(first_, nullptr)));
      throw;
    }
  }

  static void link(handler_call& call, handler_call* next) noexcept {
    std::memcpy(call.buffer, static_cast<const void*>(&next), sizeof(void*));
  }

 private:
  handler_call& take() noexcept {
    handler_call& call = *first_;
    std::memcpy(static_cast<void*>(&first_), call.buffer, sizeof(void*));
    return call;
  }

  asio::any_io_executor executor_;
  handler_call* first_;
};

CONFMAN_DECL post_batch*& post_batch::current() noexcept {
  thread_local post_batch* innermost = nullptr;
  return innermost;
}

CONFMAN_DECL post_batch::post_batch(const asio::any_io_executor* executor) noexcept
    : executor_(executor), outer_(std::exchange(current(), this)) {}

CONFMAN_DECL post_batch::~post_batch() {
  current() = outer_;
  if (first_) (void)post_to_application(*executor_, calls(*executor_, first_));
}

CONFMAN_DECL bool post_batch::add(const asio::any_io_executor& executor, handler_call& call) noexcept {
  post_batch* const batch = current();
  if (!batch || !batch->executor_ || *batch->executor_ != executor) return false;
  calls::link(call, nullptr);
  if (batch->last_)
    calls::link(*batch->last_, &call);
  else
    batch->first_ = &call;
  batch->last_ = &call;
  return true;
}

CONFMAN_DECL void post_call(const asio::any_io_executor& executor, handler_call& call) noexcept {
  if (post_batch::add(executor, call)) return;
  // An any_io_executor ignores allocators, and allocates twice for each call.
  using plain = asio::io_context::executor_type;
  if (executor.target_type() == typeid(plain))
    (void)post_to_application(*executor.target<plain>(), buffered_call(call));
  else
    (void)post_to_application(executor, posted_call(call));
}

}  // namespace confman::detail
