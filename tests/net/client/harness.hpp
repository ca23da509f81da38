// The tests of clients share these clusters, options and assertions.
#pragma once

#include <doctest/doctest.h>

#include "confman/client.hpp"
#include "confman/transport/address.hpp"
#include "lib/relays.hpp"
#include "net/net_harness.hpp"

#include <asio/post.hpp>
#include <future>

namespace confman::testing {

// NOLINTBEGIN(performance-unnecessary-copy-initialization): `outcome` may refer into a temporary
#define CHECK_ENDS(outcome, expected)                    \
  do {                                                   \
    const failure ended = (outcome);                     \
    CHECK_MESSAGE(ended.code == (expected), ended.what); \
  } while (false)
#define REQUIRE_GOOD(outcome)            \
  do {                                   \
    const failure ended = (outcome);     \
    REQUIRE_MESSAGE(!ended, ended.what); \
  } while (false)
// NOLINTEND(performance-unnecessary-copy-initialization)

// Members that have a leader, and remember their past.
class served_cluster : public started_cluster {
 public:
  explicit served_cluster(std::uint64_t count = 3, const std::function<void(options&)>& change = {},
                          std::uint64_t spare = 0)
      : started_cluster(
            count,
            [=](options& o) {
              o.history_bytes = 16 << 20;
              o.clients.busy_time_percent = o.clients.time_percent = 100;
              if (count == 1) o.heartbeat_interval = 10ms, o.election_timeout = 100ms;
              if (change) change(o);
            },
            spare) {
    for (std::uint64_t id = 1; id <= count; ++id) REQUIRE_GOOD((*this)[id].wait_until_ready(60s));
  }
};

// Times that hold on a loaded machine.
inline client_options patient(std::vector<std::string> addresses) {
  client_options o;
  o.addresses = std::move(addresses);
  o.request_timeout = 40s;
  o.connect_timeout = o.close_timeout = 20s;
  o.silence_timeout = 20s;
  o.backoff_min = 10ms;
  o.backoff_max = 200ms;
  return o;
}

// Returns a watch callback that collects the values of all changes, and optionally the texts of errors.
inline auto values_into(collected<std::string>& values, collected<std::string>* errors = nullptr) {
  return [&values, errors](const change_batch& batch) {
    for (const change& one : batch.changes) values.add(std::string(one.entry.value()));
    if (errors != nullptr && batch.error) errors->add(batch.error.what);
  };
}

using fault = faulty_relay::mode;

// A client that knows this relay alone.
inline client_options behind(const faulty_relay& relay) {
  client_options o = patient({relay.address()});
  o.learn_members = false;
  return o;
}

// Makes all members reach each other through `ways`.
inline std::function<void(options&)> through_relays(relays& ways) {
  return [&ways](options& o) {
    o.listen = o.members[o.self];
    for (auto& [id, address] : o.members) address = ways.way(0, id, parse_address(address)->port);
  };
}

// One member and its client.
struct member_and_client {
  served_cluster cluster{1};
  client c{patient({cluster.address(1)})};
};

// One member, and the options of a client that reaches it through a relay.
struct relayed_member {
  served_cluster cluster{1};
  faulty_relay relay{cluster.address(1)};
  client_options o = behind(relay);
};

}  // namespace confman::testing
