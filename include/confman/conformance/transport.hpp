// This suite checks that a transport policy meets confman's requirements (docs/develop/custom-policies.md).
#pragma once

// This header must precede Asio's headers.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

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

// This struct describes the transport under test and the faults that the suite may inject.
template <map_transport Transport>
struct transport_under_test {
  // Creates the transport of member 1, 2 or 3, which must know the other two. It is called on the member's
  // own thread, which runs `executor`, each time that the member starts.
  std::function<std::unique_ptr<Transport>(node_id self, asio::any_io_executor executor)> make;

  // Breaks all connections of `member` and prevents new ones until heal() is called. Both functions run on
  // the thread that called check_transport(). If they are empty, the checks that need them are skipped.
  std::function<void(node_id member)> isolate;
  std::function<void()> heal;

  // A check fails if the transport needs longer than this for one step, such as reconnecting to a peer.
  std::chrono::milliseconds patience{10'000};
  // This many messages, of 1 kB on average, must overflow the transport's queue for one peer.
  std::size_t too_many = 100'000;
};

// Runs all checks and returns the findings, or an empty vector if the transport conforms. It can block for
// seconds. If a call into the transport never returns, the thread that made the call is detached.
template <map_transport Transport>
[[nodiscard]] std::vector<finding> check_transport(const transport_under_test<Transport>& subject) {
  return detail::transport_checks<Transport, transport_under_test<Transport>>(subject).run();
}

}  // namespace confman::conformance
