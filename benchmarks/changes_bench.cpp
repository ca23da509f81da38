// This benchmark measures what safe changes cost a program with 500 settings and a closed directory.
//
//   confman_changes_bench DIRECTORY writes [ROUNDS [SECONDS]]    plain writes with and without the opt-in
//   confman_changes_bench DIRECTORY control [ROUNDS [SECONDS]]   the same, but neither cluster opts in
//   confman_changes_bench DIRECTORY wait [READERS [ROUNDS]]      the duration of `confman put --wait`
//
// The defaults are 12 rounds with turns of 0.2 s, and 500 readers with 9 rounds.
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>

#include <array>
#include <cmath>
#include <list>
#include <numeric>
#include <thread>
#include <utility>

#include "confman/client.hpp"
#include "confman/reader.hpp"
#include "confman/setting.hpp"
#include "goal.hpp"
#include "in_flight.hpp"
#include "lib/temporary_directory.hpp"
#include "members.hpp"
#include "puts.hpp"
#include "require.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using bench::require;
using words = std::vector<std::string>;

// --- the program

constexpr std::size_t setting_count = 500, writes_in_flight = 1024;

// A catalog omits dynamic keys, so the keys must be constants.
template <std::size_t Index>
constexpr char constant_key[] = {
    '/', 's', 'h', 'o', 'p', '/', '0' + Index / 100, '0' + Index / 10 % 10, '0' + Index % 10, '\0'};

void declare(std::list<confman::setting<int>>& all, const confman::setting_key& key) {
  all.emplace_back(key, 0, confman::setting_rules<int>{.min = 0, .description = "A limit of the shop"});
}
template <std::size_t Index>
void declare_one(std::list<confman::setting<int>>& all) {
  declare(all, constant_key<Index>);
}
template <std::size_t... Index>
std::list<confman::setting<int>> declare_all(std::index_sequence<Index...>) {
  std::list<confman::setting<int>> all;
  for (const auto one : {&declare_one<Index>...}) one(all);
  return all;
}

confman::process_options opt_in() {
  return {.program = "shop", .version = "1.0", .closed = {"/shop/"}, .health = [] { return ""; }};
}

// member ID FIRST_PORT DIRECTORY in|out
void be_member(const words& given) {
  const auto settings = declare_all(std::make_index_sequence<setting_count>());
  confman::options o = bench::member_options("bench", given);
  o.election_timeout = 2s;  // Other processes share the processors.
  // Throttling would make the clients' batches, and so the cost of a write, depend on the recent past.
  o.clients.time_percent = o.clients.busy_time_percent = 100;
  o.clients.max_requests_per_connection = writes_in_flight;
  if (given[4] == "in") o.process = opt_in();
  confman::config_map map(o);
  require(map.attach(confman::settings::of_process()));
  if (!bench::start(map)) return;
  for (std::string order; std::getline(std::cin, order); std::fflush(stdout)) {
    if (order == "leads") {
      fmt::print("{:d}\n", bench::leads(map));
    } else if (order == "processes") {
      const confman::metrics now = map.metrics();
      fmt::print("{}\n", now.catalogs == 0 ? 0 : now.live_processes);
    } else if (order == "fill") {  // Each setting gets a value, and a history if the cluster keeps one.
      for (int version = 1; version <= 8; ++version) {
        confman::transaction t;
        for (std::size_t i = 0; i < setting_count; ++i)
          t.put(fmt::format("/shop/{:03}", i), std::to_string(version));
        map.commit(t.note("bench", "a change"));
      }
      fmt::print("{}\n", map.metrics().format);
    } else {
      const auto [rate, count] =
          bench::write_for(map, {.clients = writes_in_flight, .seconds = std::stod(order)});
      fmt::print("{} {}\n", rate, count);
    }
  }
}

// reader|relay ADDRESS...
void be_reader(const words& given) {
  // Readers stand for other machines. At equal priority they starve the members' threads for clients.
  (void)::setpriority(PRIO_PROCESS, 0, 19);
  const auto settings = declare_all(std::make_index_sequence<setting_count>());
  confman::reader map({.addresses = {given.begin() + 1, given.end()},
                       .listen = given[0] == "relay" ? "127.0.0.1:0" : "",
                       .process = opt_in()});
  require(map.attach(confman::settings::of_process()));
  require(map.start());
  require(map.wait_until_ready(120s));
  bench::answer_lines([&](const std::string&) { return *settings.front(); });
}

// --- plain writes

class cluster {
 public:
  cluster(const std::string& directory, bool opts_in) : members(directory, 3, {opts_in ? "in" : "out"}) {
    if (opts_in) await_processes(3);
    const std::string format = members.leader().ask("fill");
    if ((format == "3") != opts_in) throw std::runtime_error("the cluster has the format " + format);
  }

  void await_processes(std::size_t count) {
    bench::require_within(120s, 50ms, "timed out before all processes had reported",
                          [&] { return std::stoul(members.leader().ask("processes")) == count; });
  }

  // Returns the writes per second, and the three members' CPU time for a write in microseconds.
  std::pair<double, double> turn(confman::client* client, double seconds) {
    const double before = cpu_time();
    double rate = 0, count = 0;
    if (client)
      std::tie(rate, count) = bench::write_for(*client, {.clients = writes_in_flight, .seconds = seconds});
    else
      std::istringstream(members.leader().ask(std::to_string(seconds))) >> rate >> count;
    std::this_thread::sleep_for(20ms);  // The followers apply the last writes.
    return {rate, (cpu_time() - before) / 1000 / count};
  }

  bench::members members;

 private:
  double cpu_time() {
    double sum = 0;
    for (const auto& member : members.all())
      if (clockid_t id{}; ::clock_getcpuclockid(member->pid(), &id) == 0) sum += bench::cpu_ns(id);
    return sum;
  }
};

// Each of these has one ratio for each round, of the cluster that opts in to the other one.
struct ratios {
  std::vector<double> rate, cpu_time;
};

// Short turns follow each other closely, so that both see the same load on the machine. The median of their
// ratios ignores the turns that a snapshot or another program has disturbed.
void compare(const std::array<cluster*, 2>& both, bool clients, double seconds, ratios& into) {
  std::array<std::unique_ptr<confman::client>, 2> client;
  for (std::size_t i = 0; i < 2; ++i) {
    if (clients) {
      confman::client_options o{.addresses = {both[i]->members.addresses().front()}, .request_timeout = 60s};
      o.learn_members = false;  // It stays with the leader.
      client[i] = std::make_unique<confman::client>(o);
    }
    (void)both[i]->turn(client[i].get(), 3 * seconds);  // This creates the keys, and warms the caches.
  }
  bench::repeated rate, cpu_time, plain_rate, plain_cpu_time;
  for (std::size_t pair = 0; pair < 10; ++pair) {
    std::array<std::pair<double, double>, 2> got;
    for (const std::size_t i : {pair % 2, 1 - pair % 2}) got[i] = both[i]->turn(client[i].get(), seconds);
    rate.add(got[1].first / got[0].first);
    cpu_time.add(got[1].second / got[0].second);
    plain_rate.add(got[0].first);
    plain_cpu_time.add(got[0].second);
  }
  into.rate.push_back(rate.median());
  into.cpu_time.push_back(cpu_time.median());
  fmt::print("  {:<7} {:>7.0f} writes/s x {:.3f}   {:>7.2f} us of CPU time x {:.3f}\n",
             clients ? "clients" : "host", plain_rate.median(), rate.median(), plain_cpu_time.median(),
             cpu_time.median());
  std::fflush(stdout);
}

void report(const std::string& name, const std::vector<double>& rounds, bench::limit wanted) {
  const auto count = static_cast<double>(rounds.size());
  const double mean = std::accumulate(rounds.begin(), rounds.end(), 0.0) / count;
  double squares = 0;
  for (const double each : rounds) squares += (each - mean) * (each - mean);
  if (count > 1)
    fmt::print("{}: mean {:.3f}, standard error {:.3f}\n", name, mean,
               std::sqrt(squares / (count - 1) / count));
  bench::goal(name, rounds, wanted);
}

// Each round has new processes, because their memory layout alone can change the speed by some percent.
void measure_writes(const std::string& directory, bool control, int rounds, double seconds) {
  ratios host, clients;
  for (int round = 0; round < rounds; ++round) {
    std::filesystem::remove_all(directory);
    const bool swapped = round % 2 == 1;
    cluster first(directory + "/first", swapped && !control),
        second(directory + "/second", !swapped && !control);
    const std::array both{swapped ? &second : &first, swapped ? &first : &second};
    compare(both, true, seconds, clients);
    compare(both, false, seconds, host);
  }
  const std::string name = control ? "control " : "opt-in ";
  report(name + "host write rate", host.rate, bench::at_least(0.97));
  report(name + "host CPU time per write", host.cpu_time, bench::at_most(1.03));
  report(name + "client write rate", clients.rate, bench::at_least(0.97));
  report(name + "client CPU time per write", clients.cpu_time, bench::at_most(1.03));
}

// --- put --wait

double put_and_wait(const words& addresses, int value, std::size_t processes) {
  const std::string members = addresses.at(0) + "," + addresses.at(1) + "," + addresses.at(2);
  const auto begin = bench::clock::now();
  bench::child command(
      {"confman", "put", constant_key<0>, std::to_string(value), "--wait", "60s", "-a", members},
      COMMAND_LINE);
  (void)command.answer();  // This line has the revision.
  std::string said = command.answer();
  std::erase(said, ',');  // It groups digits.
  if (said != fmt::format("{} processes use it", processes))
    throw std::runtime_error("the command line says: " + said);
  return bench::seconds_since(begin);
}

void measure_wait(const std::string& directory, std::size_t count, int rounds) {
  bench::raise_file_limit();
  cluster source(directory, true);
  const words addresses = source.members.addresses();
  std::list<bench::child> readers;
  while (readers.size() < count) {
    words arguments{readers.size() <= count / 25 ? "relay" : "reader"};
    arguments.insert(arguments.end(), addresses.begin(), addresses.end());
    readers.emplace_back(arguments);
    if (readers.size() % 20 == 0) (void)readers.back().ask("value");  // About 20 start at a time.
  }
  source.await_processes(count + 3);
  std::this_thread::sleep_for(3s);  // The tree of relays settles.

  std::vector<double> idle, repeated;
  for (int round = 0, value = 100; round < rounds; ++round) {
    // Reports are at least a second apart, so a change that closely follows another one takes longer.
    std::this_thread::sleep_for(2s + 1000ms * round / rounds);
    idle.push_back(put_and_wait(addresses, ++value, count + 3));
    repeated.push_back(put_and_wait(addresses, ++value, count + 3));
    for (bench::child& reader : readers)
      if (reader.ask("value") != std::to_string(value))
        throw std::runtime_error("the command has returned, but a reader has an old value");
  }
  bench::goal(fmt::format("seconds of put --wait over {} readers", count), idle, bench::at_most(2));
  bench::goal("seconds of put --wait right after another", repeated, bench::at_most(2));
  for (bench::child& reader : readers) reader.kill_now();
}

void measure(const std::string& directory, const words& given) {
  const auto number = [&](std::size_t at, double usual) {
    const double value = at < given.size() ? std::stod(given[at]) : usual;
    if (!(value > 0 && value <= 1e6))
      throw std::runtime_error("each number must be above 0, and at most 1e6");
    return value;
  };
  const auto whole = [&](std::size_t at, int usual) {
    return static_cast<int>(std::ceil(number(at, usual)));
  };
  if (given[2] == "wait")
    return measure_wait(directory, static_cast<std::size_t>(whole(3, 500)), whole(4, 9));
  measure_writes(directory, given[2] == "control", whole(3, 12), number(4, 0.2));
}

}  // namespace

int main(int argc, char** argv) {
  const words given(argv, argv + argc);
  try {
    if (given[0] == "member" || given[0] == "reader" || given[0] == "relay") {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      return given[0] == "member" ? be_member(given) : be_reader(given), 0;
    }
    if (argc < 3 || (given[2] != "writes" && given[2] != "control" && given[2] != "wait"))
      throw std::runtime_error(
          "the arguments are DIRECTORY writes|control [ROUNDS [SECONDS]], or DIRECTORY wait [READERS "
          "[ROUNDS]]");
    const confman::testing::temporary_directory directory(given[1], "changes-");
    measure(directory.path(), given);
  } catch (const std::exception& error) {
    std::cerr << "confman_changes_bench: " << error.what() << "\n";
    return 1;
  }
}
