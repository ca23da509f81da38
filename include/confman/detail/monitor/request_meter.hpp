// These classes count and time one member's requests without a lock.
#pragma once

#include <algorithm>
#include <array>
#include <asio/error.hpp>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <system_error>

#include "confman/error.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// Adds to a counter that has one writer at a time, without an atomic read-modify-write.
inline void add_alone(std::atomic<std::uint64_t>& counter, std::uint64_t more = 1) noexcept {
  counter.store(counter.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
}

// Thread safety: one thread at a time may add, and any thread may read.
class shared_histogram {
 public:
  void add(std::chrono::nanoseconds time) noexcept {
    time = std::max(time, std::chrono::nanoseconds(0));
    // The writes of one batch mostly share a bucket.
    while (at_ < histogram::bounds.size() && time > histogram::bounds[at_]) ++at_;
    while (at_ > 0 && time <= histogram::bounds[at_ - 1]) --at_;
    add_alone(buckets_[at_]);
    // An integer sum of nanoseconds would overflow within days if many requests wait concurrently.
    const double more = static_cast<double>(time.count());
    nanoseconds_.store(nanoseconds_.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
  }
  [[nodiscard]] histogram read() const noexcept {
    histogram copy;
    for (std::size_t i = 0; i < buckets_.size(); ++i)
      copy.buckets[i] = buckets_[i].load(std::memory_order_relaxed);
    copy.sum_seconds = nanoseconds_.load(std::memory_order_relaxed) / 1e9;
    return copy;
  }

 private:
  std::size_t at_ = 0;
  std::array<std::atomic<std::uint64_t>, histogram::bounds.size() + 1> buckets_{};
  std::atomic<double> nanoseconds_{0};
};

[[nodiscard]] inline write_outcome outcome_of(std::error_code code) noexcept {
  if (!code) return write_outcome::ok;
  if (code == asio::error::operation_aborted) return write_outcome::cancelled;
  if (code.category() != confman_category()) return write_outcome::stopped;
  switch (static_cast<errc>(code.value())) {
    case errc::compare_failed:
      return write_outcome::compare_failed;
    case errc::key_empty:
    case errc::key_not_a_path:
    case errc::key_has_nul:
    case errc::key_too_long:
    case errc::value_too_large:
    case errc::bad_option:
    case errc::bad_value:
    case errc::would_deadlock:
      return write_outcome::invalid;
    case errc::session_expired:
    case errc::upload_expired:
    case errc::key_owned:
    case errc::format_unsupported:
    case errc::bad_command:
    case errc::not_allowed:
      return write_outcome::rejected;
    case errc::state_full:
      return write_outcome::full;
    case errc::busy:
      return write_outcome::busy;
    case errc::no_leader:
    case errc::not_leader:
      return write_outcome::no_leader;
    case errc::outcome_unknown:
      return write_outcome::unknown;
    default:  // A pending write fails with the reason why the member has stopped.
      return write_outcome::stopped;
  }
}

// A request is counted before its caller receives the result, so the caller finds it in the metrics. The
// meter reads the clock once for all requests that the node answers in one turn of its event loop.
// Thread safety: any thread may call refused_write() and read_into(). The rest runs on the node's thread.
class request_meter {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using clock_function = time_point (*)() noexcept;

  explicit request_meter(clock_function read_clock = &std::chrono::steady_clock::now) noexcept
      : clock_(read_clock) {}

  // Counts a write that never reached the node's thread.
  void refused_write(std::error_code why) noexcept {
    refused_[static_cast<std::size_t>(outcome_of(why))].fetch_add(1, std::memory_order_relaxed);
  }

  void begin_turn() noexcept { knows_time_ = false; }
  void answered_write(time_point sent, std::error_code code) noexcept {
    const write_outcome outcome = outcome_of(code);
    add_alone(answered_[static_cast<std::size_t>(outcome)]);
    if (outcome == write_outcome::ok || outcome == write_outcome::compare_failed) writes_.add(now() - sent);
  }
  void answered_linearizable_read(time_point sent) noexcept { reads_.add(now() - sent); }

  void read_into(metrics& m) const noexcept {
    for (std::size_t i = 0; i < write_outcome_count; ++i)
      m.writes[i] =
          answered_[i].load(std::memory_order_relaxed) + refused_[i].load(std::memory_order_relaxed);
    m.write_duration = writes_.read();
    m.linearizable_read_duration = reads_.read();
  }

 private:
  [[nodiscard]] time_point now() noexcept {
    if (!knows_time_) now_ = clock_();
    knows_time_ = true;
    return now_;
  }

  // The alignment keeps what the node's thread writes out of the cache lines that callers read. Apple's
  // processors have lines of this size, and others fetch their lines in pairs.
  static constexpr std::size_t cache_line = 128;

  alignas(cache_line) clock_function clock_;
  bool knows_time_ = false;
  time_point now_;
  std::array<std::atomic<std::uint64_t>, write_outcome_count> answered_{};
  shared_histogram writes_;
  shared_histogram reads_;
  std::array<std::atomic<std::uint64_t>, write_outcome_count> refused_{};
};

}  // namespace confman::detail
