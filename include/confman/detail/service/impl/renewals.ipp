#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/service/renewals.hpp"

namespace confman::detail::service {

CONFMAN_DECL renewals::renewals(event_loop& loop, served_map& map, scheduler& share)
    : loop_(loop), map_(map), share_(share), timer_(loop.make_timer([this] {
        share_.enter(work_class::urgent);
        flush();
      })) {}

CONFMAN_DECL bool renewals::allow(const lease_key& lease) {
  const loop_time now = loop_.now();
  auto found = known_.find(lease.id);
  if (found == known_.end()) {
    const result<lease_row> row = map_.find_lease(lease.id);
    if (!row || row->verifier != lease.verifier) return false;
    found = known_.emplace(lease.id, known_lease{row->verifier, row->time_to_live, now + row->time_to_live})
                .first;
  }
  known_lease& known = found->second;
  return known.verifier == lease.verifier && known.rate.take(now, known.time_to_live);
}

CONFMAN_DECL void renewals::renew(std::vector<lease_key> leases, served_map::renewal_done done) {
  // The answer lists only ids. In one batch, a wrong verifier would share the confirmation of the right one.
  const auto conflicts = [this](const lease_key& lease) {
    const auto found = batch_.find(lease.id);
    return found != batch_.end() && found->second != lease.verifier;
  };
  if (batch_.size() + leases.size() > protocol::max_renewals ||
      std::any_of(leases.begin(), leases.end(), conflicts))
    flush();
  for (const lease_key& lease : leases) batch_.try_emplace(lease.id, lease.verifier);
  std::erase_if(leases, conflicts);
  if (waiting_.empty() && loop_.now() < next_batch_at_) timer_->set(next_batch_at_);
  waiting_.push_back({std::move(leases), std::move(done)});
  if (loop_.now() >= next_batch_at_) flush();
}

CONFMAN_DECL void renewals::flush() {
  timer_->cancel();
  if (waiting_.empty()) return;
  // Waking the Raft thread for each renewal would cost more than the renewal itself.
  next_batch_at_ = loop_.now() + std::chrono::milliseconds(10);
  std::vector<lease_key> leases;
  leases.reserve(batch_.size());
  for (const auto& [id, verifier] : std::exchange(batch_, {})) leases.push_back({id, verifier});
  map_.renew_leases(std::move(leases), [this, requests = std::exchange(waiting_, {})](
                                           std::error_code code, std::vector<std::uint64_t> alive) {
    answer(requests, code, std::move(alive));
  });
}

CONFMAN_DECL void renewals::answer(const std::vector<waiting_request>& requests, std::error_code code,
                                   std::vector<std::uint64_t> alive) {
  share_.enter(work_class::urgent);
  const loop_time now = loop_.now();
  std::sort(alive.begin(), alive.end());
  for (const waiting_request& request : requests) {
    std::vector<std::uint64_t> own;
    for (const lease_key& lease : request.leases) {
      if (code) break;
      const bool lives = std::binary_search(alive.begin(), alive.end(), lease.id);
      if (lives) own.push_back(lease.id);
      const auto found = known_.find(lease.id);
      if (found == known_.end() || found->second.verifier != lease.verifier) continue;
      found->second.confirmed = lives;
      if (lives) found->second.kept_until = now + found->second.time_to_live;
    }
    request.done(code, std::move(own));
  }
}

CONFMAN_DECL std::size_t renewals::count() const {
  const loop_time now = loop_.now();
  return static_cast<std::size_t>(std::count_if(known_.begin(), known_.end(), [now](const auto& each) {
    return each.second.confirmed && now < each.second.kept_until;
  }));
}

CONFMAN_DECL void renewals::prune(loop_time now) {
  if (now < prune_at_) return;
  prune_at_ = now + std::chrono::seconds(5);
  std::erase_if(known_, [now](const auto& each) { return each.second.kept_until <= now; });
}

}  // namespace confman::detail::service
