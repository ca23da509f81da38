// How much of a processor the clients' service may take. No clocks: its owner tells the times.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace confman::service {

// A bucket of processor time that fills at the allowed share of the time that passes. The share is the
// smaller one while others write to the map: the host, or anybody at another member. The service tells that
// from the revisions that its own clients don't account for. Not thread-safe.
class time_share {
 public:
  using duration = std::chrono::nanoseconds;

  // `step`: the unit in which the system counts processor time. The bucket holds two steps more; otherwise an
  // idle service would have to rest whenever the system charges it one.
  time_share(unsigned percent, unsigned busy_percent, std::uint64_t revision, duration step = {}) noexcept
      : percent_(percent),
        busy_percent_(std::min(percent, busy_percent)),
        burst_(least_burst + 2 * step),
        revision_(revision) {}

  // A client's write is on its way, and takes so many entries of the log.
  void begin_write(std::uint64_t entries) noexcept {
    expected_ += entries;
    ++writing_;
  }
  void end_write() noexcept { --writing_; }
  // Work that a request causes on other threads and members. It counts only while others write.
  void charge(duration elsewhere) noexcept {
    if (busy()) credit_ -= elsewhere;
  }
  // The same for work that has to stay bounded at all times.
  void charge_always(duration elsewhere) noexcept { credit_ -= elsewhere; }

  // In the time `passed` since the last call the service has `used` so much, and the map has come to
  // `revision`. Returns how long the service has to rest now.
  [[nodiscard]] duration settle(duration passed, duration used, std::uint64_t revision) noexcept {
    observe(passed, revision);
    const std::int64_t percent = busy() ? busy_percent_ : percent_;
    const duration earned = std::min<duration>(passed, std::chrono::hours(1)) * percent / 100;
    credit_ = std::clamp(credit_ + earned - used, -most_debt, burst_);
    if (percent >= 100) credit_ = std::max(credit_, duration());
    return credit_ >= duration() ? duration() : std::min(-credit_ * 100 / percent, longest_rest);
  }

  [[nodiscard]] bool busy() const noexcept { return busy_for_ > duration(); }

 private:
  static constexpr duration least_burst = std::chrono::milliseconds(10);
  static constexpr duration most_debt = std::chrono::milliseconds(250);
  static constexpr duration longest_rest = std::chrono::seconds(2);  // leases and timeouts are looked after
  static constexpr duration window = std::chrono::milliseconds(100);
  static constexpr duration busy_lasts = std::chrono::seconds(1);
  static constexpr duration between_busy_writes = std::chrono::milliseconds(20);

  void observe(duration passed, std::uint64_t revision) noexcept {
    if ((observed_ += passed) < window) return;
    const std::uint64_t entries = revision - std::min(revision, revision_);
    const std::uint64_t own = std::min(entries, expected_);
    expected_ = writing_ == 0 ? 0 : expected_ - own;
    const bool others_write = entries - own >= static_cast<std::uint64_t>(observed_ / between_busy_writes);
    busy_for_ = others_write ? busy_lasts : std::max(busy_for_ - observed_, duration());
    revision_ = revision;
    observed_ = {};
  }

  const unsigned percent_;
  const unsigned busy_percent_;
  const duration burst_;
  duration credit_ = burst_;
  duration observed_{};  // since revision_
  duration busy_for_{};
  std::uint64_t revision_;
  std::uint64_t expected_ = 0;  // entries of clients' writes that haven't been seen yet
  std::uint64_t writing_ = 0;
};

}  // namespace confman::service
