// A follower measures its round trip to the leader, to decide whether early commit is worth its messages.
#pragma once

#include <chrono>
#include <cstddef>

#include "confman/api/core/message.hpp"
#include "confman/detail/group/lease_state.hpp"

namespace confman::detail {

// A sample is the time from forwarding a write until its entry arrives. The leader sends the entry before it
// syncs, so that time is one round trip, and measuring needs no message. Load can only lengthen a sample.
// The round trip therefore counts as long only after several samples, and only while none has been short.
// The class does no I/O.
class round_trip_meter {
 public:
  static constexpr unsigned samples_needed = 8;

  // With a threshold of 0, every round trip is long.
  explicit round_trip_meter(std::chrono::microseconds threshold) noexcept : threshold_(threshold) {}

  [[nodiscard]] bool is_long() const noexcept {
    return threshold_.count() == 0 || (!was_short_ && long_samples_ == samples_needed);
  }
  // Forgets all samples. Call it when the leader changes.
  void restart() noexcept { *this = round_trip_meter(threshold_); }

  // Returns whether this command can give a sample. A large one would measure the bandwidth.
  [[nodiscard]] bool wants(const shared_bytes& command) const noexcept {
    constexpr std::size_t largest = 16 << 10;
    return threshold_.count() != 0 && !was_short_ && command.size() <= largest;
  }
  // Begins a sample, unless one is under way. A sample times out, because a refused write gets no entry.
  void forwarded(const shared_bytes& command, boot_time now) {
    constexpr std::chrono::seconds sample_timeout(2);
    if (!command_.empty() && now - forwarded_at_ < sample_timeout) return;
    command_ = command;
    forwarded_at_ = now;
  }

  // Returns whether this append contains the sampled write as an entry of `term`.
  [[nodiscard]] bool is_ended_by(const append_request& append, term_t term) const noexcept {
    if (command_.empty()) return false;
    for (const entry& e : append.entries)
      if (e.term == term && e.payload == command_) return true;
    return false;
  }
  void end_sample(boot_time now) noexcept {
    command_ = {};
    if (now - forwarded_at_ < threshold_)
      was_short_ = true;
    else if (long_samples_ < samples_needed)
      ++long_samples_;
  }

 private:
  std::chrono::microseconds threshold_;
  unsigned long_samples_ = 0;
  bool was_short_ = false;
  shared_bytes command_;  // It is empty between samples.
  boot_time forwarded_at_{};
};

}  // namespace confman::detail
