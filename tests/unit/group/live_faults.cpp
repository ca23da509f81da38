// Live sessions when leaders come and go at a bad moment.
#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using namespace std::chrono_literals;

namespace {

struct live_write final : write_operation {
  live_write(driven& at, command_kind kind, const std::vector<std::uint64_t>& numbers) {
    const std::string value = confman::detail::pack_numbers(numbers);
    command_view c;
    c.kind = kind;
    c.value = value;
    c.author = at.options.raft.self;
    if (kind == command_kind::live_open) {
      live = claim = std::make_shared<confman::detail::lease_state>(3s);
      c.time_to_live_ms = 3000;
    }
    command = encode(c);
    deadline = 1'000'000;
  }
  void complete(std::error_code code, const apply_result& r) override {
    ended = code;
    if (live && !code) claim->opened(r.revision, r.previous_revision);
    live.reset();
  }
  std::shared_ptr<confman::detail::lease_state> claim;
  std::error_code ended = errc::timed_out;
};

struct changing_leaders : timed_cluster {
  std::unique_ptr<live_write> write(std::uint64_t at, command_kind kind,
                                    const std::vector<std::uint64_t>& numbers) {
    auto w = std::make_unique<live_write>((*this)[at], kind, numbers);
    (*this)[at]->submit(*w);
    for (int i = 0; i < 100 && w->ended; ++i) pass(one_tick);
    REQUIRE_MESSAGE(!w->ended, w->ended.message());
    return w;
  }
  std::unique_ptr<live_write> open(std::uint64_t at) {
    return write(at, command_kind::live_open, {(*this)[at].options.raft.incarnation.value(), 7});
  }
};

}  // namespace

TEST_CASE("a leader that was deposed meanwhile confirms no keep-alive, although its successor answers it") {
  changing_leaders c;
  const auto o = c.open(3);
  // Nobody hears node 1 while node 2 is elected, and then a keep-alive comes to it.
  c.isolate(1);
  c.elect(2);
  REQUIRE(c[1]->core().role() == role::leader);
  REQUIRE(c[2]->core().role() == role::leader);
  REQUIRE_FALSE(c[1].receive(3, c[1]->core().term().value(), live_request{1, {}}));
  int confirmed = 0;
  c.lost = [&](const message& m) {
    if (m.from == node_id(1) && std::holds_alternative<live_response>(m.body)) ++confirmed;
    return false;
  };
  c.pass(100ms);
  REQUIRE(c[1]->core().leader() == node_id(2));
  CHECK(confirmed == 0);
}

TEST_CASE("a session that was revoked runs out under a leader that led before, too") {
  changing_leaders c;
  const auto revoked = c.open(3), beside = c.open(3);
  (void)c.write(1, command_kind::live_revoke, {revoked->claim->id()});
  c.elect(2);
  c.elect(1);
  REQUIRE(c[1]->core().role() == role::leader);
  c.pass(5s);
  CHECK(c[1].map.live().find(revoked->claim->id()) == nullptr);
  CHECK(c[1].map.live().find(beside->claim->id()) != nullptr);
}
