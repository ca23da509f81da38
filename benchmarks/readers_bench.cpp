// Real readers on loopback, in a tree: how soon they have a change, also while relays die, and what they cost
// the leader.
//
//   confman_readers_bench [READERS [ROUNDS]]      500 and 5 unless said
//
// Each member and each relay is a process, and so is each group of 48 other readers. One reader in 25 is a
// relay. All know only the members' addresses.
#include "confman/reader.hpp"
#include "lib/temporary_directory.hpp"

#include <sys/prctl.h>

#include <asio/executor_work_guard.hpp>
#include <atomic>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <list>
#include <map>
#include <sstream>
#include <thread>

#include "goal.hpp"
#include "members.hpp"
#include "require.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using bench::require;
using words = std::vector<std::string>;

// The same in all processes of a machine.
double now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::vector<double> numbers_in(const std::string& line) {
  std::istringstream in(line);
  return {std::istream_iterator<double>(in), {}};
}

// --- the children

// member ID FIRST_PORT DIRECTORY
void be_member(const words& given) {
  confman::options o = bench::member_options("bench", given);
  o.election_timeout = 2s;  // the readers share the processors
  o.segment_bytes = 1 << 20;
  confman::config_map map(o);
  if (!bench::start(map)) return;
  require(map.wait_until_ready(60s));
  for (std::string order; std::getline(std::cin, order);) {
    const double began = now();
    const bench::usage before = bench::own_usage();
    if (order == "leads") {
      std::printf("%d\n", map.status().role == confman::role::leader);
    } else if (order == "change") {
      std::printf("%f %llu\n", began, static_cast<unsigned long long>(map.put("/change", "").revision));
    } else {
      constexpr int writes = 40;
      for (int i = 0; i < writes; ++i, std::this_thread::sleep_for(50ms)) map.put("/load", std::to_string(i));
      std::printf("%f %llu\n", (bench::own_usage() - before).processor / writes,
                  static_cast<unsigned long long>(map.metrics().client_connections));
    }
    std::fflush(stdout);
  }
}

struct observed_reader {
  observed_reader(asio::io_context& io, const confman::reader_options& o) : map(io, o) {
    require(map.start());
  }
  void observe() {
    require(map.wait_until_ready(120s));
    watch = map.watch("/change", confman::across_snapshots, [this](const confman::change_batch& batch) {
      if (batch.error) return void(std::fprintf(stderr, "%s\n", batch.error.what.c_str()));
      told_at = now();
      revision = static_cast<double>(batch.last);
    });
  }

  std::atomic<double> told_at{0};
  std::atomic<double> revision{0};
  confman::reader map;
  confman::watch_handle watch;
};

// relay|readers COUNT ADDRESS...
void be_readers(const words& given) {
  confman::reader_options o;
  o.addresses.assign(given.begin() + 3, given.end());
  if (given[1] == "relay") o.listen = "127.0.0.1:0";
  asio::io_context io;
  const auto work = asio::make_work_guard(io);
  std::thread([&io] { io.run(); }).detach();
  std::list<observed_reader> all;
  for (int i = std::stoi(given[2]); i != 0; --i) all.emplace_back(io, o);
  for (observed_reader& each : all) each.observe();
  for (std::string order; std::getline(std::cin, order);) {
    for (const observed_reader& each : all)
      if (order == "depths")
        std::printf("%u ", each.map.status().depth);
      else if (order == "feeds")
        std::printf("%zu ", each.map.status().readers);
      else  // when it was told of this revision
        std::printf("%f ", each.revision >= std::stod(order) ? each.told_at.load() : 1e18);
    std::printf("\n");
    std::fflush(stdout);
  }
  std::_Exit(0);
}

// --- the parent

class tree {
 public:
  explicit tree(const std::string& directory) : members_(directory), addresses_(members_.addresses()) {
    std::ranges::sort(addresses_);  // The order must not tell the readers which member leads.
  }

  // Starts what is missing to so many readers, and gives the tree time to settle.
  void grow_to(std::size_t readers) {
    const std::size_t relays = std::max<std::size_t>(readers / 25, 2);
    while (relays_.size() < relays) (void)start(relays_, {"relay", "1"}).ask("depths");
    while (leaves_ + relays < readers) {
      const std::size_t more = std::min<std::size_t>(readers - relays - leaves_, 48);
      (void)start(groups_, {"readers", std::to_string(more)}).ask("depths");
      leaves_ += more;
    }
    std::this_thread::sleep_for(3s);
  }

  void print_shape() {
    std::map<double, int> at;
    for (const double depth : ask_readers("depths")) ++at[depth];
    std::printf("%zu readers, %zu of them relays:", leaves_ + relays_.size(), relays_.size());
    for (const auto& [depth, count] : at) std::printf("  %d at depth %.0f", count, depth);
    std::printf("\n");
  }

  // The leader's processor time for one of 20 writes in a second, with all else that it does meanwhile.
  double seconds_for_write() {
    const std::vector<double> load = numbers_in(leader().ask("load"));
    std::printf("  the leader takes %.0f us for a write, and has %.0f connections of readers\n",
                load[0] * 1e6, load[1]);
    return load[0];
  }

  // The share of the living readers that have a change within a second after its write began. With `deaths`
  // the tenth of the relays that feeds the most ends just before: every other falls silent, and the rest is
  // killed.
  double share_in_time(bool deaths) {
    bench::child& writer = leader();
    std::list<bench::child> dead;
    double orphans = 0;
    while (deaths && dead.size() * 10 < relays_.size() + dead.size()) {
      std::multimap<double, std::list<bench::child>::iterator> by_readers;
      for (auto each = relays_.begin(); each != relays_.end(); ++each)
        by_readers.emplace(std::stod(each->ask("feeds")), each);
      orphans += by_readers.rbegin()->first;
      dead.splice(dead.end(), relays_, by_readers.rbegin()->second);
    }
    bool silently = false;
    for (bench::child& each : dead) ::kill(each.pid(), (silently = !silently) ? SIGSTOP : SIGKILL);
    const std::vector<double> change = numbers_in(writer.ask("change"));
    std::this_thread::sleep_for(1500ms);
    std::vector<double> told = ask_readers(std::to_string(change[1]));
    for (bench::child& each : dead) each.kill_now();
    std::ranges::sort(told);
    const auto in_time = std::ranges::upper_bound(told, change[0] + 1) - told.begin();
    const auto milliseconds = [&](std::size_t percent) {
      return std::min((told[(told.size() - 1) * percent / 100] - change[0]) * 1000, 9999.0);
    };
    std::printf("  %zu relays with %.0f readers die: %td of %zu within 1 s; median %.1f ms, 99 %% %.1f ms\n",
                dead.size(), orphans, in_time, told.size(), milliseconds(50), milliseconds(99));
    return static_cast<double>(in_time) / static_cast<double>(told.size());
  }

 private:
  bench::child& start(std::list<bench::child>& among, words arguments) {
    arguments.insert(arguments.begin(), "confman_readers_bench");
    arguments.insert(arguments.end(), addresses_.begin(), addresses_.end());
    return among.emplace_back(arguments);
  }
  bench::child& leader() {
    members_.find_leader();
    return members_.leader();
  }
  std::vector<double> ask_readers(const std::string& order) {
    std::string answers;
    for (std::list<bench::child>* const some : {&relays_, &groups_})
      for (bench::child& each : *some) answers += each.ask(order);
    return numbers_in(answers);
  }

  bench::members members_;
  words addresses_;
  std::list<bench::child> relays_, groups_;
  std::size_t leaves_ = 0;
};

void measure(const std::string& directory, std::size_t readers, int rounds) {
  tree all(directory);
  std::vector<double> few, work, calm, dying;
  all.grow_to(readers / 5);
  all.print_shape();
  for (int i = 0; i < rounds; ++i) few.push_back(all.seconds_for_write());
  all.grow_to(readers);
  all.print_shape();
  for (const double before : few) work.push_back(all.seconds_for_write() / before);
  for (int i = 0; i < rounds; ++i) calm.push_back(all.share_in_time(false));
  for (int i = 0; i < rounds; ++i) {
    if (i != 0) all.grow_to(readers);
    dying.push_back(all.share_in_time(true));
  }
  all.print_shape();
  bench::goal("readers share within a second", calm, bench::at_least(0.99));
  bench::goal("readers share within a second with relays dying", dying, bench::at_least(0.99));
  bench::goal("readers leader time for a write with five times as many", work, bench::at_most(1.25));
}

}  // namespace

int main(int argc, char** argv) {
  const words given(argv, argv + argc);
  try {
    if (argc > 3) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // a stopped relay wouldn't notice the end of its input
      return given[0] == "member" ? be_member(given) : be_readers(given), 0;
    }
    const int readers = argc > 1 ? std::stoi(given[1]) : 500, rounds = argc > 2 ? std::stoi(given[2]) : 5;
    if (readers < 20 || rounds < 1) throw std::runtime_error("give at least 20 readers, and 1 round");
    const confman::testing::temporary_directory directory(std::filesystem::temp_directory_path(),
                                                          "confman-readers-");
    measure(directory.path(), static_cast<std::size_t>(readers), rounds);
  } catch (const std::exception& error) {
    std::cerr << "confman_readers_bench [READERS [ROUNDS]]: " << error.what() << "\n";
    return 1;
  }
}
