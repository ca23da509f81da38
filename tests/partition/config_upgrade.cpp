// The directory group raises its format only if every host has answered after the request.
#include <doctest/doctest.h>

#include "confman/detail/map/system_state.hpp"
#include "partition/host_callers.hpp"

namespace confman::testing {
namespace {

const noted_write& upgrade_directory(called_cluster& c, node_id on) {
  const std::string items = format_raise().encoded();
  command_view command;
  command.kind = command_kind::transaction;
  command.value = items;
  command.author = on;
  noted_write& w = c.submit_config(on.value(), command);
  (void)c.await(w);
  return w;
}

TEST_CASE(
    "host: an upgrade notices a host that was just downgraded, and waits for hosts that were quiesced") {
  node_id old;
  const auto choose_release = [&old](host_options& o) {
    if (o.group.raft.self == old) o.format = 2;
  };
  calm_cluster c({.partitions = 2, .tune = choose_release});
  const node_id leader = c.leader(meta_group);
  const std::uint64_t follower = leader.value() % 3 + 1;
  const auto restart = [&](node_id as_old) {
    old = as_old;
    c.restart(follower);
  };
  restart(node_id(follower));
  const noted_write& refused = upgrade_directory(c, leader);
  CHECK(refused.outcome == errc::format_unsupported);
  CHECK(mentions(refused.why, "upgrade member " + std::to_string(follower) + " to"));
  c.step(200);
  CHECK(c[leader]->state(meta_group)->format() == 2);

  // The leader's timeout must begin with the request, and not when the group has quiesced.
  restart({});
  c.calm_down();
  c.step(1000);
  c.delay = [](const message&) { return tick_count{4}; };
  CHECK(upgrade_directory(c, leader).outcome == std::error_code());
  c.calm_down();
  CHECK(c[follower]->state(meta_group)->format() == system_keys_format);
}

}  // namespace
}  // namespace confman::testing
