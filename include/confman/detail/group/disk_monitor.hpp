// Tells a sick disk from one that is busy with a large write.
#pragma once

#include <algorithm>
#include <cstdint>

#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// Free of I/O and clocks. Writes come one after the other. A small one is given an election timeout, whatever
// happened before: a disk that stops answering is noticed then. A large one is given the time that its bytes
// need as well, by the pace at which this disk has lately finished large ones, twice, but never more than
// `most` election timeouts in all.
class disk_monitor {
 public:
  static constexpr std::uint64_t large = std::uint64_t{128} << 10;  // bytes; a write of less is small
  static constexpr tick_count most = 5;

  explicit disk_monitor(tick_count election_ticks) noexcept
      : election_ticks_(election_ticks), ticks_per_byte_(slowest_at_first()) {}

  // A write of so many bytes was handed to the disk, or is done.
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

  // For how many ticks the write has been under way; 0: there is none.
  [[nodiscard]] tick_count waited(tick_count now) const noexcept { return under_way_ ? now - began_ : 0; }
  // How many ticks the write under way may take.
  [[nodiscard]] tick_count allowance() const noexcept {
    if (bytes_ < large) return election_ticks_;
    const double bytes_need = 2 * ticks_per_byte_ * static_cast<double>(bytes_);
    const double limit = static_cast<double>((most - 1) * election_ticks_);
    return election_ticks_ + static_cast<tick_count>(std::min(bytes_need, limit));
  }
  // The write under way takes longer than that: a node that waits for this disk should not lead.
  [[nodiscard]] bool stalls(tick_count now) const noexcept {
    return under_way_ && now - began_ >= allowance();
  }

 private:
  // Ticks a byte, as long as nothing slower was seen: 32 MiB in an election timeout.
  [[nodiscard]] double slowest_at_first() const noexcept {
    return static_cast<double>(election_ticks_) / static_cast<double>(std::uint64_t{32} << 20);
  }

  tick_count election_ticks_;
  double ticks_per_byte_;  // ticks a byte: the slowest of the latest large writes, forgotten by an eighth
                           // with each
  tick_count began_ = 0;
  std::uint64_t bytes_ = 0;
  bool under_way_ = false;
};

}  // namespace confman::detail
