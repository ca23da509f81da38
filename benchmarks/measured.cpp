#include "measured.hpp"

#include <algorithm>
#include <limits>
#include <numeric>
#include <sstream>
#include <stdexcept>
#include <thread>

namespace bench {
namespace {

double failures_so_far = 0;

// A load leaves work behind, such as a snapshot or a late follower. That is part of its cost, and must not
// fall into the time of whatever is measured next.
usage when_calm(usage last, const std::function<usage()>& servers) {
  constexpr std::chrono::duration<double> pause(0.06);
  for (int tries = 0; tries < 100; ++tries) {
    std::this_thread::sleep_for(pause);
    const usage before = std::exchange(last, servers());
    if ((last - before).processor < pause.count() / 5) break;
  }
  return last;
}

// A process answers a load with this line: see member.hpp.
struct load_report {
  double operations = 0, failures = 0, seconds = 0, p50 = 0, p99 = 0;
  usage outside;
};

load_report read_report(child& of, const job& j) {
  std::istringstream said(of.answer());
  std::string ok;
  load_report r;
  said >> ok >> r.operations >> r.failures >> r.seconds >> r.p50 >> r.p99 >> r.outside.processor >>
      r.outside.switches;
  if (!said || ok != "ok") throw std::runtime_error(j.line() + ": " + said.str());
  if (r.failures != 0) figure("FAILED operations of " + j.line(), r.failures, "");
  return r;
}

load_report await_report(child& of, const job& j) {
  const load_report r = read_report(of, j);
  if (r.operations == 0) throw std::runtime_error(j.line() + ": no operation succeeded");
  failures_so_far += r.failures;
  return r;
}

outcome outcome_of(const load_report& r, usage before, const std::function<usage()>& servers) {
  const usage after = servers();
  const usage used = when_calm(after, servers) - before - r.outside;
  return {r.operations,
          r.operations / r.seconds,
          r.p50,
          r.p99,
          used.processor * 1e6 / r.operations,
          used.switches / r.operations,
          100 * (after - before - r.outside).processor / r.seconds / std::thread::hardware_concurrency()};
}

}  // namespace

outcome medians(const outcomes& all) {
  outcome middle;
  for (const auto which : {&outcome::operations, &outcome::per_second, &outcome::p50, &outcome::p99,
                           &outcome::processor, &outcome::switches, &outcome::busy})
    middle.*which = median(column(all, which));
  return middle;
}

std::vector<double> column(const outcomes& all, double outcome::*which) {
  std::vector<double> figures;
  for (const outcome& o : all) figures.push_back(o.*which);
  return figures;
}

void print_medians(const std::string& name, const outcomes& all) {
  const outcome m = medians(all);
  fmt::print(
      "{:<48} {:>9.0f}/s  p50 {:>9.2f}  p99 {:>9.2f}  CPU {:>8.2f} us  {:>6.2f} switches  {:>3.0f}% busy\n",
      name, m.per_second, m.p50, m.p99, m.processor, m.switches, m.busy);
  std::fflush(stdout);
}

void print_spread(const std::string& name, const std::vector<double>& figures, const std::string& unit) {
  const auto [lowest, highest] = std::ranges::minmax(figures);
  figure(name, median(figures), fmt::format("{}  [{:.2f}..{:.2f}]", unit, lowest, highest));
}

std::vector<std::size_t> turns(std::size_t count, int round) {
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  if (round % 2 != 0) std::ranges::reverse(order);
  return order;
}

double failed_operations() {
  return failures_so_far;
}

usage ask_usage(child& of) {
  usage used;
  std::istringstream(of.ask("usage")) >> used.processor >> used.switches;
  return used;
}

outcome run_load(child& clients, const job& j, const std::function<usage()>& servers) {
  const usage before = servers();
  clients.tell(j.line());
  return outcome_of(await_report(clients, j), before, servers);
}

double latency_or_infinity(child& clients, const job& j) {
  clients.tell(j.line());
  const load_report r = read_report(clients, j);
  return r.failures == 0 ? r.p50 : std::numeric_limits<double>::infinity();
}

outcome run_divided_load(std::span<const std::unique_ptr<child>> processes, const job& j,
                         const std::function<usage()>& servers) {
  const usage before = servers();
  for (std::size_t i = 0; i < processes.size(); ++i) {
    job part = j;
    part.clients = std::max<std::size_t>((j.clients + i) / processes.size(), 1);
    processes[i]->tell(part.line());
  }
  load_report all;
  for (const auto& process : processes) {
    const load_report one = await_report(*process, j);
    all.operations += one.operations;
    all.seconds = std::max(all.seconds, one.seconds);
    all.p50 = std::max(all.p50, one.p50);
    all.p99 = std::max(all.p99, one.p99);
  }
  return outcome_of(all, before, servers);
}

cluster::cluster(const std::string& parent, const std::string& storage, int size, const std::string& program)
    : temporary_directory(parent, fmt::format("{}-{}-", storage, size)),
      members(path(), size, {std::to_string(size), storage}, program) {}

cluster::~cluster() {
  for (auto& m : all()) m->kill_now();
}

outcome cluster::run(const job& j, side on) {
  find_leader();
  return run(j, on == side::leader ? leader() : follower());
}

outcome cluster::run(const job& j, child& in) {
  return run_load(in, j, [this] { return used(); });
}

void cluster::settle() {
  for (auto& m : all()) m->ask("first_write");
  find_leader();
}

usage cluster::used() {
  usage sum;
  for (auto& m : all()) sum = sum + ask_usage(*m);
  return sum;
}

void cluster::warm_up() {
  if (is_confman()) demand(leader(), {"fill"});
  run({"pipeline", 64, 0.3});
}

void cluster::age() {
  const job bulk{"pipeline", 32, 0.5, 100'000, 10};
  const std::size_t needed = 2 * confman::options().snapshot_log_bytes / bulk.bytes;
  for (double written = 0; written < static_cast<double>(needed);) written += run(bulk).operations;
  warm_up();
}

void cluster::rest() {
  const auto written = [this] {
    std::size_t sum = 0;
    for (auto& m : all()) sum += std::stoull(m->ask("blocks"));
    return sum;
  };
  for (int tries = 0; tries < 150; ++tries) {
    const std::size_t before = written();
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    if (written() == before) return;
  }
  fmt::print("the members haven't come to rest within 15 s\n");
}

double cluster::peak_memory() {
  double most = 0;
  for (auto& m : all()) most = std::max(most, std::stod(m->ask("memory")));
  return most;
}

}  // namespace bench
