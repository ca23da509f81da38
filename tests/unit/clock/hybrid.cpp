// Stamps that keep cause before effect and stay close to the time of day, whatever the machines' clocks do.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <limits>
#include <string>
#include <vector>

#include "confman/clock/hybrid_clock.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/wire/archive.hpp"
#include "lib/effort.hpp"
#include "unit/clock/causal_run.hpp"
#include "unit/clock/threads.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;
using std::chrono::microseconds;

namespace {

constexpr microseconds noon = 1'798'027'200s;  // 2026-12-23T12:00:00Z
constexpr std::int64_t lowest = std::numeric_limits<std::int64_t>::min();
constexpr std::int64_t highest = std::numeric_limits<std::int64_t>::max();

hybrid_time at(microseconds time) {
  return hybrid_time(time.count());
}

}  // namespace

TEST_CASE(
    "a stamp is the time of day, or a microsecond after the last while that stands still or goes back") {
  microseconds time = noon;
  hybrid_clock clock(500ms, [&] { return time; });
  CHECK(clock.now() == at(noon));
  CHECK(clock.now() == at(noon + 1us));
  time = noon - 1h;
  CHECK(clock.now() == at(noon + 2us));
  time = noon + 1s;
  CHECK(clock.now() == at(noon + 1s));
}

TEST_CASE("a clock that is left to its defaults ascends, too") {
  struct server {
    std::string name;
    hybrid_clock clock;
  };
  server shop{"shop", {}};
  const hybrid_time first = shop.clock.now();
  CHECK(first < shop.clock.now());
}

TEST_CASE("stamps of several threads are all different and ascend on each, while the time of day jumps") {
  std::atomic<std::uint64_t> readings{0};
  hybrid_clock clock(500ms, [&] {
    const std::uint64_t n = readings.fetch_add(1, std::memory_order_relaxed);
    return noon + microseconds(3 * n + random_source(n).below(100));
  });
  CHECK(clock_test::wrong_stamps_on_threads(
            [&] { return clock.now().micros(); },
            [&](std::int64_t stamp) { (void)clock.observe(hybrid_time(stamp)); }) == 0);
}

TEST_CASE("what happened before has the earlier stamp, and none is further off than the worst clock") {
  static constexpr microseconds worst = 200ms;
  random_source random(1);
  for (int round = 0; round < confman_test::effort(30); ++round) {
    microseconds time = noon;
    std::deque<hybrid_clock> clocks;
    for (std::size_t p = 0; p < clock_test::processes_in_run; ++p) {
      const microseconds skew(random.below(400'001));
      const std::uint64_t jumps = random.below(2);  // within the same bounds
      clocks.emplace_back(500ms, [&time, &random, skew, jumps] {
        return time - worst + (jumps == 0 ? skew : microseconds(random.below(400'001)));
      });
    }
    const auto run = clock_test::causal_run(random);
    std::vector<hybrid_time> stamps;
    for (const auto& event : run) {
      time += microseconds(1 + random.below(random.below(2) == 0 ? 3 : 100'000));
      hybrid_clock& clock = clocks[event.process];
      if (event.message) REQUIRE_FALSE(clock.observe(stamps[*event.message]));
      stamps.push_back(clock.now());
      REQUIRE(stamps.back() <= at(time + worst));
      REQUIRE(stamps.back() >= at(time - worst));
    }
    clock_test::for_each_pair(run, [&](std::size_t i, std::size_t j, bool before) {
      if (before) REQUIRE(stamps[i] < stamps[j]);
    });
  }
}

TEST_CASE("a wrong clock elsewhere moves this one by max_ahead at most, and a refused stamp by nothing") {
  random_source random(2);
  microseconds time = noon;
  hybrid_clock clock(500ms, [&] { return time; });
  hybrid_time last;
  int refused = 0;
  for (int i = 0; i < 2000; ++i) {
    time += microseconds(1 + random.below(10'000));
    const hybrid_time any(static_cast<std::int64_t>(random.next()));
    const hybrid_time stamp = random.below(4) == 0 ? any : at(time + microseconds(random.below(1'000'001)));
    const failure error = clock.observe(stamp);
    const hybrid_time now = clock.now();
    REQUIRE(now <= at(time + 500ms + 1us));
    if (stamp > at(time + 500ms)) {
      REQUIRE(error.code == errc::clock_ahead);
      REQUIRE(now == std::max(at(time), hybrid_time(last.micros() + 1)));
      ++refused;
    } else {
      REQUIRE_FALSE(error);
      REQUIRE(now > stamp);
    }
    last = now;
  }
  CHECK(refused > 100);
}

TEST_CASE("a refusal says by how much the stamp is ahead, and what to do") {
  hybrid_clock clock(500ms, [] { return noon; });
  CHECK_FALSE(clock.observe(at(noon + 500ms)));
  CHECK(
      clock.observe(at(noon + 500ms + 1us)).what ==
      "the timestamp 2026-12-23T12:00:00.500001Z is 501 ms ahead of this server's clock, but at most 500 ms "
      "are allowed (max_ahead): correct the clock of this server or of the server that made the timestamp");
}

TEST_CASE("a bound of 0 takes no stamp from the future, and the largest one takes them for 36,000 years") {
  hybrid_clock strict(-1s, [] { return noon; });
  CHECK_FALSE(strict.observe(at(noon)));
  CHECK(strict.observe(at(noon + 1us)));
  hybrid_clock lenient(microseconds::max(), [] { return noon; });
  CHECK_FALSE(lenient.observe(hybrid_time(std::int64_t{1} << 60)));
  CHECK(lenient.observe(hybrid_time(highest)));
  CHECK(lenient.now() == hybrid_time((std::int64_t{1} << 60) + 1));
}

TEST_CASE("after a restart stamps are later than the stored bound, also if the time of day is not") {
  microseconds time = noon;
  hybrid_clock clock(500ms, [&] { return time; });
  clock.start_after(at(noon + 1h));
  clock.start_after(at(noon - 1h));
  CHECK(clock.now() == at(noon + 1h + 1us));
  time = noon + 2h;
  CHECK(clock.now() == at(noon + 2h));
  clock.start_after(hybrid_time(highest));  // from a damaged file: still no stamp comes twice
  const hybrid_time far = clock.now();
  CHECK(far > at(noon + 2h));
  CHECK(clock.now() > far);
}

TEST_CASE("a correction counts for stamps and for the bound, and takes the place of the one before") {
  hybrid_clock clock(500ms, [] { return noon; });
  clock.correct(1s);
  CHECK(clock.now() == at(noon + 1s));
  clock.correct(2s);
  CHECK(clock.now() == at(noon + 2s));
  CHECK_FALSE(clock.observe(at(noon + 2500ms)));
  clock.correct(-1s);
  CHECK(clock.observe(at(noon)));
  CHECK(clock.now() == at(noon + 2500ms + 1us));
  clock.correct(microseconds::max());
  const hybrid_time far = clock.now();
  CHECK(clock.now() > far);
}

TEST_CASE("the lower median of one, two and three clocks") {
  const auto median = [](std::vector<microseconds> readings) { return lower_median(readings); };
  CHECK(median({}) == 0us);
  CHECK(median({7us}) == 7us);
  CHECK(median({9us, 7us}) == 7us);
  CHECK(median({9us, -7us, 8us}) == 8us);
  CHECK(median({4us, 1us, 3us, 2us}) == 2us);
}

TEST_CASE("of three or more clocks no single one gets the median out of the range of the others") {
  random_source random(3);
  for (int round = 0; round < 1000; ++round) {
    std::vector<microseconds> readings(2 + random.below(6));
    for (microseconds& r : readings) r = microseconds(random.below(1000));
    const auto [least, most] = std::minmax_element(readings.begin(), readings.end());
    const microseconds low = *least, high = *most;
    const auto place = readings.begin() + static_cast<std::ptrdiff_t>(random.below(readings.size() + 1));
    readings.insert(place, random.below(2) == 0 ? microseconds::min() : microseconds::max());
    const microseconds median = lower_median(readings);
    REQUIRE(median >= low);
    REQUIRE(median <= high);
  }
}

TEST_CASE("a stamp is text for people, a time_point, and eight bytes") {
  CHECK(to_text(hybrid_time()) == "1970-01-01T00:00:00.000000Z");
  CHECK(to_text(hybrid_time(-1)) == "1969-12-31T23:59:59.999999Z");
  CHECK(to_text(at(noon + 1us)) == "2026-12-23T12:00:00.000001Z");
  CHECK(to_text(hybrid_time(253'402'300'799'999'999)) == "9999-12-31T23:59:59.999999Z");
  CHECK(to_text(hybrid_time(253'402'300'800'000'000)) == "253402300800000000 us since 1970");
  CHECK(to_text(hybrid_time(-62'167'219'200'000'000)) == "0000-01-01T00:00:00.000000Z");
  CHECK(to_text(hybrid_time(lowest)) == "-9223372036854775808 us since 1970");

  CHECK(at(noon).time_point().time_since_epoch() == noon);
  CHECK(hybrid_time(highest).time_point() > at(noon).time_point());
  CHECK(hybrid_time(lowest).time_point() < at(noon).time_point());

  std::string bytes;
  bounded_writer writer(bytes);
  writer(at(noon));
  CHECK(bytes.size() == 8);
  hybrid_time read;
  bounded_reader reader(bytes);
  reader(read);
  CHECK(reader.complete());
  CHECK(read == at(noon));
}
