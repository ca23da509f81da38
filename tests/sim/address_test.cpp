// Who reaches whom when members move, and what becomes of a cluster in which some do.
#include "confman/sim/detail/address_table.hpp"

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
  address_table addresses(moving());
  CHECK(addresses.reaches(one, two));
  addresses.move(two);
  addresses.move(one);
  CHECK_FALSE(addresses.reaches(one, two));
  CHECK_FALSE(addresses.reaches(two, one));
  CHECK(addresses.reaches(one, three));  // which has not moved
  SUBCASE("options that are as they were don't help") {
    addresses.configure(one, false);
    CHECK_FALSE(addresses.reaches(one, two));
    return;
  }
  SUBCASE("options that are right do, in both directions") {
    addresses.configure(one, true);
  }
  SUBCASE("it has spoken") {
    addresses.hear(two, one);
  }
  SUBCASE("the log says so") {
    confman::configuration members;
    members.incoming = {{one, {}, addresses.of(one)}, {two, {}, addresses.of(two)}};
    addresses.follow_log(two, members);
  }
  CHECK(addresses.reaches(one, two));
  CHECK(addresses.reaches(two, one));
}

TEST_CASE("a world in which nobody moves has no addresses") {
  address_table addresses{scenario()};
  addresses.move(two);
  CHECK(addresses.reaches(one, two));
  CHECK(addresses.of(two).empty());
  CHECK(addresses.mistyped(two).empty());
}

TEST_CASE("all members come back at other addresses, and go on") {
  scenario plan;
  plan.safety = 8'000'000;
  std::vector<decision> all;
  for (std::uint8_t n = 1; n <= 3; ++n) {
    all.push_back({.at = 3'000'000, .kind = decision_kind::crash, .node = n, .length = 300'000});
    all.push_back({.at = 3'000'001, .kind = decision_kind::move, .node = n, .length = 300'000});
  }
  world w(plan, all);
  const outcome end = w.run();
  CHECK(end.counts[counted::moves] == 3);
  CHECK(w.decisions().size() == 6);
}
