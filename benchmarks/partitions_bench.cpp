// This benchmark compares a partitioned_map of 64 partitions with one config_map. For throughput and reads,
// each has three hosts in this process. For the work of the busiest host, each host is a process of its own.
//
//   confman_partitions_bench DIRECTORY [SECONDS [REPETITIONS]]
//
// SECONDS: of each load, 2 by default. The two clusters take turns, and only one of them runs at a time.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <vector>

#include "allocations.hpp"
#include "child.hpp"
#include "confman/config_map.hpp"
#include "confman/partitioned_map.hpp"
#include "goal.hpp"
#include "lib/temporary_directory.hpp"
#include "require.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using bench::require;
using bench::seconds_since;
using confman::config_map;
using confman::partitioned_map;
using steady = std::chrono::steady_clock;
using seconds = std::chrono::duration<double>;

const std::string value(100, 'v');
const std::vector<std::string> keys = [] {
  std::vector<std::string> all;
  for (int i = 0; i < 10'000; ++i) all.push_back("/service/" + std::to_string(i) + "/limit");
  return all;
}();

confman::options options_of(const std::string& directory, std::uint64_t id, std::uint64_t founders) {
  confman::options o;
  o.self = id;
  o.cluster = "bench";
  for (std::uint64_t each = 1; each <= std::max(founders, id); ++each)
    o.members[each] = "127.0.0.1:" + std::to_string(24300 + each);
  o.join = id > founders;
  o.directory = directory + "/" + std::to_string(id);
  return o;
}

template <class Map>
class cluster {
 public:
  explicit cluster(const std::string& below) : directory_(below) {
    for (std::uint64_t id = 1; id <= founders; ++id) start(id);
    for (const auto& map : maps_) require(map->wait_until_ready(60s));
  }

  void start(std::uint64_t id) {
    require(maps_.emplace_back(std::make_unique<Map>(options_of(directory_.path(), id, founders)))->start());
  }
  Map& operator[](std::uint64_t id) { return *maps_[id - 1]; }
  [[nodiscard]] std::vector<Map*> all() const {
    std::vector<Map*> maps;
    for (const auto& map : maps_) maps.push_back(map.get());
    return maps;
  }
  // Where callers are best off: at a config_map's leader. A partitioned map has no such host.
  Map& best() {
    if constexpr (std::is_same_v<Map, config_map>)
      return (*this)[std::max<std::uint64_t>((*this)[1].status().leader.value(), 1)];
    else
      return (*this)[1];
  }

 private:
  static constexpr std::uint64_t founders = 3;

  confman::testing::temporary_directory directory_;
  std::vector<std::unique_ptr<Map>> maps_;
};

struct tally {
  std::atomic<std::size_t> good{0}, failed{0};
  void count(std::error_code error) { ++(error ? failed : good); }
};

// 64 threads write with blocking calls while meanwhile() runs. Returns the writes of a second.
template <class Map, class Meanwhile>
double with_callers(Map& map, tally& writes, Meanwhile meanwhile) {
  const steady::time_point begin = steady::now();
  {
    std::atomic<bool> over{false};
    std::vector<std::future<void>> callers;
    const std::shared_ptr<void> end(nullptr, [&](void*) { over = true; });  // also if meanwhile() throws
    for (std::size_t caller = 0; caller < 64; ++caller)
      callers.push_back(std::async(std::launch::async, [&, caller] {
        std::error_code error;
        for (std::size_t turn = caller * 157; !over; writes.count(error))
          map.put(keys[turn++ % keys.size()], value, error);
      }));
    meanwhile();
  }
  return static_cast<double>(writes.good) / seconds_since(begin);
}

// Each completion submits the next write, until the time is over.
template <class Map>
class flight {
 public:
  // The callers are spread evenly over `maps`.
  static double writes_per_second(const std::vector<Map*>& maps, std::size_t at_once, seconds time) {
    flight load(at_once, time);
    for (std::size_t i = 0; i < at_once; ++i) load.submit(*maps[i % maps.size()]);
    while (load.open_ != 0) std::this_thread::sleep_for(1ms);
    return static_cast<double>(load.writes_.good) / seconds_since(load.begin_);
  }

 private:
  flight(std::size_t at_once, seconds time) : time_(time), open_(at_once) {}
  void submit(Map& map) {
    if (steady::now() - begin_ >= time_) return void(--open_);
    map.async_put(keys[next_++ % keys.size()], value, [this, &map](std::error_code error, const auto&) {
      writes_.count(error);
      submit(map);
    });
  }

  const steady::time_point begin_ = steady::now();
  const seconds time_;
  std::atomic<std::size_t> open_, next_{0};
  tally writes_;
};

template <class Map>
double nanoseconds_of_a_read(Map& map) {
  constexpr std::size_t rounds = 100;
  std::vector<std::string> present;
  std::copy_if(keys.begin(), keys.end(), std::back_inserter(present),
               [&](auto& k) { return bool(map.get(k)); });
  std::shuffle(present.begin(), present.end(), std::mt19937());  // not in the order of their memory
  std::size_t bytes = 0;
  const steady::time_point begin = steady::now();
  for (std::size_t round = 0; round < rounds; ++round)
    for (const std::string& key : present) bytes += map.get(key)->value().size();
  const std::size_t reads = bytes / value.size();
  return seconds_since(begin) * 1e9 / static_cast<double>(reads);
}

// `run` returns the writes of a second, and so does this function.
template <class Run>
double measure_load(const char* name, const char* load, Run run) {
  const bench::usage before = bench::own_usage();
  const double allocated = bench::allocations();
  const steady::time_point begin = steady::now();
  const double speed = run();
  const double writes = speed * seconds_since(begin);
  const bench::usage used = bench::own_usage() - before;
  std::printf("%-14s %-27s %7.0f writes/s; each %6.1f us, %4.1f allocations, %.2f switches\n", name, load,
              speed, used.processor * 1e6 / writes, (bench::allocations() - allocated) / writes,
              used.switches / writes);
  return speed;
}

// After a load, snapshots end and a young log fills its next file. That can take seconds.
void await_idle_disk() {
  for (int tries = 0; tries < 100; ++tries) {
    const auto blocks = bench::own_resources().ru_oublock;
    std::this_thread::sleep_for(500ms);
    if (bench::own_resources().ru_oublock == blocks) return;
  }
  throw std::runtime_error("the idle hosts have not stopped writing to the disk within 50 s");
}

constexpr std::size_t saturating = 16384;  // writes in flight, spread over all hosts

struct figures {
  double callers = 0, in_flight = 0;  // writes a second
  double read = 0;                    // nanoseconds
  double idle = 0;                    // of a core, for each host
};

template <class Map>
figures measure(const char* name, const std::string& directory, seconds time) {
  cluster<Map> hosts(directory);
  // Keys, sessions and leaders settle, and the caches of the logs fill.
  (void)flight<Map>::writes_per_second(hosts.all(), saturating, 2 * time);
  const std::vector<Map*> best{&hosts.best()};
  figures f;
  f.in_flight =
      measure_load(name, "1,024 in flight", [&] { return flight<Map>::writes_per_second(best, 1024, time); });
  f.callers = measure_load(name, "64 callers", [&] {
    tally writes;
    return with_callers(hosts.best(), writes, [&] { std::this_thread::sleep_for(time); });
  });
  std::this_thread::sleep_for(2 * time);
  await_idle_disk();
  f.read = nanoseconds_of_a_read(hosts.best());
  const bench::usage before = bench::own_usage();
  std::this_thread::sleep_for(2 * time);
  f.idle = (bench::own_usage() - before).processor / (2 * time).count() / 3;
  std::printf("%-14s a read %5.1f ns; idle %.3f %%\n", name, f.read, 100 * f.idle);
  return f;
}

// Runs one host as a child process. It answers a line with a time in seconds by writing for that long, and
// then by the number of its writes. It answers the time 0 by the CPU time that it has used.
template <class Map>
int serve_as_host(const std::string& directory, std::uint64_t id, std::uint64_t hosts) {
  Map map(options_of(directory, id, hosts));
  require(map.start());
  require(map.wait_until_ready(120s));
  for (double time = 0; std::cin >> time; std::fflush(stdout)) {
    const steady::time_point begin = steady::now();
    const double speed =
        time == 0 ? 0 : flight<Map>::writes_per_second({&map}, saturating / hosts, seconds(time));
    std::printf("%f\n", time == 0 ? bench::own_usage().processor : speed * seconds_since(begin));
  }
  return 0;
}

// Returns the microseconds of CPU time that the busiest host spends for each write of the cluster. With
// a machine for each host, that host limits the cluster. The time includes all threads of its process, the
// kernel's work for them, and its share of the callers. In a config_map the busiest host is the leader.
double time_of_busiest_host(const char* kind, const std::string& below, std::uint64_t count, seconds time) {
  const confman::testing::temporary_directory directory(below);
  std::vector<std::unique_ptr<bench::child>> hosts;
  for (std::uint64_t id = 1; id <= count; ++id)
    hosts.push_back(std::make_unique<bench::child>(
        std::vector<std::string>{"confman_partitions_bench", "--host", kind, directory.path(),
                                 std::to_string(id), std::to_string(count)}));
  const auto ask_all = [&hosts](seconds load) {
    for (const auto& host : hosts) host->tell(std::to_string(load.count()));
    std::vector<double> answers;
    answers.reserve(hosts.size());
    for (const auto& host : hosts) answers.push_back(std::stod(host->answer()));
    return answers;
  };
  (void)ask_all(0s);
  (void)ask_all(2 * time);
  const std::vector<double> before = ask_all(0s), written = ask_all(time), after = ask_all(0s);
  double writes = 0, busiest = 0, total = 0;
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    writes += written[i];
    total += after[i] - before[i];
    busiest = std::max(busiest, after[i] - before[i]);
  }
  std::printf(
      "%-15s %2zu processes, 16,384 in flight %7.0f writes/s; each %6.1f us, %5.2f on the busiest host\n",
      kind, hosts.size(), writes / time.count(), total * 1e6 / writes, busiest * 1e6 / writes);
  for (const auto& host : hosts) host->kill_now();
  return busiest * 1e6 / writes;
}

// A fourth host joins and gets its share; then the one that takes the writes gives all its partitions away.
double failed_writes_during_moves(const std::string& directory) {
  cluster<partitioned_map> hosts(directory);
  tally writes;
  const double speed = with_callers(hosts[1], writes, [&] {
    hosts.start(4);
    require(hosts[4].wait_until_ready(60s));
    require(hosts[4].rebalance());
    require(hosts[2].drain(1));
  });
  std::printf("during moves     %8.0f writes/s by 64 callers: %zu in all, %zu failed\n", speed,
              writes.good.load(), writes.failed.load());
  return static_cast<double>(writes.failed);
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc == 6 && std::string_view(argv[1]) == "--host") {
    const auto serve = std::string_view(argv[2]) == "config_map" ? serve_as_host<config_map>
                                                                 : serve_as_host<partitioned_map>;
    return serve(argv[3], std::stoull(argv[4]), std::stoull(argv[5]));
  }
  const seconds time(argc > 2 ? std::atof(argv[2]) : 2);
  const int repetitions = argc > 3 ? std::atoi(argv[3]) : 3;
  if (argc < 2 || argc > 4 || time <= 0s || repetitions < 1)
    return std::fputs("usage: confman_partitions_bench DIRECTORY [SECONDS [REPETITIONS]]\n", stderr), 2;
  std::vector<double> idle, callers, in_flight, read, of_nine;
  double leader = 0;
  for (int i = 0; i < repetitions; ++i) {
    const figures one = measure<config_map>("config_map", argv[1], time);
    const figures many = measure<partitioned_map>("64 partitions", argv[1], time);
    idle.push_back(many.idle / one.idle);
    callers.push_back(many.callers / one.callers);
    in_flight.push_back(many.in_flight / one.in_flight);
    read.push_back(many.read / one.read);
    leader = time_of_busiest_host("config_map", argv[1], 3, time);
    of_nine.push_back(time_of_busiest_host("partitioned_map", argv[1], 9, time) / leader);
  }
  const double of_27 = time_of_busiest_host("partitioned_map", argv[1], 27, time) / leader;
  std::printf("the busiest of 9 hosts takes %.3f of the time of one group's leader\n",
              bench::median(of_nine));
  std::printf("the busiest of 27 hosts takes %.3f of the time of one group's leader\n", of_27);
  const double failed = failed_writes_during_moves(argv[1]);
  bench::goal("partitions idle time against one group", idle, bench::at_most(2));
  bench::goal("partitions writes of 64 callers against one group", callers, bench::at_least(0.4));
  bench::goal("partitions writes of 1024 in flight against one group", in_flight, bench::at_least(0.4));
  bench::goal("partitions failed writes during moves", {failed}, bench::at_most(0));
  bench::goal("partitions time of a local read against one group", read, bench::at_most(1.5));
} catch (const std::exception& failed) {
  std::fprintf(stderr, "%s\n", failed.what());
  return 1;
}
