// This class lets one sync of a busy host cover the appends of all leaders in a round.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// The leaders of a round's partitions are on several hosts, whose appends arrive one after the other. A write
// that began with the first would make the others wait for two syncs. So a write for many partitions waits
// briefly for the hosts that have appended to the latest writes. The class has no clock and does no I/O.
class round_gathering {
 public:
  using duration = std::chrono::microseconds;

  static constexpr std::size_t fewest_groups = 8;  // A write for fewer groups never waits.
  static constexpr duration wait_for_each_entry{40}, longest_wait{2000};

  // Records that the next write contains an append of this host.
  void appended(node_id leader) {
    const auto known = std::find_if(leaders_.begin(), leaders_.end(),
                                    [leader](const recent_leader& each) { return each.id == leader; });
    if (known == leaders_.end()) return leaders_.push_back({leader, 0});
    known->missed_writes = 0;
  }

  // Returns whether a write for so many groups should call wait_left().
  [[nodiscard]] bool expects_more(std::size_t groups) const noexcept {
    const auto missing = [](const recent_leader& each) { return each.missed_writes != 0; };
    return groups >= fewest_groups && !late_ && std::any_of(leaders_.begin(), leaders_.end(), missing);
  }
  // Returns how much longer the write should wait, or zero. The first call for a write sets its deadline.
  [[nodiscard]] duration wait_left(duration now, std::size_t entries) noexcept {
    constexpr std::size_t most_counted = longest_wait / wait_for_each_entry;
    if (!deadline_) deadline_ = now + wait_for_each_entry * static_cast<int>(std::min(entries, most_counted));
    return std::max(*deadline_ - now, duration::zero());
  }

  // Records that the write begins. If it lacks expected appends, they won't wait for the others in turn.
  void begin_write(std::size_t groups) {
    late_ = expects_more(groups);
    deadline_.reset();
    for (recent_leader& each : leaders_) ++each.missed_writes;
    std::erase_if(leaders_, [](const recent_leader& each) { return each.missed_writes > remembered_writes; });
  }

 private:
  static constexpr std::uint32_t remembered_writes = 3;
  struct recent_leader {
    node_id id;
    std::uint32_t missed_writes;  // The next write counts as missed until the host appends.
  };

  std::vector<recent_leader> leaders_;
  std::optional<duration> deadline_;
  bool late_ = false;
};

}  // namespace confman::detail
