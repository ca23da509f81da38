// A rollout starts only in the state for which it was planned.
#include "unit/rollout/world.hpp"

namespace rollout_test {

TEST_CASE("rollout start: it fails if a key or an expectation changes before it commits") {
  for (const char* key : {"/a", "/other", "/guard"}) {
    world w(3, 2);
    w.put("/guard", "1");
    transaction t;
    const result<rollout::start> planned =
        w.try_start(t.expect_value("/guard", "1").put("/a", "2").put("/other", "2"), plan_of("1"));
    REQUIRE(static_cast<bool>(planned));
    w.put(key, "later");
    CHECK(w.commit_some(planned->write) == errc::compare_failed);
    CHECK_FALSE(any_running(w.at().view));
  }
}

}  // namespace rollout_test
