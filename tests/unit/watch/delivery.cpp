// These tests cover the delivery of watch batches to a callback.
#include <doctest/doctest.h>

#include <asio/io_context.hpp>
#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <thread>
#include <vector>

#include "confman/detail/watch/watch_delivery.hpp"
#include "confman/error.hpp"
#include "lib/in_child.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

struct numbered_batch {
  int number = 0;
  failure error{};
};

template <class OnChange>
std::shared_ptr<detail::watch_delivery<numbered_batch>> delivery_to(asio::io_context& io,
                                                                    OnChange on_change) {
  return detail::make_delivery<numbered_batch>(std::move(on_change), io.get_executor());
}

}  // namespace

TEST_CASE("delivery: calls never overlap, continue after an exception, and end with the first error") {
  asio::io_context io;
  std::vector<int> seen;
  const auto delivery = delivery_to(io, [&](const numbered_batch& batch) {
    CHECK(io.poll() == 0);
    seen.push_back(batch.number);
    if (batch.number == 1) throw std::runtime_error("The callback has failed.");
  });
  int taken = 0;
  const auto take = [&] {
    ++taken;
    return std::optional(numbered_batch{taken, taken == 3 ? failure(errc::stopped) : failure()});
  };
  for (int i = 0; i < 5; ++i) delivery->notify(take);
  CHECK(seen.empty());
  CHECK_THROWS_AS(io.run_one(), std::runtime_error);
  CHECK(io.run() == 2);
  CHECK(seen == std::vector{1, 2, 3});
}

TEST_CASE("delivery: the owner frees the callback and the executor while a turn is still posted") {
  asio::io_context io;
  auto captured = std::make_shared<int>();
  const std::weak_ptr<int> callback = captured;
  auto delivery =
      delivery_to(io, [kept = std::move(captured)](const numbered_batch&) { FAIL("It has ended."); });
  delivery->hold_executor();
  io.poll();
  CHECK_FALSE(io.stopped());
  delivery->notify([] { return std::optional(numbered_batch()); });
  delivery.reset();
  CHECK(callback.expired());
  io.poll();
  CHECK(io.stopped());
}

TEST_CASE(
    "delivery: wait() returns when the call does, even by an exception, but at once in a forked child") {
  asio::io_context io;
  std::promise<void> entered, released;
  std::atomic<bool> returning{false};
  const auto delivery = delivery_to(io, [&](const numbered_batch&) {
    entered.set_value();
    released.get_future().wait();
    returning = true;
    throw std::runtime_error("The callback has failed.");
  });
  delivery->notify([] { return std::optional(numbered_batch()); });
  std::thread caller([&] { CHECK_THROWS_AS(io.run(), std::runtime_error); });
  entered.get_future().wait();
  delivery->end();
#if !defined(_WIN32)
  CHECK(confman_test::in_child([&] { return delivery->wait(), 0; }).status == 0);
#endif
  std::thread waiter([&] {
    delivery->wait();
    CHECK(returning);
  });
  for (int i = 0; i < 1000; ++i) std::this_thread::yield();
  released.set_value();
  waiter.join();
  caller.join();
}
