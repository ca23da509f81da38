// A load of asynchronous writes: each completion submits the next write, until the time is over.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>

#include "job.hpp"
#include "samples.hpp"

namespace bench {

// `Store` is a map or a client.
template <class Store>
class in_flight {
 public:
  // Begins at once. `done` runs on the one thread of the map's executor.
  in_flight(Store& map, const job& j, std::function<void(bool good, double microseconds)> done)
      : map_(map), job_(j), done_(std::move(done)), value_(j.bytes, 'v'), open_(j.clients) {
    for (std::size_t i = 0; i < j.clients; ++i) submit();
  }

  [[nodiscard]] bool over(clock::time_point now = clock::now()) const {
    return now - begin_ >= std::chrono::duration<double>(job_.seconds);
  }
  // Must be called before this is destroyed.
  void wait() const { ended_.wait(); }

 private:
  void submit() {
    const auto start = clock::now();
    if (over(start)) {
      // Moved out, because the waiting thread destroys this as soon as it wakes.
      if (--open_ == 0) std::promise<void>(std::move(end_)).set_value();
      return;
    }
    map_.async_put(key_of(job_, next_++).view(), value_, [this, start](std::error_code error, const auto&) {
      done_(!error, microseconds_since(start));
      submit();
    });
  }

  Store& map_;
  const job job_;
  const std::function<void(bool, double)> done_;
  const std::string value_;
  const clock::time_point begin_ = clock::now();
  std::atomic<std::size_t> next_{0}, open_;
  std::promise<void> end_;
  const std::future<void> ended_ = end_.get_future();
};

// Runs the job to its end, and returns the writes per second and their number. It throws if one has failed.
template <class Store>
std::pair<double, double> write_for(Store& store, const job& j) {
  double done = 0, failed = 0;
  const auto begin = clock::now();
  in_flight<Store>(store, j, [&](bool good, double) { ++(good ? done : failed); }).wait();
  if (failed != 0) throw std::runtime_error("a write has failed");
  return {done / seconds_since(begin), done};
}

}  // namespace bench
