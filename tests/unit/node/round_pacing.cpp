// A partition host takes its callers' writes in few rounds, and posts their completions together.
#include <doctest/doctest.h>

#include <asio/io_context.hpp>
#include <chrono>
#include <deque>
#include <stdexcept>
#include <string>

#include "confman/detail/async/bound_handler.hpp"
#include "confman/detail/node/round_pacing.hpp"

namespace {

using confman::detail::round_pacing;
using std::chrono::microseconds;

round_pacing::time_point paced_at(int us) {
  return round_pacing::time_point(std::chrono::hours(1) + microseconds(us));
}

// It appends its name to `trace` when it runs, and a dash when it is dropped.
struct traced_call final : confman::detail::handler_call {
  traced_call(std::string& into, char called) : trace(into), name(called) {}
  void run() override {
    trace += name;
    if (name == '!') throw std::runtime_error("from a callback");
  }
  void drop() noexcept override { trace += '-'; }

  std::string& trace;
  char name;
};

}  // namespace

TEST_CASE("round pacing: a lone write never waits") {
  round_pacing pacing(microseconds(0));
  for (int us = 0; us < 1000; us += 10) {
    CHECK(pacing.wanted(paced_at(us)) <= 1);
    pacing.took(paced_at(us), 1, false);
    pacing.observe(paced_at(us + 9), 0, 0);
  }
}

TEST_CASE("round pacing: few callers share one round, and many share two") {
  round_pacing pacing(microseconds(0));
  pacing.took(paced_at(0), 64, false);
  CHECK(pacing.wanted(paced_at(1000)) == 64);
  pacing.observe(paced_at(1500), 0, 40);
  CHECK(pacing.wanted(paced_at(1600)) == 64);
  CHECK(pacing.deadline() == paced_at(1500 + 640));
  CHECK(pacing.wanted(pacing.deadline()) == 0);

  pacing.took(paced_at(3000), 1024, false);
  CHECK(pacing.wanted(paced_at(4000)) == 512);
  CHECK(pacing.deadline() == paced_at(3000) + round_pacing::longest_wait);
}

TEST_CASE("round pacing: writes that stay open soon cease to delay the others") {
  round_pacing pacing(microseconds(0));
  round_pacing::time_point now = paced_at(0);
  pacing.took(now, 1000, false);
  for (int i = 0; i < 10; ++i) {
    now = pacing.deadline();
    pacing.took(now, 1001, false);
    pacing.observe(now, 1000, 0);
  }
  CHECK(pacing.deadline() - now <= microseconds(100));
}

TEST_CASE("round pacing: no write waits where timers are coarse") {
  round_pacing pacing(microseconds(15'625));
  pacing.took(paced_at(0), 64, false);
  CHECK(pacing.wanted(paced_at(1)) == 0);
}

TEST_CASE("post batch: the calls for its executor become one handler, and each runs or is dropped once") {
  std::string trace;
  std::deque<traced_call> calls;
  asio::io_context other;
  {
    asio::io_context context;
    const asio::any_io_executor executor = context.get_executor(), elsewhere = other.get_executor();
    const auto post_together = [&](const std::string& names) {
      const confman::detail::post_batch batch(&executor);
      for (const char name : names)
        confman::detail::post_call(name == 'x' ? elsewhere : executor, calls.emplace_back(trace, name));
    };
    post_together("abxc");
    CHECK(context.poll() == 1);
    CHECK(other.poll() == 1);
    CHECK(trace == "abcx");

    context.restart();
    post_together("d!e");
    CHECK_THROWS_AS(context.poll(), std::runtime_error);
    CHECK(context.poll() == 1);
    CHECK(trace == "abcxd!e");
    post_together("fg");
  }
  CHECK(trace == "abcxd!e--");
}
