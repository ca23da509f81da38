// What an operation costs its handler.
#include <doctest/doctest.h>

#include <asio/io_context.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <system_error>

#include "confman/detail/node/handler_operation.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

template <class T>
struct counting_allocator {
  using value_type = T;
  explicit counting_allocator(int* c) noexcept : count(c) {}
  template <class U>
  counting_allocator(const counting_allocator<U>& other) noexcept : count(other.count) {}  // NOLINT
  T* allocate(std::size_t n) {
    ++*count;
    return std::allocator<T>{}.allocate(n);
  }
  void deallocate(T* p, std::size_t n) { std::allocator<T>{}.deallocate(p, n); }
  friend bool operator==(const counting_allocator& a, const counting_allocator& b) {
    return a.count == b.count;
  }
  int* count;
};

struct counting_handler {
  using allocator_type = counting_allocator<char>;
  int* count;
  std::uint64_t* revision;
  [[nodiscard]] allocator_type get_allocator() const noexcept { return allocator_type(count); }
  void operator()(std::error_code, apply_result&& done) const { *revision = done.revision; }
};

}  // namespace

TEST_CASE("a write takes memory from its handler's allocator once") {
  asio::io_context io;
  int count = 0;
  std::uint64_t revision = 0;
  counting_handler handler{&count, &revision};
  using operation = detail::handler_write<counting_handler>;
  auto* const write = detail::make_operation<operation>(handler, counting_handler(handler),
                                                        asio::any_io_executor(io.get_executor()));
  apply_result done;
  done.revision = 7;
  write->complete({}, done);
  CHECK(revision == 0);  // never within the call
  io.run();
  CHECK(revision == 7);
  CHECK(count == 1);
}
