// A cluster switches to format 3 on request, or before its first write if its leader asks for that.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "confman/detail/map/system_state.hpp"
#include "unit/group/mixed_cluster.hpp"

namespace confman::testing {
namespace {

void restart_opted_in(mixed_cluster& c, std::uint64_t id, mixed_cluster::link kind) {
  c[id].options.format_if_new = system_keys_format;
  kind == mixed_cluster::link::custom ? c.upgrade(id, system_keys_format) : c.start(id, system_keys_format);
}

std::error_code ask_for_upgrade(mixed_cluster& c, std::uint64_t id) {
  return c.write(id, transaction_command(format_raise().encoded()));
}

std::size_t count_control_messages(mixed_cluster& c, std::uint64_t from, std::uint64_t to) {
  c[from].transport.sent.clear();
  c[from]->send_control(node_id(to), shared_bytes::copy("rows"));
  return c[from].transport.sent.size();
}

TEST_CASE(
    "first format: a new cluster raises it before the first write of any member, which keeps its order") {
  for (const auto kind : {mixed_cluster::link::tcp, mixed_cluster::link::custom}) {
    mixed_cluster c(3, 1, system_keys_format, kind);
    for (std::uint64_t id = 1; id <= 4; ++id) restart_opted_in(c, id, kind);
    std::vector<std::unique_ptr<test_write>> writes;
    // The writes begin before the election, and continue while the leader learns the members' formats.
    for (int round = 0; round < 100; ++round, c.tick())
      for (std::uint64_t id = 1; id <= 4; ++id) {
        auto& w = *writes.emplace_back(
            std::make_unique<test_write>("/" + std::to_string(id), std::to_string(round), writes.size() + 1));
        w.on_complete = [&c, id] { CHECK(c[id].map.format() == system_keys_format); };
        c[id]->submit(w);
      }
    c.tick(100);
    for (std::size_t i = 0; i < writes.size(); ++i) {
      REQUIRE(writes[i]->ended_with({}));
      if (i >= 4) CHECK(writes[i]->result.revision > writes[i - 4]->result.revision);
    }
  }
}

TEST_CASE("first format: an idle cluster raises it, but not a cluster that has had a write") {
  for (const bool written : {false, true}) {
    mixed_cluster c(3, 0, system_keys_format);
    if (written) REQUIRE_FALSE(c.put(c.leader()));
    for (std::uint64_t id = 1; id <= 3; ++id) restart_opted_in(c, id, mixed_cluster::link::tcp);
    c.tick(200);
    CHECK(c[c.leader()].map.format() == (written ? oldest_format : system_keys_format));
    CHECK_FALSE(c.put(c.leader()));
    CHECK(count_control_messages(c, 1, 2) == (written ? 0 : 1));
    CHECK(count_control_messages(c, 1, 9) == 0);
  }
}

TEST_CASE("first format: an old member keeps it down, and does not hold up writes") {
  mixed_cluster c(3, 1, 2);
  for (std::uint64_t id = 1; id <= 3; ++id) restart_opted_in(c, id, mixed_cluster::link::tcp);
  const std::uint64_t leader = c.leader();
  CHECK_FALSE(c.put(leader));
  CHECK(ask_for_upgrade(c, leader) == errc::format_unsupported);
  CHECK(c.why.find("upgrade member 4 to confman 0.3.0") != std::string::npos);

  c.tick(50);
  CHECK(c[leader].map.format() == oldest_format);  // The way back to 0.1.0 stays open.

  c.start(4, system_keys_format);
  c.tick(200);
  CHECK(c[leader].map.format() < system_keys_format);
  CHECK_FALSE(ask_for_upgrade(c, leader % 3 + 1));
  CHECK(c[leader].map.format() == system_keys_format);
}

TEST_CASE("first format: a member that is down delays the first write, which then keeps the old format") {
  mixed_cluster c(3, 1, system_keys_format);
  for (std::uint64_t id = 1; id <= 3; ++id) restart_opted_in(c, id, mixed_cluster::link::tcp);
  c.stop(4);
  CHECK_FALSE(c.put(c.leader() % 3 + 1));
  CHECK(c[c.leader()].map.format() == oldest_format);
}

TEST_CASE("upgrade: only what the members say after the request counts") {
  for (const auto kind : {mixed_cluster::link::tcp, mixed_cluster::link::custom})
    for (const bool forwarded : {false, true}) {
      CAPTURE(kind);
      CAPTURE(forwarded);
      mixed_cluster c(3, 1, system_keys_format, kind);
      for (std::uint64_t id = 1; id <= 4; ++id) c.upgrade(id, system_keys_format);
      const std::uint64_t leader = c.leader(), other = leader % 3 + 1, asked = forwarded ? other : leader;
      const auto refusal = [&] {
        CHECK(ask_for_upgrade(c, asked) == errc::format_unsupported);
        return c.why.substr(c.why.find(": ") + 2);
      };
      REQUIRE_FALSE(c.put(leader));
      c.tick(20);
      c.stop(4);
      CHECK(refusal() == "member 4 is unreachable, so start it or remove it");

      // The third voter has answered the request above, and is downgraded just before the next one.
      const std::uint64_t third = other % 3 + 1;
      c.upgrade(4, system_keys_format);
      c.start(third, 2);
      CHECK(refusal().starts_with("upgrade member " + std::to_string(third) + " to"));
      c.tick(50);
      CHECK(c[leader].map.format() == oldest_format);

      c.upgrade(third, system_keys_format);
      CHECK_FALSE(ask_for_upgrade(c, asked));
      c.check_equal();
      CHECK(c[4].map.format() == system_keys_format);
    }
}

TEST_CASE("control messages: only a member's are accepted, and their term has no effect") {
  mixed_cluster c(3, 1, system_keys_format);
  const std::uint64_t leader = c.leader();
  const term_t term = c[leader]->core().term();
  message m = c[4]->core().envelope(node_id(leader), control_message{shared_bytes::copy("rows")});
  m.term = term_t(term.value() + 5);
  CHECK_FALSE(c[leader]->receive(message(m)));
  CHECK(c[leader]->core().term() == term);
  m.incarnation = incarnation_id(12345);
  CHECK(c[leader]->receive(message(m)) == errc::wrong_incarnation);
  m.from = node_id(9);
  CHECK(c[leader]->receive(message(m)) == errc::unknown_peer);
}

}  // namespace
}  // namespace confman::testing
