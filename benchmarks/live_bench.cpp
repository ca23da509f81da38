// What 10,000 live sessions cost while nothing happens and when their process dies, and what a lock costs:
// three real processes on loopback, beside etcd's leases if there is an etcd. See benchmarks/README.md.

#include <algorithm>
#include <atomic>
#include <iostream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/confman.hpp"
#include "confman/lock.hpp"
#include "confman/transport/tcp_transport.hpp"
#include "members.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace {

using bench::child;
using bench::figure;
using bench::ratio;
using bench::shared_microseconds;

constexpr int sessions = 10'000;
constexpr auto time_to_live = std::chrono::seconds(10);
constexpr int contenders = 51;  // one has the lock, 50 wait

// --- a member -------------------------------------------------------------------------------------------

std::atomic<std::uint64_t> messages{0};

struct counted_transport : confman::tcp_transport {
  using confman::tcp_transport::tcp_transport;
  void send(confman::message&& m) {
    ++messages;
    confman::tcp_transport::send(std::move(m));
  }
};

// So many live sessions, each with a key.
std::string open(confman::any_config_map& map, int count, std::vector<confman::live_session>& all) {
  const auto begin = bench::clock::now();
  std::atomic<int> under_way{0}, failed{0};
  const auto end = [&](std::error_code error) {
    if (error) ++failed;
    --under_way;
  };
  for (int i = 0; i < count; ++i) {
    while (under_way >= 512) std::this_thread::sleep_for(std::chrono::microseconds(50));
    ++under_way;
    map.async_open_live(time_to_live, [&, i](std::error_code error, confman::live_session opened) {
      if (error) return end(error);
      confman::transaction t;
      t.owned_by(opened.id()).put(fmt::format("/live/{}", i), "here");
      all.push_back(std::move(opened));  // one thread runs the map's executor
      map.async_commit(t, [&](std::error_code put, const confman::commit_result&) { end(put); });
    });
  }
  while (under_way != 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return fmt::format("{} {}", failed.load(), bench::seconds_since(begin));
}

// Threads that take one lock again and again; when each had it: from and until.
std::string take_turns(confman::any_config_map& map, int threads, double seconds) {
  const auto begin = bench::clock::now();
  std::vector<std::string> said(static_cast<std::size_t>(threads));
  std::vector<std::thread> all;
  for (std::string& mine : said)
    all.emplace_back([&] {
      while (bench::seconds_since(begin) < seconds) {
        confman::held_lock lock = map.lock("/lock");
        const std::int64_t from = shared_microseconds();
        lock.release();
        mine += fmt::format(" {} {}", from, shared_microseconds());
      }
    });
  for (std::thread& t : all) t.join();
  std::string joined;
  for (const std::string& mine : said) joined += mine;
  return joined;
}

// Writes until so many keys of live sessions are gone: when the first and the last went, and the slowest
// write.
std::string see_them_end(confman::any_config_map& map, int count) {
  const auto begin = bench::clock::now();
  std::atomic<int> gone{0};
  std::atomic<double> first{0}, last{0};
  std::atomic<bool> ended{false};
  const confman::watch_handle watch = map.watch("/live/", [&](const confman::change_batch& batch) {
    if (batch.error) ended = true;
    last = bench::seconds_since(begin);
    if (gone == 0) first = last.load();
    gone += static_cast<int>(batch.changes.size());
  });
  double slowest = 0;
  while (gone < count && last < 60) {
    if (ended) throw std::runtime_error("the watch of /live/ has ended before all keys were gone");
    const auto start = bench::clock::now();
    map.put("/beside", "v");
    slowest = std::max(slowest, bench::microseconds_since(start));
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return fmt::format("{} {} {}", first.load(), last.load(), slowest);
}

double p50_of_puts(confman::any_config_map& map, double seconds) {
  return bench::latencies_of(seconds, [&] { map.put("/beside", "v"); }).percentile(0.5);
}

int serve(const std::vector<std::string>& arguments) {
  confman::basic_config_map<counted_transport, confman::file_storage> map(
      bench::member_options("live", arguments));
  if (!bench::start(map)) return 1;
  std::vector<confman::live_session> held;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string command, answer;
    int count = 0;
    double seconds = 0;
    words >> command >> count >> seconds;
    if (command == "open") answer = open(map, count, held);
    if (command == "turns") answer = take_turns(map, count, seconds);
    if (command == "ends") answer = see_them_end(map, count);
    if (command == "puts") answer = fmt::format("{}", p50_of_puts(map, seconds));
    if (command == "usage")
      answer =
          fmt::format("{} {} {}", bench::own_usage().processor, messages.load(), map.status().last.value());
    if (command == "leads") answer = bench::leads(map) ? "1" : "0";
    std::cout << answer << std::endl;
  }
  held.clear();
  return bench::stop(map);
}

// --- the measurement ------------------------------------------------------------------------------------

struct usage {
  double processor = 0, sent = 0, entries = 0;
};

usage ask_totals(child& of) {
  usage u;
  std::istringstream(of.ask("usage")) >> u.processor >> u.sent >> u.entries;
  return u;
}

// The processor time of each etcd, the leader first; nothing if it has lost leases.
std::vector<double> ask_etcd(const std::unique_ptr<child>& etcd) {
  std::vector<double> all;
  if (!etcd) return all;
  std::istringstream said(etcd->ask("usage"));
  for (double one = 0; said >> one;) all.push_back(one);
  return all;
}

// What all do in a second in which nobody asks for anything.
usage measure_quiet(bench::members& c, const std::unique_ptr<child>& etcd, const std::string& name,
                    double seconds) {
  std::vector<usage> before;
  for (auto& m : c.all()) before.push_back(ask_totals(*m));
  const std::vector<double> etcd_before = ask_etcd(etcd);
  std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
  const std::vector<double> etcd_after = ask_etcd(etcd);
  usage all;
  const char* const who[] = {"leader", "follower with the sessions", "other follower"};
  for (std::size_t i = 0; i < before.size(); ++i) {
    const usage after = ask_totals(*c.all()[i]);
    figure(fmt::format("{}: processor time, {}", name, who[i]),
           (after.processor - before[i].processor) * 1000 / seconds, "ms/s");
    all.sent += (after.sent - before[i].sent) / seconds;
    all.entries = std::max(all.entries, after.entries - before[i].entries);
  }
  figure(name + ": messages of all three", all.sent, "/s");
  for (std::size_t i = 0; i < std::min(etcd_before.size(), etcd_after.size()); ++i)
    figure(fmt::format("{}: processor time, etcd's {}", name, i == 0 ? "leader" : "follower"),
           (etcd_after[i] - etcd_before[i]) * 1000 / seconds, "ms/s");
  return all;
}

bool measure_sessions(const std::string& directory, double seconds, const std::unique_ptr<child>& etcd) {
  bench::members c(directory);
  child& owner = *c.all()[1];
  std::this_thread::sleep_for(std::chrono::seconds(10));  // after the start, files are made ready for the log
  const usage without = measure_quiet(c, etcd, "no sessions", seconds);
  double failed = 0, took = 0;
  std::istringstream(owner.ask(fmt::format("open {}", sessions))) >> failed >> took;
  if (failed != 0) throw std::runtime_error("not all sessions were opened");
  figure("10,000 sessions opened, each with a key", took, "s");
  if (etcd) {
    const std::string granted = etcd->ask(fmt::format("open {} {}", sessions, time_to_live.count()));
    figure("10,000 leases of etcd granted, each with a key", std::stod(granted), "s");
  }
  const usage with = measure_quiet(c, etcd, "10,000 sessions", seconds);
  bool kept = ratio("entries written while nothing happens", without.entries + with.entries, 0, true);
  kept &= ratio("messages with 10,000 sessions / without", with.sent / without.sent, 1.2, true);

  c.leader().tell(fmt::format("ends {}", sessions));
  owner.kill_now();
  double first = 0, last = 0, slowest = 0;
  std::istringstream(c.leader().answer()) >> first >> last >> slowest;
  figure("their process is killed: the first key goes after", first, "s");
  figure("  all have gone", (last - first) * 1000, "ms later");
  figure("  slowest write meanwhile", slowest / 1000, "ms");
  return kept;
}

// From one holder's release to the next one's lock, and from lock to lock.
std::pair<double, double> measure_turns(const std::vector<child*>& where, int threads, double seconds) {
  for (std::size_t i = 0; i < where.size(); ++i)
    where[i]->tell(fmt::format("turns {} {}", threads / static_cast<int>(where.size()), seconds));
  std::vector<std::pair<double, double>> turns;
  for (child* const c : where) {
    std::istringstream said(c->answer());
    for (std::pair<double, double> t; said >> t.first >> t.second;) turns.push_back(t);
  }
  std::sort(turns.begin(), turns.end());
  bench::samples hand_over, cycle;
  for (std::size_t i = 1; i < turns.size(); ++i) {
    hand_over.values.push_back(turns[i].first - turns[i - 1].second);
    cycle.values.push_back(turns[i].first - turns[i - 1].first);
  }
  return {hand_over.percentile(0.5), cycle.percentile(0.5)};
}

bool measure_locks(const std::string& directory, double seconds) {
  bench::members c(directory);
  const double put = std::stod(c.leader().ask(fmt::format("puts 0 {}", seconds)));
  const double alone = measure_turns({&c.leader()}, 1, seconds).second;
  const double waited =
      measure_turns({c.all()[0].get(), c.all()[1].get(), c.all()[2].get()}, contenders, seconds).first;
  figure("a put, p50", put, "us");
  figure("a lock and its release, nobody else wants it, p50", alone, "us");
  figure("from a release to the next of 50 who wait, p50", waited, "us");
  const bool kept = ratio("a lock and its release / a put", alone / put, 3, true);
  return ratio("a hand-over among 50 who wait / a put", waited / put, 3, true) && kept;
}

}  // namespace

int main(int count, char** arguments) try {
  const std::string role = count > 0 ? arguments[0] : "";
  if (role == "member" && count == 4) return serve({arguments, arguments + count});
  if (count != 3 && count != 4) {
    std::cerr << "usage: confman_live_bench DIRECTORY SECONDS_PER_FIGURE [benchmarks/etcd_leases.py]\n";
    return 2;
  }
  const std::string directory = arguments[1];
  std::unique_ptr<child> etcd;
  if (count == 4) {
    etcd = std::make_unique<child>(std::vector<std::string>{"python3", arguments[3]}, "python3");
    if (const std::string said = etcd->answer(); said.rfind("started", 0) != 0) {
      std::cout << "without etcd: " << said << '\n';
      etcd.reset();
    }
  }
  const double seconds = std::stod(arguments[2]);
  const bool kept = measure_sessions(directory + "/sessions", seconds, etcd);
  etcd.reset();
  return measure_locks(directory + "/locks", seconds) && kept ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "confman_live_bench: " << error.what() << '\n';
  return 2;
}
