// A member judges the readers that have the values of another history.
#include "confman/detail/startup/placement.hpp"

#include "confman/detail/map/revision_skip.hpp"
#include "harness.hpp"

namespace confman::testing {
namespace {

TEST_CASE("placement: a member that has joined a restored cluster forgets a reader from before the restore") {
  struct no_prober final : startup::placement::prober {
    void probe(const std::string&) override {}
  } asks;
  const timeline_id earlier(1), restored(2);
  const startup::placement::instant now(0);
  startup::placement rules({.entries = {{1, "a:7401"}}}, {.cluster = "billing"}, "data", asks);
  rules.on_other_history({7, earlier, 50, "billing"}, now);
  const auto objection_at = [&](std::uint64_t revision) {
    node_status own;
    own.applied = log_index(revision);
    (void)rules.review({}, {}, own, true, now);
    return rules.objection(restored, now).code;
  };
  CHECK(objection_at(60) == errc::history_lost);
  CHECK_FALSE(objection_at(50 + detail::least_restore_skip));
}

}  // namespace
}  // namespace confman::testing
