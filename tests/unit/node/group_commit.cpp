// Group commit: writes wait for others where that pays, and nowhere else.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/node/batching_queue.hpp"

namespace pace_test {

using namespace std::chrono_literals;
using confman::detail::batching_queue;
using confman::detail::group_commit;
using std::chrono::microseconds;
using moment = group_commit::time_point;

// A member that answers each batch after the same time, and its callers.
struct paced_member {
  void run(microseconds time) {
    batches = writes = delayed = 0;
    for (const moment end = now + time; now < end; now += 5us) {
      for (; !coming.empty() && *coming.begin() <= now; coming.erase(coming.begin())) queued.push_back(now);
      pace.observe(now, open.size(), queued.size());
      for (int turn = 0; !open.empty() && open.front() <= now; open.pop_front())
        if (callers_return) coming.insert(now + 20us + 3us * turn++);
      pace.observe(now, open.size(), queued.size());
      if (!queued.empty() && queued.size() >= pace.wanted(now)) take();
    }
  }
  void take() {
    ++batches;
    for (const moment since : std::exchange(queued, {})) {
      ++writes;
      if (since != now) ++delayed;
      longest_wait = std::max(longest_wait, now - since);
      open.push_back(now + round);
    }
    pace.took(now, open.size(), false);
  }
  void add_callers(int count) {
    for (int i = 0; i < count; ++i) coming.insert(now + round * i / count);
  }

  microseconds round = 400us;
  bool callers_return = true;
  group_commit pace{0us};
  moment now;
  std::multiset<moment> coming;
  std::vector<moment> queued;
  std::deque<moment> open;
  int batches = 0, writes = 0, delayed = 0;
  group_commit::duration longest_wait{};
};

TEST_CASE("callers that write again at once come to share one round") {
  for (const int callers : {2, 8, 64}) {
    paced_member m;
    m.add_callers(callers);
    m.run(20ms);
    m.run(50ms);
    CHECK(m.batches > 70);
    CHECK(m.writes == m.batches * callers);
  }
}

TEST_CASE("no write waits where timers are as coarse as those of Windows") {
  paced_member m;
  m.pace = group_commit(15'625us);
  m.add_callers(8);
  m.run(100ms);
  CHECK(m.writes > 1000);
  CHECK(m.delayed == 0);
}

TEST_CASE("a single caller never waits") {
  paced_member m;
  m.add_callers(1);
  m.run(100ms);
  CHECK(m.writes > 200);
  CHECK(m.delayed == 0);
}

TEST_CASE("a caller that stays away holds up the others once") {
  paced_member m;
  m.add_callers(2);
  m.run(20ms);
  while (m.coming.empty()) m.run(5us);
  m.coming.erase(m.coming.begin());
  m.run(50ms);
  CHECK(m.delayed == 1);
}

TEST_CASE("a thousand writes in flight go in several batches at a time") {
  paced_member m;
  m.add_callers(1024);
  m.run(50ms);
  CHECK(m.writes / m.batches < 256);
  CHECK(m.longest_wait < m.round);
}

TEST_CASE("writes that come by chance hardly ever wait, and callers are gathered again after them") {
  for (const microseconds gap : {50us, 300us, 2000us}) {
    CAPTURE(gap.count());
    paced_member m;
    m.callers_return = false;
    std::mt19937 random(7);
    for (int i = 0; i < 3000; ++i) m.coming.insert(m.now + gap * static_cast<int>(random() % 300'000) / 100);
    m.run(gap * 3000 + 10ms);
    CHECK(m.writes == 3000);
    CHECK(m.delayed < m.writes / 20);
    m.callers_return = true;
    m.add_callers(8);
    m.run(100ms);
    m.run(10ms);
    CHECK(m.writes == m.batches * 8);
  }
}

TEST_CASE("on long links a write doesn't wait for the round before it") {
  paced_member m;
  m.round = 30ms;
  m.add_callers(64);
  m.run(1s);
  CHECK(m.longest_wait <= 2 * group_commit::longest_round);
  CHECK(m.delayed < m.writes / 20);
}

TEST_CASE("a writer isn't tied to a reader's pace where the rounds of other members never end") {
  group_commit pace{0us};
  moment now;
  int held = 0;
  for (int write = 0; write < 3000; ++write) {
    now += 400us;
    pace.observe(now, 5, 1);
    const bool waits = pace.wanted(now) > 1;
    if (waits) {
      ++held;
      now = pace.deadline() - 1us;  // a read ends the wait just in time
    }
    pace.took(now, 6, waits);
  }
  CHECK(held < 30);
}

struct request final : confman::detail::node_request {
  explicit request(bool waits = true) : patient(waits) {}
  [[nodiscard]] bool may_wait() const noexcept override { return patient; }
  void deliver(confman::detail::request_receiver&) override {}
  void discard() noexcept override {}
  bool patient;
};

TEST_CASE("while writes are gathered the queue wakes up once") {
  batching_queue box(8);
  box.policy() = group_commit(0us);
  const moment now;
  for (int i = 0; i < 20; ++i) box.policy().took(now, 3, false);
  box.policy().observe(now, 0, 0);
  REQUIRE(box.hold(now).has_value());
  request first, second, third, read(false);
  std::vector<confman::detail::node_request*> pushed{&first}, taken;
  CHECK(box.push(first) == batching_queue::pushed::queued);
  SUBCASE("for the last of them") {
    CHECK(box.push(second) == batching_queue::pushed::queued);
    CHECK(box.push(third) == batching_queue::pushed::wake_queue);
    CHECK_FALSE(box.hold(now).has_value());
    pushed = {&first, &second, &third};
  }
  SUBCASE("for a letter that can't wait") {
    CHECK(box.push(read) == batching_queue::pushed::wake_queue);
    CHECK_FALSE(box.hold(now).has_value());
    pushed = {&first, &read};
  }
  SUBCASE("by itself, at the deadline") {
    CHECK(box.holds());
    CHECK_FALSE(box.hold(box.policy().deadline()).has_value());
  }
  box.take([&](confman::detail::node_request& m) { taken.push_back(&m); });
  CHECK(taken == pushed);
  CHECK(box.push(first) == batching_queue::pushed::wake_queue);
}

}  // namespace pace_test
