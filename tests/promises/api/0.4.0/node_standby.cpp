// A second node with a member's variables starts with the current values, and takes over the member.
#include "../0.3.0/three_nodes.hpp"

int main() {
  using confman::member_state;
  job::within(240);
  three_nodes cluster;
  billing_server& first = cluster.follower();
  first.map().put("/billing/workers", "16");
  job::expect(first.node->membership().state == member_state::voting, "a listed node votes");

  billing_server second;
  second.id = first.id;
  cluster.start(second, {{"CONFMAN_STORED_TIMEOUT", "60s"}, {"CONFMAN_READY_ON_DEFAULTS", "false"}});
  const confman::membership_status waiting = second.node->membership();
  job::expect(waiting.state == member_state::standby && !waiting.lacks_vote() && !waiting.cause,
              "the second node of a machine is on standby");
  job::expect(second.node->has_values() && *second.workers == 16, "it starts with the current values");
  confman::any_config_map& kept = second.map();
  second.node->after_fork();
  job::expect(&kept == &second.map(), "after_fork() does nothing without a fork");

  first.node.reset();
  job::wait_for("it takes over the member",
                [&] { return second.node->membership().state == member_state::voting; });
  kept.put("/billing/workers", "17");
  job::wait_for("its setting follows", [&] { return *second.workers == 17; });
  job::expect(kept.metrics().membership == member_state::voting, "the metrics have the state");
  job::expect(to_string(member_state::voting) == "voting", "a state has its name");
}
