// A member relays its clients' lease renewals to the leader in batches, and bounds their rate.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/service/quotas.hpp"
#include "confman/detail/service/scheduler.hpp"
#include "confman/detail/service/served_map.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail::service {

// Only the loop's thread may use this object, and it must outlive the loop's last handler.
class renewals {
 public:
  CONFMAN_DECL renewals(event_loop& loop, served_map& map, scheduler& share);
  renewals(renewals&&) = delete;

  // Counts one renewal. Returns false if this member knows no lease with that id and verifier, or if the
  // lease has exceeded ten renewals per time to live.
  [[nodiscard]] CONFMAN_DECL bool allow(const lease_key& lease);
  // Adds the leases to the next batch, and never to one that is under way. `done` gets those that are alive.
  // Precondition: there are 1 to protocol::max_renewals leases.
  CONFMAN_DECL void renew(std::vector<lease_key> leases, served_map::renewal_done done);
  // Sends the next batch at once.
  CONFMAN_DECL void flush();

  // Returns how many leases were confirmed through this member within their time to live.
  [[nodiscard]] CONFMAN_DECL std::size_t count() const;
  // Returns when count() stops including this lease, unless it is renewed again.
  [[nodiscard]] loop_time kept_until(std::uint64_t id) const {
    const auto found = known_.find(id);
    return found == known_.end() ? loop_time::min() : found->second.kept_until;
  }
  void forget(std::uint64_t id) { known_.erase(id); }
  // Forgets the leases that are no longer renewed here. The server calls this periodically.
  CONFMAN_DECL void prune(loop_time now);

 private:
  struct known_lease {
    std::uint64_t verifier;
    std::chrono::milliseconds time_to_live;
    loop_time kept_until;
    allowance rate{};
    bool confirmed = false;
  };
  struct waiting_request {
    std::vector<lease_key> leases;
    served_map::renewal_done done;
  };

  CONFMAN_DECL void answer(const std::vector<waiting_request>& requests, std::error_code code,
                           std::vector<std::uint64_t> alive);

  event_loop& loop_;
  served_map& map_;
  scheduler& share_;
  const std::unique_ptr<loop_timer> timer_;
  std::map<std::uint64_t, known_lease> known_;
  std::map<std::uint64_t, std::uint64_t> batch_;  // It maps the next batch's ids to their verifiers.
  std::vector<waiting_request> waiting_;          // These requests belong to the next batch.
  loop_time next_batch_at_ = loop_time::min();
  loop_time prune_at_ = loop_time::min();
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/renewals.ipp"
#endif
