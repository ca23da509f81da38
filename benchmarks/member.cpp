#include "member.hpp"

#include <atomic>
#include <future>
#include <iostream>
#include <latch>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/client.hpp"
#include "confman/confman.hpp"
#include "confman/transport/tcp_transport.hpp"
#include "in_flight.hpp"
#include "job.hpp"
#include "members.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace bench {
namespace {

// Tells the measured time of a load from the work before and after it.
class stopwatch {
 public:
  void start() {
    within_ = own_usage();
    begin_ = clock::now();
  }
  [[nodiscard]] double seconds(clock::time_point now) const {
    return std::chrono::duration<double>(now - begin_).count();
  }
  void stop() {
    seconds_ = seconds(clock::now());
    within_ = own_usage() - within_;
  }
  // Each sample stands for `each` operations.
  std::string answer(samples& latencies, std::size_t failures, std::size_t each = 1) const {
    const double p50 = latencies.percentile(0.5) / static_cast<double>(each);
    const double p99 = latencies.percentile(0.99) / static_cast<double>(each);
    const usage outside = own_usage() - made_ - within_;
    return fmt::format("ok {} {} {} {} {} {} {}", latencies.values.size() * each, failures, seconds_, p50,
                       p99, outside.processor, outside.switches);
  }

 private:
  usage made_ = own_usage(), within_;
  clock::time_point begin_;
  double seconds_ = 0;
};

// The loads that both a map and a client can run.
template <class Store>
class writer {
 public:
  explicit writer(Store& map) : map_(map) {}

  std::string write(const job& j) {
    const std::string value(j.bytes, 'v');
    return run_clients(j, 1, [&](std::size_t i) { return put(key_of(j, i).view(), value); });
  }

  std::string pipeline(const job& j) {
    stopwatch time;
    samples all;
    time.start();
    in_flight(map_, j, [&](bool good, double latency) { note(all, good, latency); }).wait();
    time.stop();
    return time.answer(all, seen_->failures.exchange(0));
  }

 protected:
  // What callbacks write to. They share it, since one may still run when its watch is given up.
  struct observed {
    std::atomic<std::size_t> failures{0};
    std::mutex mutex;
    samples ages;
    confman::failure stamps_ended;
  };

  void note(samples& latencies, bool good, double latency) {
    if (good)
      latencies.values.push_back(latency);
    else
      ++seen_->failures;
  }

  // Calls `body(number)` on each client's thread until the time is over; it returns whether it went well.
  // Thousands of threads take long to begin and to end, so they do neither while any is measured.
  template <class Body>
  std::string run_clients(const job& j, std::size_t each, Body body) {
    stopwatch time;
    std::vector<samples> latencies(j.clients);
    std::vector<std::thread> threads;
    std::promise<void> begin, end;
    const std::shared_future<void> begun = begin.get_future(), ended = end.get_future();
    std::latch working(static_cast<std::ptrdiff_t>(j.clients));
    for (std::size_t c = 0; c < j.clients; ++c)
      threads.emplace_back([&, c, begun, ended] {
        begun.wait();
        std::size_t i = c;
        for (auto start = clock::now(); time.seconds(start) < j.seconds;
             start = clock::now(), i += j.clients) {
          const bool good = body(i);
          note(latencies[c], good, microseconds_since(start));
        }
        working.count_down();
        ended.wait();
      });
    time.start();
    begin.set_value();
    working.wait();
    time.stop();
    end.set_value();
    for (std::thread& t : threads) t.join();
    samples all;
    for (const samples& s : latencies) all.merge(s);
    return time.answer(all, seen_->failures.exchange(0), each);
  }

  bool put(std::string_view key, std::string_view value) {
    std::error_code error;
    map_.put(key, value, error);
    return !error;
  }

  Store& map_;
  const std::shared_ptr<observed> seen_ = std::make_shared<observed>();
};

class obedient_member : writer<confman::any_config_map> {
 public:
  using writer::writer;

  std::string obey(const job& j) {
    if (j.command == "write") return write(j);
    if (j.command == "pipeline") return pipeline(j);
    if (j.command == "read_linearizable") return read_linearizable(j);
    if (j.command == "read_local") return read_local(j);
    if (j.command == "write_stamps") return write_stamps(j);
    if (j.command == "fill") return fill(j);
    if (j.command == "watch_prefix" || j.command == "watch_keys") return watch(j);
    if (j.command == "watch_stamps") return watch_stamps();
    if (j.command == "stamps") return stamps();
    if (j.command == "first_write") return first_write();
    if (j.command == "ready") return map_.wait_until_ready(std::chrono::seconds(60)) ? "not ready" : "ok";
    if (j.command == "leads") return leads(map_) ? "1" : "0";
    if (j.command == "usage") return fmt::format("{} {}", own_usage().processor, own_usage().switches);
    if (j.command == "wakes") return std::to_string(own_resources().ru_nvcsw);
    if (j.command == "blocks") return std::to_string(own_resources().ru_oublock);
    if (j.command == "memory") return std::to_string(peak_mebibytes());
    return "unknown command " + j.command;
  }

 private:
  std::string read_linearizable(const job& j) {
    return run_clients(j, 1, [&](std::size_t i) {
      std::error_code error;
      return map_.get(key_of(j, i).view(), confman::linearizable, error).has_value();
    });
  }

  std::string read_local(const job& j) {
    constexpr std::size_t each = 1000;  // one read is as quick as a look at the clock
    return run_clients(j, each, [&](std::size_t i) {
      bool found = true;
      for (std::size_t k = i * each; k < (i + 1) * each; ++k) {
        const confman::read_guard guard = map_.read();
        found &= guard.find(key_of(j, k).view()) != nullptr;
      }
      return found;
    });
  }

  // Without the pauses, the next put would bring followers the news that this one is committed.
  std::string write_stamps(const job& j) {
    stopwatch time;
    samples all;
    for (time.start(); time.seconds(clock::now()) < j.seconds;) {
      const auto start = clock::now();
      const bool good = put("/stamp", fmt::format("{:<{}}", shared_microseconds(), j.bytes));
      note(all, good, microseconds_since(start));
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    time.stop();
    return time.answer(all, seen_->failures.exchange(0));
  }

  // By transactions, since millions of single puts would take minutes.
  std::string fill(const job& j) {
    const std::string value(j.bytes, 'v');
    while (filled_ < j.keys) {
      confman::transaction t;
      for (int n = 0; n < 1000 && filled_ < j.keys; ++n) t.put(key_of(j, filled_++).view(), value);
      map_.commit(t);
    }
    return "ok";
  }

  // A watch that has ended costs nothing any more, so it counts as a failure of the load.
  std::string watch(const job& j) {
    watches_.clear();
    for (std::size_t i = 0; i < j.clients; ++i) {
      const std::string prefix(j.command == "watch_keys" ? key_of(j, i).view() : "/bench/");
      watches_.push_back(map_.watch(prefix, [seen = seen_](const confman::change_batch& batch) {
        if (batch.error) ++seen->failures;
      }));
    }
    return "ok";
  }

  std::string watch_stamps() {
    watches_.clear();
    watches_.push_back(map_.watch("/stamp", [seen = seen_](const confman::change_batch& batch) {
      const auto now = static_cast<double>(shared_microseconds());
      const std::lock_guard lock(seen->mutex);
      if (batch.error) seen->stamps_ended = batch.error;
      for (const confman::change& c : batch.changes)
        seen->ages.values.push_back(now - std::stod(std::string(c.entry.value())));
    }));
    return "ok";
  }

  std::string stamps() {
    const std::lock_guard lock(seen_->mutex);
    if (const confman::failure why = std::exchange(seen_->stamps_ended, {}))
      throw std::runtime_error(why.what);
    samples ages = std::exchange(seen_->ages, {});
    if (ages.values.empty()) throw std::runtime_error("the watch has seen no write");
    return fmt::format("{} {}", ages.percentile(0.5), ages.percentile(0.99));
  }

  std::string first_write() {
    for (const auto begin = clock::now(); !put("/first", "1");) {
      if (microseconds_since(begin) > 20e6) throw std::runtime_error("no write succeeded within 20 seconds");
      std::this_thread::sleep_for(std::chrono::microseconds(500));
    }
    return std::to_string(shared_microseconds());
  }

  std::size_t filled_ = 0;
  std::vector<confman::watch_handle> watches_;
};

int serve(confman::any_config_map&& map) {
  if (!start(map)) return 1;
  obedient_member member(map);
  for (std::string line; std::getline(std::cin, line);)
    std::cout << member.obey(job::parse(line)) << std::endl;
  map.stop();
  return map.wait() ? 1 : 0;
}

}  // namespace

int run_member(confman::options options, const std::string& storage) {
  using memory_map = confman::basic_config_map<confman::tcp_transport, confman::memory_storage>;
  if (storage == "whole_log")
    options.snapshot_log_bytes = options.snapshot_log_entries = std::size_t{1} << 36;
  return storage == "memory" ? serve(memory_map(options)) : serve(confman::config_map(options));
}

int run_client(const std::string& address) {
  confman::client client({.addresses = {address}, .learn_members = false});
  writer loads(client);
  for (std::string line; std::getline(std::cin, line);) {
    const job j = job::parse(line);
    std::cout << (j.command == "write" ? loads.write(j) : loads.pipeline(j)) << '\n' << std::flush;
  }
  return 0;
}

}  // namespace bench
