// Three real processes that hold a large state: what snapshots, a wiped member, a restart and one very large
// value cost those who write meanwhile, and how much memory each member needs. See benchmarks/README.md.
#include <atomic>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "confman/confman.hpp"
#include "confman/detail/map/upload_progress.hpp"
#include "members.hpp"
#include "require.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using bench::child;
using bench::figure;
using bench::members;
using bench::ratio;
using bench::seconds_since;
using confman::config_map;

constexpr std::size_t mebibyte = std::size_t{1} << 20;
constexpr int writers = 8;

// --- a member -------------------------------------------------------------------------------------------

// Small keys with `value_bytes` each, then large values up to `total` bytes in all.
std::string fill(config_map& map, std::size_t keys, std::size_t value_bytes, std::size_t total) {
  std::atomic<std::size_t> open{0}, failed{0};
  const std::string value(value_bytes, 'v');
  for (std::size_t i = 0; i < keys; ++i) {
    while (open >= 4096) std::this_thread::sleep_for(std::chrono::microseconds(50));
    ++open;
    map.async_put(fmt::format("/state/small/{:012}", i), value, [&](std::error_code error, const auto&) {
      if (error) ++failed;
      --open;
    });
  }
  while (open != 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  std::size_t have = keys * (value_bytes + 25);
  const std::size_t sizes[] = {100, 50, 20, 10};
  for (std::size_t n = 0; have < total; ++n) {
    const std::size_t size = std::min(sizes[n % 4] * mebibyte, std::max(total - have, mebibyte));
    std::error_code error;
    map.put(fmt::format("/state/large/{}", n), std::string(size, static_cast<char>('a' + n % 26)), error);
    if (error) return "fill: " + error.message();
    have += size;
  }
  return failed == 0 ? "ok" : fmt::format("fill: {} writes failed", failed.load());
}

// Blocking writers until told to stop; the answer has their latencies.
class load {
 public:
  explicit load(config_map& map) {
    for (int w = 0; w < writers; ++w)
      threads_.emplace_back([this, &map, w] {
        const std::string value(256, 'w');
        for (std::size_t i = 0; !stop_; ++i) {
          const auto start = bench::clock::now();
          std::error_code error;
          map.put(fmt::format("/state/load/{}/{}", w, i % 1000), value, error);
          if (error) ++errors_;
          latencies_[static_cast<std::size_t>(w)].values.push_back(bench::microseconds_since(start));
        }
      });
  }
  std::string end() {
    stop_ = true;
    for (std::thread& t : threads_) t.join();
    bench::samples all;
    for (const bench::samples& s : latencies_) all.merge(s);
    const double p50 = all.percentile(0.5), p99 = all.percentile(0.99), most = all.percentile(1);
    return fmt::format("ok {} {} {} {} {}", all.values.size(), errors_.load(), p50, p99, most);
  }

 private:
  std::atomic<bool> stop_{false};
  std::atomic<std::size_t> errors_{0};
  bench::samples latencies_[writers];
  std::vector<std::thread> threads_;
};

std::string obey(config_map& map, std::unique_ptr<load>& writing, const std::string& line) {
  std::istringstream words(line);
  std::string command;
  std::size_t number = 0, value_bytes = 0, total = 0;
  words >> command >> number >> value_bytes >> total;
  const confman::node_status s = map.status();
  if (command == "leads") return bench::leads(map) ? "1" : "0";
  if (command == "votes") return s.members.is_voter(s.id) ? "1" : "0";
  if (command == "term") return std::to_string(s.term.value());
  if (command == "commit") return std::to_string(s.commit.value());
  if (command == "applied") return std::to_string(s.applied.value());
  if (command == "memory")
    return fmt::format("{} {}", bench::peak_mebibytes(), map.snapshot().approximate_bytes());
  if (command == "load") return writing = std::make_unique<load>(map), "ok";
  if (command == "unload") {
    const std::string said = writing->end();
    writing.reset();
    return said;
  }
  if (command == "snapshot") {
    const auto taken = map.take_snapshot();
    return taken ? "ok" : taken.error().what;
  }
  if (command == "fill") return fill(map, number, value_bytes, total);
  if (command == "large") {
    std::error_code error;
    map.put("/state/one_large_value", std::string(number * mebibyte, 'L'), error);
    return error ? error.message() : "ok";
  }
  if (command == "remove") {
    confman::member_change change;
    change.what = confman::member_change::action::remove;
    change.who.id = confman::node_id(number);
    const confman::failure failed = map.change_members({change});
    return failed ? failed.what : "ok";
  }
  return "unknown command " + command;
}

// member ID FIRST_PORT DIRECTORY patient|usual [join]
int serve(const std::vector<std::string>& arguments) {
  confman::options o = bench::member_options("state bench", arguments);
  o.join = arguments.back() == "join";
  o.request_timeout = std::chrono::minutes(5);
  if (arguments[4] == "patient") o.election_timeout = std::chrono::seconds(3);
  config_map map(o);
  if (!bench::start(map)) return 1;
  std::unique_ptr<load> writing;
  bench::answer_lines([&](const std::string& line) { return obey(map, writing, line); });
  if (writing) (void)writing->end();
  return bench::stop(map);
}

// --- the measurement ------------------------------------------------------------------------------------

// These are places in members::all().
constexpr std::size_t follower = 1, other_follower = 2;

struct latencies {
  double count = 0, errors = 0, p50 = 0, p99 = 0, most = 0;
};

std::uint64_t term_of(members& c) {
  return std::stoull(c.all()[follower]->ask("term"));
}

void wait_until_applied(members& c, child& member, const std::string& otherwise) {
  const std::uint64_t target = std::stoull(c.leader().ask("commit"));
  bench::require_within(10min, 10ms, otherwise, [&] { return std::stoull(member.ask("applied")) >= target; });
}

bool no_long_write = true;  // A write that takes an election timeout looks like an outage to its caller.

// Runs `body` while the leader is written to, at least `seconds` long.
template <class Body>
latencies under_load(members& c, const std::string& name, double seconds, Body body) {
  c.leader().demand("load");
  const auto begin = bench::clock::now();
  body();
  while (seconds_since(begin) < seconds) ::usleep(10'000);
  std::istringstream said(c.leader().ask("unload"));
  std::string ok;
  latencies l;
  said >> ok >> l.count >> l.errors >> l.p50 >> l.p99 >> l.most;
  figure(name + ": writes", l.count / seconds_since(begin), "/s");
  figure("  p50", l.p50, "us");
  figure("  p99", l.p99, "us");
  no_long_write &= ratio("  longest, ms", l.most / 1000, 300, true);
  if (l.errors != 0) throw std::runtime_error(name + ": writes failed");
  return l;
}

std::uint64_t elections = 0;

bool same_term(members& c, std::uint64_t term, const std::string& what) {
  const std::uint64_t more = term_of(c) - term;
  elections += more;
  if (more != 0) c.find_leader();
  return ratio("elections " + what, static_cast<double>(more), 0, true);
}

bool snapshots_beside_writes(members& c, std::size_t megabytes) {
  const std::uint64_t term = term_of(c);
  // A member removes the older snapshot and log files after it has answered.
  const auto await_removals = [] { std::this_thread::sleep_for(5s); };
  // This phase comes first, so that it includes the snapshots and the smaller segments that follow the fill.
  const latencies all = under_load(c, "snapshot on all three at once", 10, [&] {
    for (const auto& member : c.all()) member->tell("snapshot");
    for (const auto& member : c.all())
      if (const std::string said = member->answer(); said != "ok")
        throw std::runtime_error("snapshot: " + said);
    await_removals();
  });
  const latencies quiet = under_load(c, "no snapshot", 5, [] {});
  double snapshot_us = 0;
  const latencies one = under_load(c, "snapshot on the leader", 5, [&] {
    const auto begin = bench::clock::now();
    // The blocking snapshot command runs beside the writers' threads.
    c.leader().demand("snapshot");
    snapshot_us = bench::microseconds_since(begin);
    figure("snapshot of the leader", snapshot_us / 1e6, "s");
    await_removals();
  });
  bool kept = same_term(c, term, "during snapshots");
  // A snapshot is synced in steps of 1 MiB, and a write should wait for at most one of them. A step's time
  // depends on the disk's bandwidth, and the quiet p99 on its latency, so the ratios of p99 have no bound.
  const double step_us = snapshot_us / static_cast<double>(megabytes);
  kept &= ratio("p99 with a snapshot - without, in steps of 1 MiB", (one.p99 - quiet.p99) / step_us, 1, true);
  figure("p99 with a snapshot / without", one.p99 / quiet.p99, "times");
  figure("p99 with three at once on one disk / without", all.p99 / quiet.p99, "times");
  return kept;
}

bool large_value_beside_writes(members& c) {
  const std::uint64_t term = term_of(c);
  const latencies quiet = under_load(c, "no large value", 5, [] {});
  double upload_us = 0;
  const latencies busy = under_load(c, "a value of 100 MiB through a follower", 0, [&] {
    const auto begin = bench::clock::now();
    c.all()[follower]->demand("large 100");
    upload_us = bench::microseconds_since(begin);
    figure("value of 100 MiB", upload_us / 1e6, "s");
  });
  bool kept = same_term(c, term, "during a large value");
  // A small write waits behind the pieces in flight, which the upload's window limits (ADR 51). That time
  // depends on bandwidth, and the p99 without a large value on the disk's latency, so their ratio has no
  // bound.
  const double piece_us = upload_us * confman::max_piece_bytes / (100 * mebibyte);
  kept &= ratio("p99 beside a large value - without, in pieces", (busy.p99 - quiet.p99) / piece_us,
                confman::detail::max_upload_window, true);
  return kept;
}

// A follower loses its disk: removed, wiped, taken in again, while the leader is written to.
bool wiped_member(members& c) {
  const std::uint64_t term = term_of(c);
  under_load(c, "a wiped member comes back", 0, [&] {
    const auto begin = bench::clock::now();
    c.leader().demand("remove " + c.id(other_follower));
    c.all()[other_follower]->kill_now();
    std::filesystem::remove_all(c.directory(other_follower));
    child& wiped = c.revive(other_follower, {"join"});
    bench::require_within(10min, 10ms, "the wiped member is not a voter again",
                          [&] { return wiped.ask("votes") == "1"; });
    figure("a wiped member is a voter again", seconds_since(begin), "s");
  });
  wait_until_applied(c, *c.all()[other_follower], "the wiped member has not caught up");
  return same_term(c, term, "while a wiped member comes back");
}

void restart(members& c) {
  c.all()[follower]->demand("snapshot");
  under_load(c, "before a restart", 2, [] {});
  c.all()[follower]->kill_now();
  const auto begin = bench::clock::now();
  child& restarted = c.revive(follower);
  figure("restart from snapshot and log: takes part", seconds_since(begin), "s");
  wait_until_applied(c, restarted, "the restarted member has not caught up");
  figure("restart from snapshot and log: caught up", seconds_since(begin), "s");
}

bool memory(members& c) {
  std::map<std::string, std::string> by_id;
  for (std::size_t place = 0; place < c.all().size(); ++place)
    by_id[c.id(place)] = c.all()[place]->ask("memory");
  bool kept = true;
  for (const auto& [id, answer] : by_id) {
    std::istringstream said(answer);
    double peak = 0, state = 0;
    said >> peak >> state;
    state /= static_cast<double>(mebibyte);
    figure(fmt::format("member {}: state", id), state, "MiB");
    figure(fmt::format("member {}: peak memory", id), peak, "MiB");
    kept &= ratio(fmt::format("member {}: peak memory / state", id), peak / state, 2.2, true);
  }
  return kept;
}

bool measure(const std::string& directory, std::size_t megabytes, bool patient) {
  members c(directory, 3, {patient ? "patient" : "usual"});
  const std::size_t keys = megabytes >= 1024 ? 1'000'000 : megabytes * 900;
  const std::uint64_t term = std::stoull(c.leader().ask("term"));
  const auto begin = bench::clock::now();
  c.leader().demand(fmt::format("fill {} 300 {}", keys, megabytes * mebibyte));
  figure(fmt::format("filled: {} keys, {} MiB", keys, megabytes), seconds_since(begin), "s");
  for (const auto& member : c.all())
    wait_until_applied(c, *member, "a member has not caught up with the fill");
  bool kept = same_term(c, term, "during the fill");
  kept &= snapshots_beside_writes(c, megabytes);
  kept &= large_value_beside_writes(c);
  kept &= wiped_member(c);
  restart(c);
  kept &= memory(c);
  return kept && no_long_write;
}

}  // namespace

int main(int count, char** arguments) try {
  const std::string role = count > 0 ? arguments[0] : "";
  if (role == "member" && count >= 5) return serve({arguments, arguments + count});
  const bool smoke = count == 4 && std::string(arguments[3]) == "--smoke";
  if (count < 2 || (count > 3 && !smoke)) {
    std::cerr << "usage: confman_state_bench DIRECTORY [MEGABYTES, 1024] [--smoke]\n"
                 "--smoke: only an election or a failure counts, not how long anything takes, and the\n"
                 "         members wait for three seconds before an election, since others use the machine\n";
    return 2;
  }
  const bool kept = measure(arguments[1], count >= 3 ? std::stoull(arguments[2]) : 1024, smoke);
  return smoke ? elections == 0 ? 0 : 1 : kept ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "confman_state_bench: " << error.what() << '\n';
  return 2;
}
