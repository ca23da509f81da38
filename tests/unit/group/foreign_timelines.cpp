// A process of another timeline can neither lead a member nor give it that timeline.
#include <doctest/doctest.h>

#include "unit/group/group.hpp"

namespace confman::testing {
namespace {

metadata_notice notice_of_other_timeline() {
  metadata_notice notice;
  notice.timeline = timeline_id(77);
  return notice;
}

}  // namespace

TEST_CASE("timeline: a leader of another timeline is refused, even if its term is higher") {
  driven_cluster c(1, {}, false);
  c.elect(1);
  const term_t term = c[1]->core().term();
  CHECK(c[1].receive(9, 5, notice_of_other_timeline()) == errc::wrong_cluster);
  CHECK(c[1].receive(9, 5, heartbeat{}) == errc::wrong_cluster);
  CHECK(c[1]->core().role() == role::leader);
  CHECK(c[1]->core().term() == term);
}

TEST_CASE("timeline: a cluster that has none does not take the timeline of a stranger") {
  driven_cluster c(3);
  c.elect(1);
  REQUIRE_FALSE(c[1]->metadata().timeline);
  (void)c[1].receive(9, 1, notice_of_other_timeline());
  CHECK_FALSE(c[1]->metadata().timeline);
  // A membership change makes the member read the stored notices again.
  test_cluster_operation addition;
  c[1]->submit(addition.then(member_change::action::add_learner, 4));
  c.tick(5);
  REQUIRE(addition.ended_with({}));
  CHECK_FALSE(c[1]->metadata().timeline);
}

}  // namespace confman::testing
