// A queue whose thread waits for a disk: another thread goes on with it.
#include "confman/detail/node/member/standby_thread.hpp"

#include <doctest/doctest.h>

#include <asio/post.hpp>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include "confman/detail/async/owned_context.hpp"

namespace {

using confman::detail::owned_context;
using confman::detail::standby_thread;

// Handlers run one at a time: none here has a lock.
struct queue {
  queue() {
    context.start([this](asio::io_context& io) { turns.serve([&] { io.run(); }); });
  }
  ~queue() {
    context.stop();
    context.join();
  }

  // On the queue's thread: waits until `until` is set, then says so on the queue.
  void wait(const std::shared_future<void>& until) {
    asio::post(context.get_executor(), [this, until] {
      ++began;
      if (turns.wait_for([&]() noexcept { until.wait(); })) return ended();
      asio::post(context.get_executor(), [this] {
        ended();
        standby_thread::hand_back();
      });
      standby_thread::leave();
    });
  }
  void ended() { ++over; }

  // On another thread.
  void until_over(int count) {
    for (int now = 0; now != count;) {
      std::promise<int> said;
      asio::post(context.get_executor(), [&] { said.set_value(over); });
      now = said.get_future().get();
    }
  }

  std::thread::id thread() {
    std::promise<std::thread::id> said;
    asio::post(context.get_executor(), [&] { said.set_value(std::this_thread::get_id()); });
    return said.get_future().get();
  }

  owned_context context{"test queue", {}, 2};
  standby_thread turns{std::chrono::milliseconds(1)};
  int began = 0, over = 0;
};

}  // namespace

TEST_CASE("a queue goes on while its thread waits, and each wait ends on the queue") {
  queue q;
  for (int i = 1; i <= 50; ++i) {
    std::promise<void> disk, seen;
    q.wait(disk.get_future().share());
    // What the disk waits for comes from the queue itself: without a second thread neither would ever end.
    asio::post(q.context.get_executor(), [&] {
      CHECK(q.began == i);
      CHECK(q.over == i - 1);
      disk.set_value();
    });
    q.until_over(i);
  }
}

TEST_CASE("after a long wait a queue goes back to its thread, whose arena of malloc holds the map") {
  queue q;
  int back = 0;
  // The stand-in keeps the queue if the first thread gets no processor for a whole look.
  for (int i = 1; i <= 1000 && back < 10; ++i) {
    const std::thread::id before = q.thread();
    std::promise<void> disk;
    q.wait(disk.get_future().share());
    CHECK(q.thread() != before);
    disk.set_value();
    q.until_over(i);
    if (q.thread() == before) ++back;
  }
  CHECK(back == 10);
}

TEST_CASE("ten thousand short waits all end on the queue") {
  queue q;
  std::promise<void> done;
  done.set_value();
  const std::shared_future<void> at_once = done.get_future().share();
  for (int i = 0; i < 10'000; ++i) q.wait(at_once);
  q.until_over(10'000);
  CHECK(q.began == 10'000);
}

TEST_CASE("a queue may end while one of its threads still waits") {
  std::promise<void> disk;
  auto q = std::make_unique<queue>();
  q->wait(disk.get_future().share());
  asio::post(q->context.get_executor(), [&] {
    q->context.stop();
    disk.set_value();
  });
  q->context.join();
  CHECK(q->began == 1);
  CHECK(q->over == 0);
}
