// These tests cover the delivery of watch batches to a callback.
#include <doctest/doctest.h>

#include <asio/io_context.hpp>
#include <memory>
#include <optional>
#include <stdexcept>
#include <vector>

#include "confman/detail/watch/watch_delivery.hpp"
#include "confman/error.hpp"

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
