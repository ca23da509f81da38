// demand_table tracks what the readers of one source wait for, so that they need not wait for a heartbeat.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "confman/detail/reader/feed_messages.hpp"

namespace confman::detail::readers {

// A ticket marks a moment in this process. It is proved once the map has every write that had completed by
// that moment. A member proves its tickets with a linearizable read. A reader or relay sends its latest
// ticket to its source, which issues a ticket of its own on arrival. No clock is involved, and one proof
// covers all earlier tickets. The class does no I/O.
class demand_table {
 public:
  // A link has at most this many unproved tickets here. A further one replaces the newest.
  static constexpr std::size_t max_tickets = 8;

  // Returns a ticket for the present moment. Tickets count from 1.
  std::uint64_t issue() noexcept { return ++issued_; }
  // Returns the latest ticket, or 0 if it is proved.
  [[nodiscard]] std::uint64_t unproved() const noexcept { return issued_ > proved_ ? issued_ : 0; }
  [[nodiscard]] std::uint64_t proved() const noexcept { return proved_; }
  // Proves the tickets up to `ticket`. It ignores a ticket that was never issued.
  void prove(std::uint64_t ticket) {
    if (ticket <= proved_ || ticket > issued_) return;
    proved_ = ticket;
    for (auto& [link, of] : links_) {
      for (const pending& each : of.tickets)
        if (each.own <= ticket) of.proved = each.of_reader;
      std::erase_if(of.tickets, [ticket](const pending& each) { return each.own <= ticket; });
    }
  }

  // Records what a reader waits for now.
  void take(link_id link, const feed_demand& demand) {
    if (demand.empty()) return forget(link);
    waiter& of = links_[link];
    of.revision = demand.revision;
    if (demand.ticket <= (of.tickets.empty() ? of.proved : of.tickets.back().of_reader)) return;
    if (of.tickets.size() == max_tickets) of.tickets.pop_back();
    of.tickets.push_back({demand.ticket, issue()});
  }
  void forget(link_id link) { links_.erase(link); }

  // Returns whether the reader waits for a delivery of the present state, which has this revision.
  [[nodiscard]] bool is_due(link_id link, std::uint64_t revision) const {
    const auto found = links_.find(link);
    return found != links_.end() && found->second.is_due(revision);
  }
  [[nodiscard]] std::vector<link_id> all_due(std::uint64_t revision) const {
    std::vector<link_id> due;
    for (const auto& [link, of] : links_)
      if (of.is_due(revision)) due.push_back(link);
    return due;
  }
  // Records that a delivery of the present state begins. Returns the reader's ticket that it proves, or 0. If
  // the delivery fails, the reader repeats its demand.
  [[nodiscard]] std::uint64_t satisfy(link_id link, std::uint64_t revision) {
    const auto found = links_.find(link);
    if (found == links_.end()) return 0;
    waiter& of = found->second;
    const std::uint64_t ticket = of.proved;
    of.proved = 0;
    if (of.revision <= revision) of.revision = 0;
    if (of.revision == 0 && of.tickets.empty()) links_.erase(found);
    return ticket;
  }

  // Returns the lowest revision above `reached` among `own` and the readers' demands, or 0.
  [[nodiscard]] std::uint64_t next_revision(std::uint64_t reached, std::uint64_t own) const noexcept {
    std::uint64_t lowest = own > reached ? own : 0;
    for (const auto& [link, of] : links_)
      if (of.revision > reached) lowest = lowest == 0 ? of.revision : std::min(lowest, of.revision);
    return lowest;
  }

 private:
  struct pending {
    std::uint64_t of_reader;
    std::uint64_t own;  // It was issued when `of_reader` arrived.
  };
  struct waiter {
    std::vector<pending> tickets;  // oldest first
    std::uint64_t proved = 0;      // The reader has not been told yet that this ticket of its own is proved.
    std::uint64_t revision = 0;

    [[nodiscard]] bool is_due(std::uint64_t reached) const noexcept {
      return proved != 0 || (revision != 0 && revision <= reached);
    }
  };

  std::uint64_t issued_ = 0;
  std::uint64_t proved_ = 0;
  std::map<link_id, waiter> links_;  // It has only the readers that wait.
};

}  // namespace confman::detail::readers
