#pragma once

#include <asio/io_context.hpp>
#include <cstddef>
#include <typeinfo>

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

CONFMAN_DECL void post_call(const asio::any_io_executor& executor, handler_call& call) noexcept {
  // An any_io_executor ignores allocators, and allocates twice for each call.
  using plain = asio::io_context::executor_type;
  if (executor.target_type() == typeid(plain))
    (void)post_to_application(*executor.target<plain>(), buffered_call(call));
  else
    (void)post_to_application(executor, posted_call(call));
}

}  // namespace confman::detail
