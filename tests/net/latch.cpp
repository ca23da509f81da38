// Threads that block for an answer, and are woken together.
#include "confman/detail/async/latch.hpp"

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <thread>
#include <vector>

using namespace confman::detail;
using namespace std::chrono_literals;

TEST_CASE("each of many blocked threads gets its own answer, and none before it is there") {
  std::deque<rendezvous<std::size_t>> all(70);
  std::atomic<std::size_t> right{0};
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < all.size(); ++i)
    threads.emplace_back([&, i] { right += all[i].wait() == i + 1; });
  std::this_thread::sleep_for(20ms);
  for (const std::size_t first : {0u, 1u}) {
    {
      const wake_batch together;
      for (std::size_t i = first; i < all.size(); i += 2) all[i].set(i + 1);
    }
    for (std::size_t i = first; i < all.size(); i += 2) threads[i].join();
    CHECK(right == 35 * (first + 1));
  }
}

TEST_CASE("a latch that opens while its thread falls asleep wakes it") {
  std::deque<rendezvous<int>> there(2000), back(2000);
  std::thread other([&] {
    for (std::size_t i = 0; i < there.size(); ++i) back[i].set(there[i].wait() + 1);
  });
  int count = 0;
  for (std::size_t i = 0; i < there.size(); ++i) {
    there[i].set(count);
    count = back[i].wait();
  }
  other.join();
  CHECK(count == 2000);
}

TEST_CASE("a thread may destroy its latch as soon as it is open") {
  constexpr int rounds = 2000;
  std::deque<rendezvous<rendezvous<int>*>> questions(rounds);
  std::thread other([&] {
    for (const auto& question : questions) {
      const wake_batch later;
      question.wait()->set(1);
    }
  });
  int count = 0;
  for (auto& question : questions) {
    const auto answer = std::make_unique<rendezvous<int>>();
    question.set(answer.get());
    count += answer->wait();
  }
  other.join();
  CHECK(count == rounds);
}

TEST_CASE("a futex doesn't let a thread sleep that was woken since it looked") {
  futex& place = futex::numbered(futex::count - 1);
  const auto soon = [] { return std::chrono::steady_clock::now() + 20ms; };
  const std::uint32_t seen = place.look(4);
  place.wake(4 | 1u << 31);
  CHECK(place.look(4) != seen);
  const auto begin = std::chrono::steady_clock::now();
  CHECK(place.sleep(4, seen, begin + 20s));
  CHECK(std::chrono::steady_clock::now() - begin < 10s);
  int early = 0;
  for (const auto end = soon(); place.sleep(4, place.look(4), end);) ++early;
  CHECK(early < 10);  // it sleeps, and doesn't spin
}

TEST_CASE("a wait for a latch lasts as long as its limit") {
  latch closed;
  const auto begin = std::chrono::steady_clock::now();
  CHECK_FALSE(closed.wait_for(30ms));
  CHECK(std::chrono::steady_clock::now() - begin >= 30ms);
  CHECK_FALSE(closed.wait_for(-5ms));
  closed.open();
  CHECK(closed.wait_for(0ms));
  CHECK(closed.wait_for(std::chrono::milliseconds::max()));
}
