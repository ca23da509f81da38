// The clients of confman_holders_bench. Each is a confman::client with its own thread and connections.
#pragma once

// This header must be included before Asio.
#include "confman/config.hpp"

#include <fmt/format.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/client.hpp"
#include "samples.hpp"

namespace bench {

// Every key below this prefix must exist from its creation to the end of the run.
inline constexpr const char* steady_prefix = "/steady/";

// This is what the client with a given number holds. An empty key means none.
struct duty {
  std::string lock{}, announcement{};
  bool contended = false;
  bool takes_turns = false;  // It releases the lock after two seconds, and queues again.

  // An idle client has one lease. Any other has two, and three of every ten such clients share a lock.
  static duty of(std::size_t number, bool idle) {
    const std::string own = fmt::format("{}own/{}", steady_prefix, number);
    const std::string here = fmt::format("{}here/{}", steady_prefix, number);
    if (idle) return number % 2 == 0 ? duty{own} : duty{"", here};
    if (number % 10 >= 3) return {own, here};
    const std::size_t group = number / 10;
    if (group % 2 == 0) return {fmt::format("{}shared/{}", steady_prefix, group), here, true};
    return {fmt::format("/turns/{}", group), here, true, true};
  }
  [[nodiscard]] std::size_t steady_keys() const {
    return std::size_t{!announcement.empty()} + std::size_t{!lock.empty() && !takes_turns};
  }
};

// A client believed that it held a contended lock during this interval of shared_microseconds().
struct tenure {
  std::string lock;
  std::int64_t from = 0, until = 0;
};

// These are the clients of one process. The process must end by _Exit(), because closing thousands of clients
// in turn would take minutes. One thread at a time may call the public functions.
class holders {
 public:
  holders(confman::client_options options, bool idle) : options_(std::move(options)), idle_(idle) {
    std::thread([this] {
      for (;;) {
        callbacks_.run_for(std::chrono::milliseconds(idle_ ? 500 : 10));
        const std::lock_guard lock(mutex_);
        for (holder& h : all_) check(h);
      }
    }).detach();
  }

  void add(std::size_t number) {
    const std::lock_guard lock(mutex_);
    holder& h = all_.emplace_back(callbacks_, options_, duty::of(number, idle_));
    if (!h.what.lock.empty()) request(h);
    if (h.what.announcement.empty()) return;
    if (const confman::failure error = h.client.announce(h.what.announcement, "here"))
      throw std::runtime_error(error.what);
  }

  // Writes 100 MiB through a client that holds leases.
  confman::failure upload() {
    confman::failure error;
    all_.front().client.put("/upload", std::string(std::size_t{100} << 20, 'v'), error);
    return error;
  }

  // Gives up all locks and announcements, while the holders of contended locks still claim them. The
  // benchmark must then report lost leases and overlaps.
  void cheat() {
    const std::lock_guard lock(mutex_);
    for (holder& h : all_) {
      h.client.withdraw(h.what.announcement);
      h.lock.release();
      h.pretends = h.what.contended && h.held.has_value();
    }
  }

  // Counts the locks that were lost, and the requests for a lock that failed.
  [[nodiscard]] std::size_t lost() {
    const std::lock_guard lock(mutex_);
    return lost_;
  }

  [[nodiscard]] std::vector<tenure> tenures() {
    const std::lock_guard lock(mutex_);
    std::vector<tenure> found = ended_;
    for (const holder& h : all_)
      if (h.held && h.what.contended) found.push_back(*h.held);
    return found;
  }

 private:
  struct holder {
    holder(asio::io_context& context, const confman::client_options& o, duty given)
        : client(context, o), what(std::move(given)) {}

    confman::client client;
    const duty what;
    confman::client_lock lock;
    std::optional<tenure> held;
    bool pretends = false;
  };

  void request(holder& h) {
    h.client.async_lock(h.what.lock, [this, &h](std::error_code error, confman::client_lock granted) {
      const std::lock_guard lock(mutex_);
      if (error) return note_loss(h, h.client.last_failure().what);
      const std::int64_t now = shared_microseconds();
      h.lock = std::move(granted);
      h.held = tenure{h.what.lock, now, now};
      check(h);
    });
  }

  // The clock is read before still_held(), so a pause of this thread cannot make a tenure too long.
  void check(holder& h) {
    if (!h.held) return;
    const std::int64_t now = shared_microseconds();
    if (h.pretends || h.lock.still_held()) {
      h.held->until = now;
      if (!h.what.takes_turns || now - h.held->from < 2'000'000) return;
    } else {
      note_loss(h, "still_held() is false");
    }
    if (h.what.contended) ended_.push_back(*h.held);
    h.held.reset();
    h.lock.release();
    request(h);
  }

  void note_loss(const holder& h, const std::string& why) {
    if (++lost_ <= 3) fmt::print(stderr, "lost {}: {}\n", h.what.lock, why);
  }

  const confman::client_options options_;
  const bool idle_;
  asio::io_context callbacks_;
  const asio::executor_work_guard<asio::io_context::executor_type> work_{callbacks_.get_executor()};
  std::mutex mutex_;
  std::deque<holder> all_;
  std::vector<tenure> ended_;
  std::size_t lost_ = 0;
};

}  // namespace bench
