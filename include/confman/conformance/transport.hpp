// Tells whether a transport does what confman needs of one: docs/develop/custom-policies.md.
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/conformance/detail/transport_checks.hpp"
#include "confman/conformance/finding.hpp"
#include "confman/transport/concepts.hpp"

namespace confman::conformance {

// The transport, and what the suite may do to it.
template <map_transport Transport>
struct transport_under_test {
  // Makes the transport of member 1, 2 or 3, which knows the other two. Called on the thread of `executor`,
  // each member's own, as a map does; again for the same member when that starts anew.
  std::function<std::unique_ptr<Transport>(node_id self, asio::any_io_executor executor)> make;

  // Faults. Empty: they aren't checked. Called on the thread that called check_transport().
  // All connections of this member break, and no new one comes about until heal().
  std::function<void(node_id member)> isolate;
  std::function<void()> heal;

  // How long one thing may take, such as to find a peer again: only what fails takes so long.
  std::chrono::milliseconds patience{10'000};
  // So many messages, of a kilobyte on average, are more than the transport queues for one peer.
  std::size_t too_many = 100'000;
};

// Runs every check, and returns what is wrong; empty is good. Blocks, for seconds where connections take
// time. If a call of the transport never returns, the thread that waits for it stays behind.
template <map_transport Transport>
[[nodiscard]] std::vector<finding> check_transport(const transport_under_test<Transport>& subject) {
  return detail::transport_checks<Transport, transport_under_test<Transport>>(subject).run();
}

}  // namespace confman::conformance
