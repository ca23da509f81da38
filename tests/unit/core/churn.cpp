// Seeded random runs of a cluster whose members change all the time: added, removed, promoted, demoted, bound
// and unbound, the leader replaced, leadership transferred; under loss, reordering, duplicates and crashes.
#include <doctest/doctest.h>

#include "lib/effort.hpp"
#include "unit/core/random_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr std::uint64_t founders = 3;
constexpr std::uint64_t everybody = 7;

class churning_world final : public random_cluster {
 public:
  explicit churning_world(std::uint64_t seed)
      : random_cluster(
            seed, {.loss_below = 20, .crashes_below = 4, .messages_per_node = 60, .unknown_peers = true}) {
    const bool by_majority = random_.below(3) == 0;
    for (std::uint64_t i = 1; i <= everybody; ++i) {
      const auto change = [&](raft_options& o) {
        o.seed = seed * 64 + i;
        o.election_ticks = 6;
        o.heartbeat_ticks = 2;
        o.max_append_entries = 1 + random_.below(4);
        o.promotion_lag = random_.below(5);
        o.priority_check_ticks = static_cast<std::uint32_t>(random_.below(3) * 20);
        o.first_election_by_majority = by_majority;
      };
      nodes_.push_back(
          std::make_unique<test_node>(i, i <= founders ? voters(founders) : configuration{}, change));
    }
  }

  [[nodiscard]] std::size_t changes() const { return changes_; }
  [[nodiscard]] std::size_t transfers() const { return transfers_; }
  // Distinct configurations that were committed.
  [[nodiscard]] std::size_t configurations() const { return configurations_; }

 private:
  void one_step(test_node& node) override {
    switch (random_.below(24)) {
      case 0:
        node.tick();
        break;
      case 1:
      case 2:
        node.persist_one();
        look_at(node);
        break;
      case 3:
        (void)node->propose(text(std::to_string(++proposals_)));
        break;
      case 4:
        if (random_.below(3) == 0) ask_for_change(node);
        break;
      case 5:
      case 6:
      case 7:
        pump(node, random_.below(3) != 0);
        break;
      case 8:
        if (random_.below(15) == 0) lead_otherwise(node);
        break;
      default:
        deliver_any();
        break;
    }
  }

  void lead_otherwise(test_node& node) {
    if (random_.below(8) == 0) return node->resign();
    if (!node->transfer_leadership(node_id(random_.below(everybody + 1)))) ++transfers_;
  }

  // One to three random changes; most of those that make no sense are refused, which is tested, too.
  void ask_for_change(test_node& node) {
    std::vector<member_change> asked;
    for (std::uint64_t n = 1 + random_.below(3); n > 0; --n) {
      const std::uint64_t id = 1 + random_.below(everybody);
      const auto priority = static_cast<std::uint8_t>(random_.below(4));
      const std::uint64_t kind = random_.below(5);
      if (kind == 0) asked.push_back(add_learner(id));
      if (kind == 1) asked.push_back(add_voter(id, priority));
      if (kind == 2) asked.push_back({member_change::action::add_learner, {node_id(id), {}}});
      if (kind == 3) asked.push_back(remove_member(id));
      if (kind == 4) asked.push_back({member_change::action::update, {node_id(id), {}, {}, priority}});
    }
    const bool leads = node->role() == role::leader, sure = node->committed_in_term();
    const bool busy = node->change_under_way();
    const log_index last = node->log().last_index();
    const raft_core::change_proposed begun = node->propose_change(asked, true);
    if (begun.error) {
      if (node->log().last_index() != last) fail("a refused change changes nothing");
      return;
    }
    ++changes_;
    if (!leads || !sure || busy) fail("one change in flight, none before a commit of the own term");
    if (node->members_at() != begun.at.index) fail("effective when appended");
  }

  void change_partition() override {
    if (random_.below(2000) == 0) apart_ = node_id(random_.below(2 * everybody));
  }

  void on_commit(const entry& e) override {
    if (e.type != entry_type::configuration) return;
    ++configurations_;
    const auto members = decode_configuration(e.payload.view());
    if (!members || check_configuration(*members)) fail("committed configurations keep their invariants");
  }

  [[nodiscard]] bool may_propose(const test_node& node) const override {
    return node->committed_in_term() && !node->change_under_way();
  }

  // All members of the last configuration must agree on it and on the fresh entry.
  [[nodiscard]] bool agreed(log_index last) override {
    const test_node* leader = nullptr;
    for (auto& node : nodes_)
      if ((*node)->committed_in_term() && (!leader || (*leader)->term() < (*node)->term()))
        leader = node.get();
    if (!leader || (*leader)->change_under_way() || (*leader)->commit() < last) return false;
    for (auto& node : nodes_) {
      if (!(*leader)->members().contains(node->id())) continue;
      if ((*node)->commit() != (*leader)->log().last_index()) return false;
      if ((*node)->members() != (*leader)->members()) return false;
      if ((*node)->log().last_hash() != (*leader)->log().last_hash()) return false;
      if ((*node)->leader() != leader->id()) return false;
    }
    return true;
  }

  std::size_t changes_ = 0, transfers_ = 0, configurations_ = 0;
};

}  // namespace

TEST_CASE(
    "random: members and leaders change all the time, safety holds, and all members agree once healed") {
  std::size_t leaders = 0, committed = 0, changes = 0, transfers = 0, configurations = 0;
  std::uint32_t slowest = 0;
  constexpr std::uint64_t seeds = confman_test::effort(200u);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    churning_world world(seed);
    for (int round = 0; round < 4 && world.broken().empty(); ++round) {
      world.trouble(25000);
      const std::uint32_t ticks = world.heal();
      CAPTURE(round);
      CHECK((ticks > 0 || !world.broken().empty()));
      slowest = std::max(slowest, ticks);
    }
    CHECK(world.broken() == "");
    leaders += world.leaders();
    committed += world.committed();
    changes += world.changes();
    transfers += world.transfers();
    configurations += world.configurations();
  }
  INFO(leaders << " leaders, " << committed << " entries, " << changes << " changes, " << transfers
               << " transfers, " << configurations << " configurations, " << slowest << " ticks");
  CHECK(leaders > 10 * seeds);
  CHECK(committed > 50 * seeds);
  CHECK(changes > 10 * seeds);
  CHECK(transfers > 3 * seeds);
  CHECK(configurations > 10 * seeds);
  CHECK(slowest <= 200);
}
