// A leader delays commit notices only while its callers write again at once.
#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>

#include "confman/detail/node/member/notice_pacing.hpp"

namespace {

using confman::detail::notice_pacing;

struct noticed_writer {
  notice_pacing policy{notice_pacing::duration()};
  notice_pacing::time_point now{std::chrono::hours(1)};

  // Runs rounds whose notice precedes the next batch by `pause_us`. Returns the number of delayed notices.
  int run(int rounds, int pause_us, std::size_t writes = 1) {
    int delayed = 0;
    for (int i = 0; i < rounds; ++i) {
      now += std::chrono::microseconds(300);
      if (policy.delays(now)) ++delayed;
      now += std::chrono::microseconds(pause_us);
      policy.took(now, writes);
    }
    return delayed;
  }
};

}  // namespace

TEST_CASE("notice pacing: notices wait once the callers have returned promptly for a while") {
  noticed_writer writer;
  CHECK(writer.run(notice_pacing::needed_batches, 200) == 0);
  CHECK(writer.run(100, 200) == 100);
}

TEST_CASE("notice pacing: a pause delays one notice, and then the count starts again") {
  noticed_writer writer;
  REQUIRE(writer.run(notice_pacing::needed_batches + 1, 200) == 1);
  CHECK(writer.run(100, 1000) == 1);
  CHECK(writer.run(notice_pacing::needed_batches + 1, 200) == 1);
}

TEST_CASE("notice pacing: later notices do not extend the first one's deadline") {
  noticed_writer writer;
  REQUIRE(writer.run(notice_pacing::needed_batches, 200) == 0);
  const notice_pacing::time_point due = writer.now + notice_pacing::longest_delay;
  CHECK(writer.policy.delays(writer.now));
  CHECK(writer.policy.delays(due - std::chrono::microseconds(1)));
  CHECK((writer.policy.deadline() == due));
  CHECK_FALSE(writer.policy.delays(due));
}

TEST_CASE("notice pacing: large batches and coarse timers delay nothing") {
  noticed_writer many;
  CHECK(many.run(100, 200, notice_pacing::few_writes + 1) == 0);
  noticed_writer coarse;
  coarse.policy = notice_pacing(std::chrono::milliseconds(15));
  CHECK(coarse.run(100, 200) == 0);
}
