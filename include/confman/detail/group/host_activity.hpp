// Detects whether host applications write so much that members should reduce their clients' share of time.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "confman/api/map/command.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail {

// Returns whether a command is an application's own work, and not the maintenance of sessions, leases, locks
// or system keys.
[[nodiscard]] inline bool is_application_write(const command_view& command) noexcept {
  if (command.kind != command_kind::transaction)
    return command.kind <= command_kind::compare_erase || command.kind == command_kind::upload_piece;
  transaction_item item;
  for (transaction_reader items(command.value); items.next(item) && item.describes();)
    if (item.kind == item_kind::owner) return false;
  return !names_system_keys(command.value);
}

// Hosts count as writing for a second after a window of 100 ms with at least one write per 20 ms. The leader
// sees all writes, and reports to its followers. The class belongs to a group and does no I/O.
class host_activity {
 public:
  host_activity(std::chrono::microseconds tick_length, tick_count election_ticks) noexcept
      : window_(count(std::chrono::milliseconds(100), tick_length)),
        enough_(count(tick_length * static_cast<std::int64_t>(window_), std::chrono::milliseconds(20))),
        lasts_(count(std::chrono::seconds(1), tick_length)),
        report_lasts_(std::max(lasts_, 2 * election_ticks)) {}

  void tick(tick_count now) noexcept { now_ = now; }
  // Records a write of a host application.
  void wrote() noexcept {
    if (now_ - window_begin_ >= window_) {
      window_begin_ = now_;
      writes_ = 0;
    }
    if (++writes_ >= enough_) seen_until_ = now_ + lasts_;
  }
  // Records the leader's report, which it repeats in each election timeout.
  void reported(bool hosts_write) noexcept { reported_until_ = hosts_write ? now_ + report_lasts_ : 0; }

  // Returns whether this member has seen enough writes itself.
  [[nodiscard]] bool seen() const noexcept { return now_ < seen_until_; }
  [[nodiscard]] bool hosts_write() const noexcept { return seen() || now_ < reported_until_; }

 private:
  [[nodiscard]] static std::uint64_t count(std::chrono::microseconds whole,
                                           std::chrono::microseconds part) noexcept {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(whole / part, 1));
  }

  const tick_count window_;
  const std::uint64_t enough_;
  const tick_count lasts_;
  const tick_count report_lasts_;
  tick_count now_ = 0;
  tick_count window_begin_ = 0;
  std::uint64_t writes_ = 0;
  tick_count seen_until_ = 0;
  tick_count reported_until_ = 0;
};

}  // namespace confman::detail
