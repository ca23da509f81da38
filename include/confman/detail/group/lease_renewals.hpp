// A member collects its clients' renewals, and sends them to the leader in batches.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/lease_call.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// A call is answered only by a batch that was first sent after the call arrived, because the client counts
// its lease from when it sent its request. An unanswered batch is sent again, unchanged. The class belongs to
// a group and does no I/O.
class lease_renewals {
 public:
  CONFMAN_DECL lease_renewals(const raft_core& core, std::chrono::microseconds tick);

  CONFMAN_DECL void add(std::vector<lease_proof>&& leases, tick_count deadline, lease_handler&& done);
  // Returns the requests that are due for the leader, whose format is `leader_reads`, or 0 if that is
  // unknown. Call it after each input, and at each tick while waits() is true.
  [[nodiscard]] CONFMAN_DECL std::vector<lease_renewal_request> next(format_number leader_reads,
                                                                     tick_count now);
  CONFMAN_DECL void answered(const lease_renewal_response& answer);
  [[nodiscard]] bool waits() const noexcept { return waiting_leases_ != 0; }
  CONFMAN_DECL void fail_all(const failure& why);

 private:
  struct call {
    std::vector<lease_proof> leases;
    tick_count deadline = 0;
    lease_handler done;  // It is empty once the call has failed.
  };
  struct batch {
    std::vector<call> calls;
    std::size_t leases = 0;
    term_t sent_in;
    tick_count sent_at = 0;
  };

  void fail_until(tick_count deadline, const failure& why);
  void make_batch(tick_count now);

  const raft_core& core_;
  const tick_count pause_;  // The interval between two batches that are not full.
  std::vector<call> queued_;
  std::size_t queued_leases_ = 0;
  std::map<std::uint64_t, batch> batches_;
  std::size_t waiting_leases_ = 0;  // in queued_ and batches_
  std::uint64_t number_;
  tick_count next_batch_ = 0;
  tick_count first_deadline_ = ~tick_count{0};
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/lease_renewals.ipp"
#endif
