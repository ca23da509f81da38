#pragma once

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/core/request_numbers.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/group/lease_renewals.hpp"

namespace confman::detail {

CONFMAN_DECL lease_renewals::lease_renewals(const raft_core& core, std::chrono::microseconds tick)
    : core_(core),
      pause_(static_cast<tick_count>(std::max<std::int64_t>(std::chrono::milliseconds(50) / tick, 1))),
      number_(first_request(core.options().boot, core.options().incarnation)) {}

CONFMAN_DECL void lease_renewals::add(std::vector<lease_proof>&& leases, tick_count deadline,
                                      lease_handler&& done) {
  if (leases.empty()) return done({});
  if (leases.size() > max_renewed_together)
    return done({failure(errc::bad_option, "can't renew " + std::to_string(leases.size()) +
                                               " leases at once: renew at most " +
                                               std::to_string(max_renewed_together) + " in one call")});
  if (waiting_leases_ + leases.size() > max_live_sessions)
    return done(
        {failure(errc::busy, "too many lease renewals wait for the leader: retry at another member")});
  queued_leases_ += leases.size();
  waiting_leases_ += leases.size();
  first_deadline_ = std::min(first_deadline_, deadline);
  queued_.push_back({std::move(leases), deadline, std::move(done)});
}

CONFMAN_DECL std::vector<lease_renewal_request> lease_renewals::next(format_number leader_reads,
                                                                     tick_count now) {
  if (!waits()) return {};
  if (now >= first_deadline_)
    fail_until(
        now, {errc::timed_out, "no leader has confirmed the lease renewal in time: retry at another member"});
  if (leader_reads == 0) return {};
  if (leader_reads < extended_messages_format) {
    fail_all({errc::format_unsupported, "the leader can't renew clients' leases: start " +
                                            std::string(first_release(extended_messages_format)) +
                                            " on member " + std::to_string(core_.leader().value())});
    return {};
  }
  while (!queued_.empty() && (now >= next_batch_ || queued_leases_ >= max_renewed_together)) make_batch(now);
  const tick_count retry = std::max<tick_count>(core_.options().election_ticks / 2, 1);
  std::vector<lease_renewal_request> due;
  for (auto& [number, b] : batches_) {
    if (b.sent_in == core_.term() && now - b.sent_at < retry) continue;
    b.sent_in = core_.term();
    b.sent_at = now;
    lease_renewal_request& request = due.emplace_back(lease_renewal_request{number, {}});
    request.leases.reserve(b.leases);
    for (const call& c : b.calls)
      request.leases.insert(request.leases.end(), c.leases.begin(), c.leases.end());
  }
  return due;
}

inline void lease_renewals::make_batch(tick_count now) {
  batch& b = batches_[++number_];
  auto c = queued_.begin();
  for (; c != queued_.end() && b.leases + c->leases.size() <= max_renewed_together; ++c) {
    b.leases += c->leases.size();
    b.calls.push_back(std::move(*c));
  }
  queued_.erase(queued_.begin(), c);
  queued_leases_ -= b.leases;
  next_batch_ = now + pause_;
}

CONFMAN_DECL void lease_renewals::answered(const lease_renewal_response& answer) {
  const auto found = batches_.find(answer.number);
  if (found == batches_.end() || found->second.leases != answer.renewed.size()) return;
  const batch b = std::move(found->second);
  batches_.erase(found);
  waiting_leases_ -= b.leases;
  std::size_t position = 0;
  for (const call& c : b.calls) {
    lease_outcome outcome;
    for (const lease_proof& lease : c.leases)
      if (answer.renewed[position++] == 1) outcome.alive.push_back(lease.id);
    if (c.done) c.done(std::move(outcome));
  }
}

CONFMAN_DECL void lease_renewals::fail_all(const failure& why) {
  fail_until(~tick_count{0}, why);
}

// A failed call stays in its batch, because the answer names leases by their position.
inline void lease_renewals::fail_until(tick_count deadline, const failure& why) {
  std::vector<lease_handler> failed;
  first_deadline_ = ~tick_count{0};
  const auto is_over = [&](call& c) {
    if (c.done && c.deadline <= deadline) failed.push_back(std::exchange(c.done, nullptr));
    if (c.done) first_deadline_ = std::min(first_deadline_, c.deadline);
    return !c.done;
  };
  for (auto b = batches_.begin(); b != batches_.end();) {
    bool over = true;
    for (call& c : b->second.calls) over = is_over(c) && over;
    if (over) waiting_leases_ -= b->second.leases;
    b = over ? batches_.erase(b) : std::next(b);
  }
  for (call& c : queued_) {
    if (!is_over(c)) continue;
    queued_leases_ -= c.leases.size();
    waiting_leases_ -= c.leases.size();
  }
  std::erase_if(queued_, [](const call& c) { return !c.done; });
  for (const lease_handler& done : failed) done({why});
}

}  // namespace confman::detail
