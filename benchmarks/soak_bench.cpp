// Three real processes under steady load for minutes: does the leader stay, does every write succeed, does
// memory stay level, and is there a half second in which writes are slow though the disk isn't? See
// benchmarks/README.md.

#include <algorithm>
#include <atomic>
#include <cmath>
#include <functional>
#include <iostream>
#include <map>
#include <numeric>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "confman/config_map.hpp"
#include "goal.hpp"
#include "in_flight.hpp"
#include "members.hpp"
#include "mixed_load.hpp"
#include "raw_limits.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace {

using bench::figure;
using bench::ratio;
using confman::config_map;

constexpr double slow = 50'000;  // microseconds, p99 of a half second

// Half seconds of the clock that all processes of a machine share.
std::int64_t half_second(bench::clock::time_point at) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(at.time_since_epoch()).count() / 500;
}

// The p99 of each half second, by when its samples were added, and the median of all samples.
class half_seconds {
 public:
  void add(double latency) {
    const std::int64_t now = half_second(bench::clock::now());
    if (now != current_) finish(now);
    latencies_.values.push_back(latency);
    ++steps_[static_cast<std::size_t>(std::log1p(latency) * 100)];
    ++count_;
  }
  void finish(std::int64_t next = 0) {
    if (!latencies_.values.empty()) p99_[current_] = latencies_.percentile(0.99);
    latencies_.values.clear();
    // A half second in which no write ended is the worst kind: all have waited at least so long.
    while (current_ != 0 && ++current_ < next) p99_[current_] = 500'000;
    current_ = next;
  }
  [[nodiscard]] const std::map<std::int64_t, double>& p99() const { return p99_; }
  [[nodiscard]] std::size_t count() const { return count_; }
  [[nodiscard]] double median() const {
    std::size_t step = 0;
    for (std::size_t seen = steps_[0]; seen * 2 < count_;) seen += steps_[++step];
    return std::expm1((static_cast<double>(step) + 0.5) / 100);
  }

 private:
  std::int64_t current_ = 0;
  bench::samples latencies_;
  std::map<std::int64_t, double> p99_;
  // Counts by steps of one percent, since ten minutes of samples would take a gigabyte.
  std::vector<std::size_t> steps_ = std::vector<std::size_t>(4000);
  std::size_t count_ = 0;
};

// --- a member -------------------------------------------------------------------------------------------

// Keeps so many writes in flight until the time is over, and puts a large value every half second if asked.
std::string load(config_map& map, double seconds, std::size_t in_flight, std::size_t upload_bytes) {
  half_seconds times;
  std::atomic<std::size_t> errors{0};
  bench::in_flight writes(map, {.clients = in_flight, .seconds = seconds}, [&](bool good, double latency) {
    if (!good) ++errors;
    times.add(latency);
  });
  std::size_t uploads = 0;
  for (auto next = bench::clock::now(); upload_bytes != 0 && !writes.over(); ++uploads) {
    std::error_code error;
    map.put(fmt::format("/soak/uploads/{}", uploads % 8), std::string(upload_bytes, 'u'), error);
    if (error) ++errors;
    std::this_thread::sleep_until(next += std::chrono::milliseconds(500));
  }
  writes.wait();
  times.finish();
  std::string said = fmt::format("{} {} {} {}", times.count(), errors.load(), uploads, times.median());
  for (const auto& [when, p99] : times.p99()) said += fmt::format(" {} {:.0f}", when, p99);
  return said;
}

// member ID FIRST_PORT DIRECTORY plain|mixed
int serve(const std::vector<std::string>& arguments) {
  confman::options o = bench::member_options("soak", arguments);
  if (arguments[4] == "mixed") o.history_bytes = 32 << 20;
  std::atomic<bool> loaded{false};
  o.on_event = [&loaded](const confman::failure& e) {  // says why leadership was given up
    if (loaded) std::cerr << fmt::format("  the leader: {}\n", e.what);
  };
  config_map map(o);
  if (!bench::start(map)) return 1;
  std::optional<bench::mixed_load> beside;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string command;
    double seconds = 0;
    std::size_t in_flight = 0, upload_bytes = 0;
    words >> command >> seconds >> in_flight >> upload_bytes;
    if (command == "load") {
      loaded = true;
      std::cout << load(map, seconds, in_flight, upload_bytes) << std::endl;
      loaded = false;
    } else if (command == "mix") {
      beside.emplace(map, o.members.at(o.self % 3 + 1));
      std::cout << std::endl;
    } else if (command == "mixed") {
      beside->end();
      std::cout << beside->done() << ' ' << beside->failed() << std::endl;
    } else if (command == "leads") {
      std::cout << bench::leads(map) << std::endl;
    } else {
      std::cout << map.status().term.value() << std::endl;
    }
  }
  return bench::stop(map);
}

// --- the measurement ------------------------------------------------------------------------------------

// Appends and syncs a little beside the cluster, and keeps the slowest of each half second. All writes of a
// machine wait when its disk stalls, so the probe asks often: what it misses of a stall would look like the
// cluster's own.
void probe_disk(const std::stop_token& stop, const std::string& directory,
                std::map<std::int64_t, double>& slowest) {
  bench::sync_appends_each(directory, 256, std::chrono::milliseconds(5), [&](double took) {
    double& worst = slowest[half_second(bench::clock::now())];
    worst = std::max(worst, took);
    return !stop.stop_requested();
  });
}

// Notes the members' resident memory each second, for as long as a load lasts.
class memory_probe {
 public:
  memory_probe(bench::members& cluster, double seconds) : samples_(cluster.all().size()) {
    const auto begin = bench::clock::now();
    for (int second = 1; second <= seconds; ++second) {
      std::this_thread::sleep_until(begin + std::chrono::seconds(second));
      for (std::size_t i = 0; i < samples_.size(); ++i)
        samples_[i].push_back(bench::resident_mebibytes(std::to_string(cluster.all()[i]->pid())));
    }
  }

  // Logs and histories fill in the beginning, so the last quarter is compared with the one before the middle.
  // A short run ends before they are full, and gets no verdict.
  [[nodiscard]] bool report() const {
    double growth = 0, peak = 0;
    for (const std::vector<double>& member : samples_) {
      const auto quarter = std::ssize(member) / 4;
      if (quarter == 0) return true;
      growth =
          std::max(growth, std::accumulate(member.end() - quarter, member.end(), 0.0) /
                               std::accumulate(member.begin() + quarter, member.begin() + 2 * quarter, 0.0));
      peak = std::max(peak, std::ranges::max(member));
    }
    figure("  the most memory of a member", peak, "MiB");
    const std::string name = "  memory of the last quarter / the second, the worst member";
    if (samples_[0].size() >= 600) return ratio(name, growth, 1.1, true);
    figure(name, growth, "");
    return true;
  }

 private:
  std::vector<std::vector<double>> samples_;  // MiB, of each member
};

struct moment {
  double p99 = 0;   // of the writes that ended in a half second
  double disk = 0;  // the probe's slowest append meanwhile
};

std::vector<moment> read_moments(std::istream& said, const std::map<std::int64_t, double>& disk) {
  std::vector<moment> all;
  double p99 = 0;
  for (std::int64_t when = 0; said >> when >> p99;) {
    double raw = 0;  // a write that ends in this half second may have begun in the one before
    for (const std::int64_t at : {when - 1, when})
      if (const auto found = disk.find(at); found != disk.end()) raw = std::max(raw, found->second);
    all.push_back({p99, raw});
  }
  return all;
}

// A write waits for the sync under way and then for its own, so a stall of half its latency can explain it.
void report_outliers(const std::vector<moment>& all, const std::string& yardstick, double median) {
  double above = 0, disk_above = 0, disk_half = 0;
  for (const moment& m : all) {
    if (m.p99 <= 10 * median) continue;
    ++above;
    if (m.disk > 10 * median) ++disk_above;
    if (m.disk >= m.p99 / 2) ++disk_half;
  }
  figure("  " + yardstick, median / 1000, "ms");
  bench::goal("soak half seconds above 10x " + yardstick, {above}, bench::at_most(0));
  figure("    of these, the disk probe was above that limit too", disk_above, "");
  figure("    of these, the disk probe took half the p99 or more", disk_half, "");
}

bool report_slow(const std::vector<moment>& all) {
  int members_own = 0, disks = 0;
  for (const moment& m : all) {
    if (m.p99 <= slow) continue;
    figure("  a slow half second: p99", m.p99 / 1000, "ms");
    figure("    the disk's slowest append meanwhile", m.disk / 1000, "ms");
    ++(m.disk > slow ? disks : members_own);
  }
  figure("  half seconds with a p99 above 50 ms, the disk too", disks, "");
  return ratio("  half seconds with a p99 above 50 ms, the disk not", members_own, 0, true);
}

struct kind_of_load {
  std::string name, title;
  std::size_t in_flight = 0, upload_bytes = 0;  // of the leader
  bool mixed = false;                           // each member runs a mixed_load, too
};
const std::vector<kind_of_load> loads{
    {"full", "steady writes, 1,024 in flight", 1024},
    {"mixed", "steady writes, 8 in flight, in a mixed load", 8, 0, true},
    {"large", "steady writes, 8 in flight, beside large values", 8, 16 << 20}};

bool report_mixed(bench::members& cluster, double seconds) {
  double all_done = 0, all_failed = 0;
  for (auto& member : cluster.all()) {
    double done = 0, failed = 0;
    std::istringstream(member->ask("mixed")) >> done >> failed;
    all_done += done;
    all_failed += failed;
  }
  figure("  turns of the mixed load", all_done / seconds, "/s");
  return ratio("  failed or wrong ones", all_failed, 0, true);
}

bool soak(const std::string& directory, const kind_of_load& kind, double seconds) {
  bench::members c(directory, 3, {kind.mixed ? "mixed" : "plain"});
  const double term = std::stod(c.leader().ask("term"));
  std::map<std::int64_t, double> disk;
  std::jthread probe(probe_disk, directory, std::ref(disk));
  if (kind.mixed)
    for (auto& member : c.all()) member->ask("mix");
  c.leader().tell(fmt::format("load {} {} {}", seconds, kind.in_flight, kind.upload_bytes));
  const memory_probe memory(c, seconds);
  std::istringstream said(c.leader().answer());
  double writes = 0, errors = 0, uploads = 0, median = 0;
  said >> writes >> errors >> uploads >> median;
  probe.request_stop();
  probe.join();
  const std::vector<moment> all = read_moments(said, disk);
  const double changes = std::stod(c.leader().ask("term")) - term;
  figure(kind.title, writes / seconds, "/s");
  if (uploads > 0) figure("  values of 16 MiB beside them", uploads / seconds, "/s");
  bool kept = !kind.mixed || report_mixed(c, seconds);
  kept &= report_slow(all);
  kept &= memory.report();
  kept &= ratio("  failed writes", errors, 0, true);
  kept &= ratio("  changes of leader", changes, 0, true);
  if (uploads > 0 || kind.mixed) return kept;  // the goals are for an even load
  bench::samples p99s;
  for (const moment& m : all) p99s.values.push_back(m.p99);
  figure("  half seconds", static_cast<double>(all.size()), "");
  figure("  the highest p99 of a half second", p99s.percentile(1) / 1000, "ms");
  report_outliers(all, "median latency", median);
  report_outliers(all, "median p99", p99s.percentile(0.5));
  bench::goal("soak changes of leader", {changes}, bench::at_most(0));
  return kept;
}

}  // namespace

int main(int count, char** arguments) try {
  const std::string role = count > 0 ? arguments[0] : "";
  if (role == "member" && count == 5) return serve({arguments, arguments + count});
  const std::string only = count == 4 ? arguments[3] : "";
  if (count != 3 && std::ranges::count(loads, only, &kind_of_load::name) == 0) {
    std::cerr << "usage: confman_soak_bench DIRECTORY SECONDS_PER_LOAD [full|mixed|large]\n";
    return 2;
  }
  bool kept = true;
  for (const kind_of_load& kind : loads)
    if (only.empty() || only == kind.name)
      kept &= soak(fmt::format("{}/{}", arguments[1], kind.name), kind, std::stod(arguments[2]));
  return kept ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "confman_soak_bench: " << error.what() << '\n';
  return 2;
}
