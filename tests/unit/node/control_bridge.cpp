// A member that stops waits a limited time for its peers to note its departure.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "unit/group/group.hpp"
#include "unit/map/entries.hpp"

namespace confman::testing {
namespace {

struct unanswering_control final : control_listener {
  void validate(own_writes::question, std::function<void(own_writes::verdict)>) noexcept override {}
  void on_change() noexcept override {}
  void on_peer(node_id, shared_bytes) noexcept override {}
  void on_leaving() noexcept override {}
};

TEST_CASE("control bridge: a member waits longer for its goodbye while a rollout runs") {
  for (const bool rollout : {false, true}) {
    map_state map;
    REQUIRE_FALSE(map.apply(map_test::make_entry(1, map_test::raising_command(system_keys_format))).code);
    transaction t;
    put_system(t, system_key(key_tag::candidate, "/a"), "2");
    if (rollout) REQUIRE_FALSE(map_test::apply(map, command_kind::transaction, "", t.encoded()).code);
    map.publish();

    const driven member(1, 3);
    const auto control = std::make_shared<unanswering_control>();
    control_bridge bridge(true, std::chrono::milliseconds(10));
    bridge.listen(control);
    bridge.begin_goodbye(*member.g, map);
    const tick_count began = member.g->now();
    CHECK(bridge.says_goodbye(began + 20));
    CHECK(bridge.says_goodbye(began + 100) == rollout);
    CHECK_FALSE(bridge.says_goodbye(began + 101));
    bridge.said_goodbye();
    CHECK_FALSE(bridge.says_goodbye(began));
  }
}

}  // namespace
}  // namespace confman::testing
