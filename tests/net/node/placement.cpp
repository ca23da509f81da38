// A member judges the readers and peers that know of another history.
#include "confman/detail/startup/placement.hpp"

#include "confman/detail/map/revision_skip.hpp"
#include "harness.hpp"

namespace confman::testing {
namespace {

struct no_prober final : startup::placement::prober {
  void probe(const std::string&) override {}
};

TEST_CASE("placement: a list of one bootstraps no cluster while a former peer answers") {
  no_prober asks;
  startup::placement rules({.entries = {{1, "a:7401"}}, .cluster = "billing", .has_cluster = true},
                           {.cluster = "billing"}, "data", asks);
  const auto may_bootstrap = [&](std::chrono::seconds now, const result<startup::probe_answer>& answer) {
    rules.on_answer("b:7401", answer);
    (void)rules.review({}, {}, {}, false, now);
    return rules.may_bootstrap(now);
  };
  node_status with_data;
  with_data.last = log_index(7);
  (void)rules.review({}, {}, {}, false, 0s);
  rules.on_caller("b:7401", 4s);
  (void)rules.review({}, {}, {}, false, 5s);
  CHECK_FALSE(rules.may_bootstrap(5s));  // The caller has not answered yet.
  CHECK(may_bootstrap(5s, startup::probe_answer{{}, "billing"}));
  CHECK(may_bootstrap(6s, startup::probe_answer{with_data, "shop"}));
  CHECK_FALSE(may_bootstrap(7s, startup::probe_answer{with_data, "billing"}));
  check_says(rules.objection({}, 7s).what, "'b:7401' counts it in a running cluster");
  CHECK_FALSE(rules.objection(timeline_id(1), 7s));
  CHECK_FALSE(may_bootstrap(66s, failure(errc::unreachable)));
  CHECK(may_bootstrap(67s, startup::probe_answer{with_data, "billing"}));  // It has no member here any more.
}

TEST_CASE("placement: a member that has joined a restored cluster forgets a reader from before the restore") {
  no_prober asks;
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
