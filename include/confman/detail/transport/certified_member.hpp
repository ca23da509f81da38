// These functions decide whether a certificate serves a member.
#pragma once

#include <string>
#include <string_view>

#include "confman/detail/base/text.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/security.hpp"

namespace confman::detail {

// "billing-0" and "billing-0.billing" are names of one machine, but "billing-0.eu" and "billing-0.us" are
// not. Both names are in lower case.
[[nodiscard]] inline bool is_same_host_name(const std::string& one, const std::string& other) {
  return one == other || one.starts_with(other + '.') || other.starts_with(one + '.');
}

// A process that only asks for the cluster's id has no address yet, so an empty `address` matches any host.
[[nodiscard]] inline bool serves_member(const tls_identity& who, node_id id, std::string_view address) {
  if (who.host.empty()) return who.holds_secret || (who.member && who.member == id);
  const result<host_port> place = parse_address(address);
  return address.empty() || (place && is_same_host_name(lower_case(place->host), who.host));
}

}  // namespace confman::detail
