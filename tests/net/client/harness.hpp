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

#define CHECK_HAS(text, part) CHECK_MESSAGE((text).find(part) != std::string::npos, (text))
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
class served_cluster : public tcp_cluster {
 public:
  explicit served_cluster(std::uint64_t count = 3, const std::function<void(options&)>& change = {},
                          std::uint64_t spare = 0)
      : tcp_cluster(
            count,
            [=](options& o) {
              o.history_bytes = 16 << 20;
              o.clients.busy_time_percent = o.clients.time_percent = 100;
              if (count == 1) o.heartbeat_interval = 10ms, o.election_timeout = 100ms;
              if (change) change(o);
            },
            spare) {
    REQUIRE_GOOD(start_all());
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

inline std::string value_of(const std::optional<map_entry>& entry) {
  return entry ? std::string(entry->value()) : "(none)";
}

inline edit one_more(std::optional<std::string_view> now) {
  return edit::put(std::to_string(now ? std::stoi(std::string(*now)) + 1 : 1));
}

using fault = faulty_relay::mode;

// A client that knows this relay alone.
inline client_options behind(const faulty_relay& relay) {
  client_options o = patient({relay.address()});
  o.learn_members = false;
  return o;
}

}  // namespace confman::testing
