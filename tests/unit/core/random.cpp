// Seeded random runs of a small cluster: messages are lost, doubled and reordered, nodes crash between and
// within writes. What must hold always is checked at every step; what must hold after healing, at the end.
#include <doctest/doctest.h>

#include <map>

#include "lib/effort.hpp"
#include "unit/core/random_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

class random_world final : public random_cluster {
 public:
  random_world(std::uint64_t seed, std::uint64_t nodes)
      : random_cluster(seed, {.loss_below = 30, .crashes_below = 5}), laziness_(1 + random_.below(5)) {
    for (std::uint64_t i = 1; i <= nodes; ++i) {
      nodes_.push_back(std::make_unique<test_node>(i, voters(nodes), [&](raft_options& o) {
        o.seed = seed * 16 + i;
        o.election_ticks = 6;
        o.heartbeat_ticks = 2;
        o.max_append_entries = 1 + random_.below(4);
        o.max_window_appends = 1 + random_.below(4);
        o.max_apply_entries = 1 + random_.below(8);
      }));
    }
  }

  [[nodiscard]] std::size_t reads_answered() const { return reads_answered_; }

 private:
  void one_step(test_node& node) override {
    switch (random_.below(24)) {
      case 0:
        node.tick();
        break;
      case 1:
      case 2:
        if (random_.below(laziness_) == 0) node.persist_one();
        look_at(node);
        break;
      case 3:
        (void)node->propose(text(std::to_string(++proposals_)));
        break;
      case 4:
        begin_read(node);
        break;
      case 5:
      case 6:
        pump(node, random_.below(3) != 0);
        break;
      case 7:
        if (random_.below(10) == 0) node->unreachable(any_id());
        break;
      default:
        deliver_any();
        break;
    }
  }

  void change_partition() override {
    if (random_.below(500 * nodes_.size()) != 0) return;
    apart_ = node_id(random_.below(2 * nodes_.size()));
    // These draws have no effect, but removing them would change the run of every seed.
    if (random_.below(2) != 0) (void)random_.below(2 * nodes_.size());
  }

  void begin_read(test_node& node) {
    if (random_.below(4) != 0) return;
    const read_id id(++reads_begun_);
    if (!node->read(id)) reads_[id] = {node.id(), highest_commit_};
  }

  void crash(test_node& node) override {
    for (auto it = reads_.begin(); it != reads_.end();)
      it = it->second.at == node.id() ? reads_.erase(it) : std::next(it);
    random_cluster::crash(node);
  }

  void after_pump(test_node& node) override {
    for (const read_answer& answer : node.answers) check_read(answer);
    node.answers.clear();
  }

  void check_read(const read_answer& answer) {
    const auto it = reads_.find(answer.id);
    if (it == reads_.end()) return fail("a read is answered once");
    if (answer.index < it->second.at_least) fail("a read sees all that was committed before it began");
    reads_.erase(it);
    ++reads_answered_;
  }

  void look_at(test_node& node) override {
    highest_commit_ = std::max(highest_commit_, node->commit());
    random_cluster::look_at(node);
  }

  [[nodiscard]] bool agreed(log_index fresh) override {
    return random_cluster::agreed(fresh) && reads_.empty();
  }

  struct pending_read {
    node_id at;
    log_index at_least;
  };

  std::uint64_t laziness_;  // of the disks
  std::uint64_t reads_begun_ = 0;
  std::size_t reads_answered_ = 0;
  std::map<read_id, pending_read> reads_;
  log_index highest_commit_;
};

void run_seeds(std::uint64_t nodes, std::uint64_t first, std::uint64_t last) {
  std::size_t leaders = 0, committed = 0, reads = 0;
  std::uint32_t slowest = 0;
  last = first + confman_test::effort(last - first);
  for (std::uint64_t seed = first; seed < last; ++seed) {
    CAPTURE(seed);
    CAPTURE(nodes);
    random_world world(seed, nodes);
    for (int round = 0; round < 5 && world.broken().empty(); ++round) {
      world.trouble(static_cast<int>(6000 * nodes));
      const std::uint32_t ticks = world.heal();
      CHECK(ticks >
            0);  // a leader, an agreed log, all reads answered: within 10 election timeouts of 6..11 ticks
      CHECK(ticks <= 110);
      slowest = std::max(slowest, ticks);
    }
    CHECK(world.broken() == "");
    leaders += world.leaders();
    committed += world.committed();
    reads += world.reads_answered();
  }
  INFO(nodes << " nodes: " << leaders << " leaders, " << committed << " entries, " << reads << " reads, "
             << slowest << " ticks");
  CHECK(leaders > 10 * (last - first));
  CHECK(committed > 10 * (last - first));
  CHECK(reads > 10 * (last - first));
}

}  // namespace

TEST_CASE(
    "random: three nodes keep every safety rule under loss, reordering and crashes, and agree once healed") {
  run_seeds(3, 0, 150);
}

TEST_CASE(
    "random: five nodes keep every safety rule under loss, reordering and crashes, and agree once healed") {
  run_seeds(5, 1000, 1100);
}
