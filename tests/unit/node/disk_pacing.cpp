// On a slow disk, callers that write again at once share one sync, and other loads keep their latency.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/node/batching_queue.hpp"
#include "confman/detail/node/disk_pacing.hpp"
#include "confman/detail/node/round_pacing.hpp"

namespace disk_pacing_test {

using namespace std::chrono_literals;
using confman::detail::disk_pacing;
using confman::detail::group_commit;
using confman::detail::random_source;
using confman::detail::round_pacing;
using span = group_commit::duration;
using instant = group_commit::time_point;

struct deployment {
  span sync = 10ms;
  span round_trip = 700us;
  span sync_jitter = 100us;           // Each sync takes up to this much longer.
  span return_time = 50us;            // A caller writes again after one to two times this long.
  std::uint64_t delayed_percent = 0;  // This share of the callers is up to 6 ms late, as on a busy machine.
  span timer_lateness = 0us;
  std::uint64_t seed = 1;
};

// These are latencies as multiples of the limit, which is one round trip plus one average sync.
struct latencies {
  [[nodiscard]] double percentile(std::size_t percent) const {
    REQUIRE(!all.empty());
    std::vector<double> sorted = all;
    std::sort(sorted.begin(), sorted.end());
    return sorted[(sorted.size() - 1) * percent / 100];
  }
  std::vector<double> all;
};

// This is a discrete-event model of a leader and two followers, each of which syncs one batch at a time. It
// drives the queue as asio_batching_queue does.
template <class Policy>
class modeled_cluster {
 public:
  explicit modeled_cluster(const deployment& given) : setup(given) {
    queue_.policy() = Policy(setup.timer_lateness);
  }
  modeled_cluster(const modeled_cluster&) = delete;
  modeled_cluster& operator=(const modeled_cluster&) = delete;

  // Each of these callers writes again when it has its answer.
  void add_callers(int count) {
    for (int i = 0; i < count; ++i) call_again();
  }
  void remove_callers(int count) { leaving_ += count; }
  [[nodiscard]] bool gathers() { return queue_.policy().gathers(); }
  // Starts Poisson arrivals, which do not depend on answers.
  void add_arrivals(double per_second) {
    const double uniform = static_cast<double>(arrival_random_.below(1'000'000) + 1) / 1e6;
    const std::chrono::duration<double> gap(-std::log(uniform) / per_second);
    after(std::chrono::duration_cast<span>(gap), [this, per_second] {
      submit(false);
      add_arrivals(per_second);
    });
  }
  // Replaces the measurements with those of the next `time`.
  void run(span time) {
    callers = arrivals = {};
    longest_hold = {};
    const instant end = now_ + time;
    while (!events_.empty() && events_.begin()->first < end) {
      const auto event = events_.extract(events_.begin());
      now_ = event.key();
      event.mapped()();
    }
    now_ = end;
  }

  deployment setup;
  latencies callers, arrivals;
  span longest_hold{};  // The longest time that a write has spent in the queue.

 private:
  struct write {
    [[nodiscard]] static bool may_wait() noexcept { return true; }
    instant since;
    bool returns = false;
    write* next_item = nullptr;
  };
  struct replica {
    std::size_t received = 0, written = 0, acknowledged = 0;
    bool syncing = false;
  };
  using queue = confman::detail::basic_batching_queue<write, Policy>;

  void after(span time, std::function<void()> event) { events_.emplace(now_ + time, std::move(event)); }
  span up_to(span time) { return time * static_cast<int>(random_.below(1000)) / 1000; }

  void call_again() {
    const span delay = random_.below(100) < setup.delayed_percent ? up_to(6ms) : span();
    after(setup.return_time + up_to(setup.return_time) + delay, [this] { submit(true); });
  }
  void submit(bool returns) {
    unanswered_.push_back({now_, returns});
    if (queue_.push(unanswered_.back()) == queue::pushed::wake_queue) after(5us, [this] { drain(); });
  }
  void drain() {
    if (const auto until = queue_.hold(now_)) {
      if (std::exchange(timer_, *until) == *until) return;
      return after(*until - now_ + setup.timer_lateness, [this, until] {
        if (timer_ == *until && queue_.holds()) drain();
      });
    }
    const std::size_t count =
        queue_.take([this](const write& w) { longest_hold = std::max(longest_hold, now_ - w.since); });
    if (count == 0) return;
    taken_ += count;
    queue_.policy().took(now_, taken_ - answered_, false);
    for (std::size_t id = 0; id < replicas_.size(); ++id)
      after(one_way(id), [this, id, last = taken_] {
        replicas_[id].received = last;
        sync(id);
      });
  }
  [[nodiscard]] span one_way(std::size_t id) const { return id == 0 ? span() : setup.round_trip / 2; }

  void sync(std::size_t id) {
    replica& r = replicas_[id];
    if (r.syncing || r.written == r.received) return;
    r.syncing = true;
    r.written = r.received;
    const span time = setup.sync + up_to(setup.sync_jitter);
    after(time, [this, id, time, last = r.written] {
      if (id == 0) last_sync_ = time;
      replicas_[id].syncing = false;
      sync(id);
      after(one_way(id), [this, id, last] { acknowledge(id, last); });
    });
  }
  void acknowledge(std::size_t id, std::size_t last) {
    replicas_[id].acknowledged = last;
    std::array<std::size_t, 3> durable{};
    std::ranges::transform(replicas_, durable.begin(), &replica::acknowledged);
    std::sort(durable.begin(), durable.end());
    follow_answers();
    for (; answered_ < durable[1]; ++answered_) {
      answer(unanswered_.front());
      unanswered_.pop_front();
    }
    follow_answers();
  }
  void answer(const write& w) {
    const std::chrono::duration<double> limit = setup.round_trip + setup.sync + setup.sync_jitter / 2;
    (w.returns ? callers : arrivals).all.push_back((now_ - w.since) / limit);
    if (!w.returns) return;
    if (leaving_ == 0) return call_again();
    --leaving_;
  }
  void follow_answers() {
    Policy& policy = queue_.policy();
    if (!policy.in_round()) return;
    if constexpr (requires { policy.set_sync_time(span()); }) policy.set_sync_time(last_sync_);
    policy.observe(now_, taken_ - answered_, queue_.size());
    if (policy.wanted(now_) != 0 && !policy.in_round()) after(0us, [this] { drain(); });
  }

  random_source random_{setup.seed};
  random_source arrival_random_{~setup.seed};  // It is separate, so that all policies get the same arrivals.
  instant now_, timer_;
  std::multimap<instant, std::function<void()>> events_;
  std::deque<write> unanswered_;
  queue queue_{1 << 16};
  std::array<replica, 3> replicas_;
  std::size_t taken_ = 0, answered_ = 0;
  span last_sync_{};
  int leaving_ = 0;
};

using paced_cluster = modeled_cluster<disk_pacing<group_commit>>;

// This runs one load with and without disk_pacing, and measures after a warm-up of 30 syncs.
template <class Policy = group_commit>
struct comparison {
  comparison(const deployment& setup, int callers, double arrivals_per_second, int syncs)
      : paced(setup), plain(setup) {
    const auto load = [&](auto& cluster) {
      cluster.add_callers(callers);
      if (arrivals_per_second > 0) cluster.add_arrivals(arrivals_per_second);
      cluster.run(30 * setup.sync);
      cluster.run(syncs * setup.sync);
    };
    load(paced);
    load(plain);
  }
  [[nodiscard]] bool identical() const {
    return paced.callers.all == plain.callers.all && paced.arrivals.all == plain.arrivals.all;
  }
  modeled_cluster<disk_pacing<Policy>> paced;
  modeled_cluster<Policy> plain;
};

TEST_CASE_TEMPLATE("disk pacing: blocking callers share one sync", Policy, group_commit, round_pacing) {
  for (const int callers : {2, 8, 32}) {
    CAPTURE(callers);
    const comparison<Policy> c({}, callers, 0, 100);
    CHECK(c.plain.callers.percentile(50) > 1.8);
    CHECK(c.paced.callers.percentile(99) < 1.05);
  }
}

TEST_CASE("disk pacing: the waits follow the disk, and allow for distant and delayed callers") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    int row = 0;
    for (deployment setup : {deployment{.sync = 3ms}, deployment{.sync = 50ms}, deployment{.round_trip = 4ms},
                             deployment{.sync = 7ms, .sync_jitter = 6ms}, deployment{.return_time = 1500us},
                             deployment{.delayed_percent = 5}}) {
      CAPTURE(seed);
      CAPTURE(row);
      ++row;
      setup.seed = seed;
      const comparison<> c(setup, 8, 0, 200);
      CHECK(c.paced.callers.percentile(50) < 1.2);
      CHECK(c.paced.callers.all.size() > c.plain.callers.all.size() * 6 / 5);
    }
  }
}

TEST_CASE("disk pacing: open-loop writes keep their latencies") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    CHECK(comparison<>({.seed = seed}, 0, 2000, 100).identical());
    // At about one write per sync, a few arrivals can follow the answers by chance.
    for (const double per_second : {20.0, 100.0, 200.0}) {
      CAPTURE(per_second);
      const comparison<> c({.seed = seed}, 0, per_second, 1000);
      CHECK(c.paced.arrivals.percentile(99) < c.plain.arrivals.percentile(99) + 0.02);
    }
  }
}

TEST_CASE("disk pacing: callers that several leaders answer are not gathered") {
  for (const std::size_t sets : {2U, 4U}) {
    CAPTURE(sets);
    disk_pacing<round_pacing> policy(0us);
    policy.set_sync_time(10ms);
    instant now;
    policy.took(now, 8, false);
    for (int answers = 0; answers < 100 && !policy.gathers(); ++answers) {
      now += 20ms / static_cast<int>(sets);
      policy.observe(now, 8 - 8 / sets, 0);
      policy.took(now + 100us, 8, false);
    }
    CHECK(policy.gathers() == (sets == 2));
  }
}

TEST_CASE("disk pacing: nothing changes where gathering gains nothing") {
  CHECK(comparison<>({}, 1, 0, 100).identical());
  CHECK(comparison<>({.sync = 200us}, 8, 0, 300).identical());
  CHECK(comparison<>({.sync = 1ms, .round_trip = 1200us}, 8, 0, 300).identical());
  CHECK(comparison<>({.sync = 1ms, .round_trip = 40ms}, 8, 0, 1000).identical());
  CHECK(comparison<>({.round_trip = 40ms}, 8, 0, 300).identical());
  CHECK(comparison<>({.timer_lateness = 15'625us}, 8, 0, 100).identical());
  CHECK(comparison<>({}, 200, 0, 20).identical());
}

TEST_CASE("disk pacing: frequent other writes prevent gathering, and keep their latency") {
  for (const double per_second : {200.0, 2000.0}) {
    CAPTURE(per_second);
    const comparison<> c({}, 8, per_second, per_second > 200 ? 100 : 1000);
    CHECK(c.paced.arrivals.percentile(99) < c.plain.arrivals.percentile(99) + 0.02);
    CHECK(c.paced.callers.percentile(99) < c.plain.callers.percentile(99) + 0.02);
  }
}

TEST_CASE("disk pacing: an occasional write waits for one round, and does not delay the callers") {
  const comparison<> c({}, 8, 10, 1000);
  CHECK(c.paced.callers.percentile(95) < 1.05);
  CHECK(c.paced.arrivals.percentile(95) < 2.05);
}

TEST_CASE("disk pacing: attempts that gain nothing become rare") {
  comparison<> c({.round_trip = 9ms}, 8, 0, 600);
  int gathering = 0;
  for (int i = 0; i < 1000; ++i) {
    c.paced.run(10ms);
    if (c.paced.gathers()) ++gathering;
  }
  CHECK(gathering > 0);
  CHECK(gathering < 50);
}

TEST_CASE("disk pacing: gathering follows changes of the load and of the disk") {
  paced_cluster cluster({});
  cluster.add_callers(8);
  cluster.run(500ms);
  REQUIRE(cluster.gathers());
  SUBCASE("a caller that leaves delays the others by half a sync, once") {
    cluster.remove_callers(1);
    cluster.run(30ms);
    CHECK(cluster.longest_hold > 4ms);
    CHECK(cluster.longest_hold < 5100us);
    cluster.run(200ms);
    CHECK(cluster.longest_hold < 200us);
  }
  SUBCASE("new callers join the round") {
    for (const int more : {1, 3, 30}) {
      cluster.add_callers(more);
      cluster.run(400ms);
      cluster.run(200ms);
      CHECK(cluster.callers.percentile(100) < 1.05);
    }
  }
  SUBCASE("the last caller does not wait") {
    cluster.remove_callers(7);
    cluster.run(30ms);
    CHECK_FALSE(cluster.gathers());
    cluster.run(200ms);
    CHECK(cluster.longest_hold < 10us);
  }
  SUBCASE("open-loop writes end the gathering at once") {
    cluster.remove_callers(8);
    cluster.add_arrivals(2000);
    cluster.run(40ms);
    CHECK_FALSE(cluster.gathers());
  }
  SUBCASE("a fast disk ends the gathering") {
    cluster.setup.sync = 200us;
    cluster.run(30ms);
    CHECK_FALSE(cluster.gathers());
  }
  SUBCASE("a stalled disk holds no write for long, and gathering resumes afterwards") {
    cluster.setup.sync = 5s;
    cluster.add_arrivals(5);
    cluster.run(2s);
    CHECK(cluster.longest_hold > 0us);
    CHECK(cluster.longest_hold < 26ms);
    cluster.setup.sync = 10ms;
    cluster.run(4s);
    cluster.run(1s);
    CHECK(cluster.callers.percentile(90) < 1.05);
  }
}

}  // namespace disk_pacing_test
