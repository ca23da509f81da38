// Distinguishes a stalled disk from one that is busy with a large write.
#pragma once

#include <algorithm>
#include <cstdint>

#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// Times a sequence of writes, without I/O or clocks. A small write is always allowed one election timeout. A
// large write also gets twice the time that its bytes need at the disk's recent throughput, but never more
// than `most` election timeouts in all.
class disk_monitor {
 public:
  static constexpr std::uint64_t large = std::uint64_t{128} << 10;  // the bytes of the smallest large write
  static constexpr tick_count most = 5;

  explicit disk_monitor(tick_count election_ticks) noexcept
      : election_ticks_(election_ticks), ticks_per_byte_(slowest_at_first()) {}

  // Records that a write of `bytes` was handed to the disk. ended() records its completion.
  void began(tick_count now, std::uint64_t bytes) noexcept {
    began_ = now;
    bytes_ = bytes;
    under_way_ = true;
  }
  void ended(tick_count now) noexcept {
    if (!under_way_) return;
    under_way_ = false;
    if (bytes_ < large) return;
    const double latest = static_cast<double>(now - began_) / static_cast<double>(bytes_);
    ticks_per_byte_ = std::max({latest, ticks_per_byte_ * 7 / 8, slowest_at_first()});
  }

  // Returns the age of the current write in ticks, or 0 if there is none.
  [[nodiscard]] tick_count waited(tick_count now) const noexcept { return under_way_ ? now - began_ : 0; }
  // Returns how many ticks the current write may take.
  [[nodiscard]] tick_count allowance() const noexcept {
    if (bytes_ < large) return election_ticks_;
    const double bytes_need = 2 * ticks_per_byte_ * static_cast<double>(bytes_);
    const double limit = static_cast<double>((most - 1) * election_ticks_);
    return election_ticks_ + static_cast<tick_count>(std::min(bytes_need, limit));
  }
  // Returns whether the current write has used up its allowance, in which case this member should not lead.
  [[nodiscard]] bool stalls(tick_count now) const noexcept {
    return under_way_ && now - began_ >= allowance();
  }

 private:
  // Returns the initial estimate of the disk's ticks per byte, which is 32 MiB per election timeout.
  [[nodiscard]] double slowest_at_first() const noexcept {
    return static_cast<double>(election_ticks_) / static_cast<double>(std::uint64_t{32} << 20);
  }

  tick_count election_ticks_;
  double ticks_per_byte_;  // the slowest recent large write; decays by an eighth with each one
  tick_count began_ = 0;
  std::uint64_t bytes_ = 0;
  bool under_way_ = false;
};

}  // namespace confman::detail
