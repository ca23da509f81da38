// When a member says that it has caught up.
#include <doctest/doctest.h>

#include <optional>

#include "confman/detail/node/readiness.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

struct waiter final : read_operation {
  explicit waiter(std::uint64_t name) { id = name; }
  void complete(std::error_code code) override {
    CHECK_FALSE(outcome);
    outcome = code;
  }
  std::optional<std::error_code> outcome;
};

}  // namespace

TEST_CASE("a member asks while it knows a leader, once a tick, until it is answered") {
  readiness r;
  CHECK(r.next_read(1, false) == nullptr);
  read_operation* const first = r.next_read(1, true);
  REQUIRE(first);
  CHECK(r.next_read(2, true) == nullptr);  // it is under way
  first->complete(errc::timed_out);
  CHECK_FALSE(r.ready());
  read_operation* const second = r.next_read(2, true);
  REQUIRE(second);
  second->complete(errc::no_leader);
  CHECK(r.next_read(2, true) == nullptr);
  read_operation* const third = r.next_read(3, true);
  REQUIRE(third);
  third->complete({});
  CHECK(r.ready());
  CHECK(r.next_read(4, true) == nullptr);
}

TEST_CASE("whoever waits for readiness is told of it, of a cancellation, or of the end") {
  readiness r;
  waiter patient(1), cancelled(2), late(3), after(4);
  r.wait(patient);
  r.wait(cancelled);
  r.cancel(2, errc::timed_out);
  r.cancel(2, errc::busy);
  CHECK(cancelled.outcome == errc::timed_out);
  CHECK_FALSE(patient.outcome);
  SUBCASE("ready") {
    r.next_read(1, true)->complete({});
    CHECK(patient.outcome == std::error_code());
    r.wait(late);
    CHECK(late.outcome == std::error_code());
    r.end(errc::stopped);
    r.wait(after);
    CHECK(after.outcome == std::error_code());
    CHECK(r.ready());
  }
  SUBCASE("ended before") {
    r.end(errc::stopped);
    CHECK(patient.outcome == errc::stopped);
    r.wait(late);
    CHECK(late.outcome == errc::stopped);
    CHECK_FALSE(r.ready());
  }
}
