// A process of another timeline can neither lead a member nor give it that timeline.
#include <doctest/doctest.h>

#include "unit/group/operations.hpp"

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
  elected_cluster c;
  REQUIRE_FALSE(c[1]->metadata().timeline);
  (void)c[1].receive(9, 1, notice_of_other_timeline());
  CHECK_FALSE(c[1]->metadata().timeline);
  // A membership change makes the member read the stored notices again.
  test_cluster_operation addition;
  require_done(c, 1, addition.then(member_change::action::add_learner, 4), 5);
  CHECK_FALSE(c[1]->metadata().timeline);
}

}  // namespace confman::testing
