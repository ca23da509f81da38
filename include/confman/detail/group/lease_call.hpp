// The operations that any member performs on clients' leases.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/message.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A lease's id, and the hash of the secret and the role with which it was opened.
using lease_proof = lease_renewal_request::lease;

// Any call can fail with stopped or busy. The calls that write can also fail as a write_operation does.
struct lease_call {
  enum class action : std::uint8_t { open, renew, close, revoke };

  // Opens a lease, unless clients have `limit` leases already (busy). The client may rely on it for its time
  // to live, counted from when it sent its request. Errors: bad_option; format_unsupported while a member is
  // too old. After outcome_unknown the client opens another lease, and this one expires.
  [[nodiscard]] static lease_call open(std::uint64_t verifier, std::uint64_t milliseconds_to_live,
                                       std::size_t limit) {
    return {action::open, {lease_proof{0, verifier}}, milliseconds_to_live, limit};
  }
  // Renews at most max_renewed_together leases. An error says nothing about them. Errors: bad_option;
  // timed_out; format_unsupported if the leader is too old.
  [[nodiscard]] static lease_call renew(std::vector<lease_proof> all) {
    return {action::renew, std::move(all)};
  }
  // Ends a lease and erases its keys. It is no error if the lease has ended. Errors: not_allowed if the
  // verifier is wrong; timed_out.
  [[nodiscard]] static lease_call close(lease_proof lease) { return {action::close, {lease}}; }
  // Revokes the lease of a client or of a member. It is never renewed again, and expires. Errors:
  // session_expired if there is no such lease; timed_out.
  [[nodiscard]] static lease_call revoke(std::uint64_t id) { return {action::revoke, {lease_proof{id, 0}}}; }

  action what = action::renew;
  std::vector<lease_proof> leases{};
  std::uint64_t time_to_live_ms = 0;
  std::size_t max_leases = 0;
};

// A request to the leader names at most this many leases, which take 32 KiB.
inline constexpr std::size_t max_renewed_together = 2048;

struct lease_outcome {
  failure error{};
  version at{};                        // A call that has written an entry gives its position.
  std::uint64_t id = 0;                // open
  std::uint64_t fence_base = 0;        // open
  std::vector<std::uint64_t> alive{};  // renew: the ids of the renewed leases, in the order of the call
};

// The group calls a handler once, unless it is destroyed first. The handler must not call into the group.
using lease_handler = std::function<void(lease_outcome)>;

}  // namespace confman::detail
