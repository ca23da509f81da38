// A send window decides how many pieces of a transfer may be in flight.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace confman::detail {

// The window grows while a piece takes less than three times as long as it would alone, and shrinks while it
// takes longer. That saturates a high-latency link, but keeps the queue short on a low-bandwidth link, where
// small requests wait in the same queue. Each acknowledgement changes the size by at most one piece, so the
// size can double in a round trip.
//
// The class has no clock. Times may have any unit, and must not decrease.
class send_window {
 public:
  // The sender keeps this with each piece.
  struct ticket {
    std::uint64_t sent_at = 0;
    std::size_t in_flight = 0;  // This count includes the piece itself.
  };

  // Precondition: 1 <= initial <= limit.
  send_window(std::size_t initial, std::size_t limit) noexcept : size_(initial), limit_(limit) {}

  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] std::size_t in_flight() const noexcept { return in_flight_; }
  [[nodiscard]] bool has_room() const noexcept { return in_flight_ < size_; }

  // Each ticket must end with acknowledged() or release().
  [[nodiscard]] ticket send(std::uint64_t now) noexcept { return {now, ++in_flight_}; }

  void acknowledged(const ticket& piece, std::uint64_t now) noexcept {
    release();
    const std::uint64_t latency = now - piece.sent_at + 1;
    // A piece that had none ahead of it measures the path again, which a failover may have changed.
    if (piece.in_flight == 1 || latency < base_latency_) base_latency_ = latency;
    const std::uint64_t target = 3 * base_latency_;
    const std::uint64_t fitting = piece.in_flight * target / latency;  // This is Little's law.
    if (latency <= target && fitting > size_) size_ = std::min(size_ + 1, limit_);
    if (latency > target && fitting < size_) size_ = std::max<std::size_t>(size_ - 1, 1);
  }
  // Ends a piece whose latency says nothing about the link, because it has failed or is small.
  void release() noexcept { --in_flight_; }

 private:
  std::size_t size_;
  std::size_t limit_;
  std::size_t in_flight_ = 0;
  std::uint64_t base_latency_ = ~std::uint64_t{0};
};

}  // namespace confman::detail
