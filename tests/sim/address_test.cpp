// Who reaches whom when members move, and what becomes of a cluster in which some do.
#include "confman/sim/detail/address_book.hpp"

#include <doctest/doctest.h>

#include <vector>

#include "confman/sim/world.hpp"

using namespace confman::sim;
using namespace confman::sim::detail;
using confman::node_id;

namespace {

const node_id one{1}, two{2}, three{3};

scenario moving() {
  scenario plan;
  plan.faults = fault::move;
  return plan;
}

}  // namespace

TEST_CASE("who has moved is reached by who heard of it: by options, by itself, or by the log") {
  address_book book(moving());
  CHECK(book.reaches(one, two));
  book.move(two);
  book.move(one);
  CHECK_FALSE(book.reaches(one, two));
  CHECK_FALSE(book.reaches(two, one));
  CHECK(book.reaches(one, three));  // which has not moved
  SUBCASE("options that are as they were don't help") {
    book.configure(one, false);
    CHECK_FALSE(book.reaches(one, two));
    return;
  }
  SUBCASE("options that are right do, in both directions") {
    book.configure(one, true);
  }
  SUBCASE("it has spoken") {
    book.hear(two, one);
  }
  SUBCASE("the log says so") {
    confman::configuration members;
    members.incoming = {{one, {}, book.of(one)}, {two, {}, book.of(two)}};
    book.follow_log(two, members);
  }
  CHECK(book.reaches(one, two));
  CHECK(book.reaches(two, one));
}

TEST_CASE("a world in which nobody moves has no addresses") {
  address_book book{scenario()};
  book.move(two);
  CHECK(book.reaches(one, two));
  CHECK(book.of(two).empty());
  CHECK(book.mistyped(two).empty());
}

TEST_CASE("all members come back at other addresses, and go on") {
  scenario plan;
  plan.safety = 8'000'000;
  std::vector<decision> all;
  for (std::uint8_t n = 1; n <= 3; ++n) {
    decision d;
    d.at = 3'000'000;
    d.kind = decision_kind::crash;
    d.node = n;
    d.length = 300'000;
    all.push_back(d);
    d.at += 1;
    d.kind = decision_kind::move;
    all.push_back(d);
  }
  world w(plan, all);
  const outcome end = w.run();
  CHECK(end.counts[counted::moves] == 3);
  CHECK(w.decisions().size() == 6);
}
