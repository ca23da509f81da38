// The loads that a process runs for the driver. This header does not need confman, so the adapter of another
// system can run exactly the same loads.
#pragma once

#include <sys/prctl.h>

#include <atomic>
#include <condition_variable>
#include <future>
#include <latch>
#include <memory>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "in_flight.hpp"
#include "job.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace bench {

// Separates the measured time of a load from the work before and after it.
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

// `Store` has put(key, value, std::error_code&) and async_put(key, value, handler). It calls the handlers
// with an error code and a result, one at a time and never from within async_put().
template <class Store>
class writer {
 public:
  explicit writer(Store& map) : map_(map) {}

  std::string obey(const job& j) {
    if (j.command == "write") return write(j);
    if (j.command == "pipeline") return pipeline(j);
    if (j.command == "poisson") return poisson(j);
    if (j.command == "first_write") return first_write();
    if (j.command == "usage") return fmt::format("{} {}", own_usage().processor, own_usage().switches);
    if (j.command == "blocks") return std::to_string(own_resources().ru_oublock);
    return "unknown command " + j.command;
  }

  std::string first_write() {
    for (const auto begin = clock::now(); !put("/first", "1");) {
      if (microseconds_since(begin) > 20e6) throw std::runtime_error("no write succeeded within 20 seconds");
      std::this_thread::sleep_for(std::chrono::microseconds(500));
    }
    return std::to_string(shared_microseconds());
  }

 protected:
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
    return time.answer(all, failures_->exchange(0));
  }

  // Writes arrive regardless of completions. A latency counts from the scheduled arrival, so that a stall
  // also counts against the writes that it kept from starting.
  std::string poisson(const job& j) {
    const std::string value(j.bytes, 'v');
    std::exponential_distribution<double> gap(static_cast<double>(j.clients));
    stopwatch time;
    samples all;
    std::mutex mutex;
    std::condition_variable completed;
    std::size_t submitted = 0, done = 0;
    ::prctl(PR_SET_TIMERSLACK, 1UL);  // By default, each sleep may last 50 us too long.
    time.start();
    for (auto due = clock::now();;) {
      due += std::chrono::duration_cast<clock::duration>(std::chrono::duration<double>(gap(arrivals_)));
      if (time.seconds(due) >= j.seconds) break;
      std::this_thread::sleep_until(due);
      map_.async_put(key_of(j, submitted++).view(), value, [&, due](std::error_code error, const auto&) {
        const std::lock_guard lock(mutex);
        note(all, !error, microseconds_since(due));
        ++done;
        completed.notify_one();
      });
    }
    ::prctl(PR_SET_TIMERSLACK, 0UL);
    std::unique_lock lock(mutex);
    completed.wait(lock, [&] { return done == submitted; });
    time.stop();
    return time.answer(all, failures_->exchange(0));
  }

  void note(samples& latencies, bool good, double latency) {
    if (good)
      latencies.values.push_back(latency);
    else
      ++*failures_;
  }

  // Calls `body(number)` on each client's thread at least once, and until the time is over. `body` returns
  // whether it succeeded. Starting and joining thousands of threads is slow, so both happen outside the
  // measured time.
  template <class Body>
  std::string run_clients(const job& j, std::size_t each, Body body) {
    stopwatch time;
    std::vector<samples> latencies(j.clients);
    std::vector<std::thread> threads;
    threads.reserve(j.clients);
    std::promise<void> begin, end;
    const std::shared_future<void> begun = begin.get_future(), ended = end.get_future();
    std::latch working(static_cast<std::ptrdiff_t>(j.clients));
    for (std::size_t c = 0; c < j.clients; ++c)
      threads.emplace_back([&, c, begun, ended] {
        begun.wait();
        std::size_t i = c;
        for (auto start = clock::now(); i == c || time.seconds(start) < j.seconds;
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
    return time.answer(all, failures_->exchange(0), each);
  }

  bool put(std::string_view key, std::string_view value) {
    std::error_code error;
    map_.put(key, value, error);
    return !error;
  }

  Store& map_;
  // It is shared, because a watch's callback may still run after the watch was dropped.
  const std::shared_ptr<std::atomic<std::size_t>> failures_ = std::make_shared<std::atomic<std::size_t>>(0);
  std::mt19937_64 arrivals_;  // The seed is fixed, so that all systems get the same arrivals.
};

}  // namespace bench
