// Seeded random runs with snapshots: state machines are compacted at any moment, snapshots and disk reads
// come late, twice or not at all, nodes crash between a snapshot's arrival and the log's reset. Equal applied
// indices must mean equal states, and what is committed must stay.
#include <doctest/doctest.h>

#include "lib/effort.hpp"
#include "unit/core/random_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

class snapshot_world final : public random_cluster {
 public:
  snapshot_world(std::uint64_t seed, std::uint64_t nodes, bool with_learner)
      : random_cluster(seed, {.loss_below = 30, .crashes_below = 6, .unknown_peers = true}),
        eagerness_(1 + random_.below(8)) {
    configuration members = voters(nodes);
    size_ = nodes + (with_learner ? 1 : 0);
    if (with_learner) members.learners.push_back({node_id(size_), incarnation_id{}});
    for (std::uint64_t i = 1; i <= size_; ++i) {
      // The learner joins: it knows of nobody before its leader tells it.
      const bool joins = with_learner && i == size_;
      nodes_.push_back(
          std::make_unique<test_node>(i, joins ? configuration{} : members, [&](raft_options& o) {
            o.seed = seed * 16 + i;
            o.election_ticks = 6;
            o.heartbeat_ticks = 2;
            o.max_append_entries = 1 + random_.below(4);
            o.max_append_bytes = 1 + random_.below(1000);
            o.max_window_appends = 1 + random_.below(4);
            o.max_apply_entries = 1 + random_.below(8);
            o.max_cached_bytes = random_.below(2000);
          }));
    }
    states_.push_back(0);
  }

  struct counts {
    std::size_t compactions = 0, installs = 0, fetched = 0, half_installs = 0;
  };
  [[nodiscard]] const counts& counted() const { return counts_; }

 private:
  struct transfer {
    node_id from, to;
    snapshot_meta meta;
    std::uint64_t state;
  };

  void one_step(test_node& node) override {
    switch (random_.below(26)) {
      case 0:
        node.tick();
        break;
      case 1:
      case 2:
        node.persist_one();
        look_at(node);
        break;
      case 3:
        (void)node->propose(text(std::to_string(++proposals_) + std::string(random_.below(300), 'p')));
        break;
      case 4:
      case 5:
        pump(node, random_.below(3) != 0);
        break;
      case 6:
        if (random_.below(eagerness_) == 0) compact(node);
        break;
      case 7:
        answer_one_fetch(node);
        break;
      case 8:
        if (!transfers_.empty()) move_snapshot();
        break;
      case 9:
        if (random_.below(10) == 0) node->unreachable(any_id());
        break;
      default:
        deliver_any();
        break;
    }
  }

  void compact(test_node& node) {
    if (!node->applied() || (node.disk.snapshot && node.disk.snapshot->at.index >= node->applied())) return;
    node.compact(random_.below(8));
    ++counts_.compactions;
  }

  void answer_one_fetch(test_node& node) {
    if (node.fetches.empty()) return;
    const std::size_t at = static_cast<std::size_t>(random_.below(node.fetches.size()));
    const entry_fetch fetch = node.fetches[at];
    if (random_.below(5) != 0)  // else it is answered twice
      node.fetches.erase(node.fetches.begin() + static_cast<std::ptrdiff_t>(at));
    const std::vector<entry> entries = random_.below(10) == 0 ? std::vector<entry>{} : node.read(fetch);
    counts_.fetched += entries.size();
    node->entries_fetched(fetch.peer, fetch.from, entries);
  }

  void move_snapshot() {
    const std::size_t at = static_cast<std::size_t>(random_.below(transfers_.size()));
    const transfer t = transfers_[at];
    if (random_.below(10) != 0) transfers_.erase(transfers_.begin() + static_cast<std::ptrdiff_t>(at));
    test_node &from = node_of(t.from), &to = node_of(t.to);
    if (random_.below(4) == 0) {
      if (from.running()) from->snapshot_failed(t.to);
    } else if (to.running() && random_.below(3) != 0 && t.from != apart_ && t.to != apart_) {
      install(to, t);
    }
  }

  void install(test_node& node, const transfer& t) {
    if (random_.below(10) == 0) {
      node.store(t.meta, t.state);
      ++counts_.half_installs;
      return crash(node);
    }
    counts_.installs += node.install(t.meta, t.state) ? 1 : 0;
    check_state(node);
    look_at(node);
  }

  void restart(test_node& node) override {
    if (const failure f = check_recovered(node.disk)) return fail(f.what);
    node.restart();
    check_state(node);
  }

  void deliver_snapshots() override {
    for (const transfer& t : std::exchange(transfers_, {})) {
      test_node& to = node_of(t.to);
      counts_.installs += to.install(t.meta, t.state) ? 1 : 0;
      check_state(to);
    }
  }

  void on_commit(const entry& e) override {
    states_.push_back(e.type == entry_type::command
                          ? extend_chain(chain_hash(states_.back()), term_t{}, 1, e.payload.view()).value()
                          : states_.back());
  }

  void after_pump(test_node& node) override {
    check_state(node);
    for (const node_id peer : std::exchange(node.snapshots_wanted, {}))
      transfers_.push_back({node.id(), peer, *node.disk.snapshot, node.stored_machine});
    while (transfers_.size() > 10 * size_) transfers_.erase(transfers_.begin());
  }

  void check_state(const test_node& node) {
    const std::size_t applied = static_cast<std::size_t>(node->applied().value());
    if (applied >= states_.size()) return fail("a state contains what nobody has committed");
    if (node.machine != states_[applied]) return fail("equal applied indices mean equal states");
    if (node->snapshot() && node->snapshot()->at.index > node->commit()) fail("snapshot <= commit");
    const log_view& log = node->log();
    if (applied > 0 && log.base().index.value() <= committed_.size() && log.base().index &&
        log.hash_at(log.base().index) != committed_[log.base().index.value() - 1].hash)
      fail("the log's base is not what was committed there");
  }

  std::uint64_t size_ = 0;
  std::uint64_t eagerness_;  // the higher, the fewer compactions
  std::vector<transfer> transfers_;
  counts counts_;
  std::vector<std::uint64_t> states_;  // the state at each applied index
};

void run_seeds(std::uint64_t nodes, bool with_learner, std::uint64_t first, std::uint64_t last) {
  std::size_t committed = 0;
  snapshot_world::counts total;
  last = first + confman_test::effort(last - first);
  for (std::uint64_t seed = first; seed < last; ++seed) {
    CAPTURE(seed);
    CAPTURE(nodes);
    snapshot_world world(seed, nodes, with_learner);
    for (int round = 0; round < 4 && world.broken().empty(); ++round) {
      world.trouble(static_cast<int>(5000 * nodes));
      const std::uint32_t ticks = world.heal();
      CHECK(ticks > 0);
      CHECK(ticks <= 110);
    }
    CHECK(world.broken() == "");
    committed += world.committed();
    total.compactions += world.counted().compactions;
    total.installs += world.counted().installs;
    total.fetched += world.counted().fetched;
    total.half_installs += world.counted().half_installs;
  }
  INFO(nodes << " nodes: " << committed << " entries, " << total.compactions << " compactions, "
             << total.installs << " installs, " << total.fetched << " fetched, " << total.half_installs
             << " half");
  const std::size_t seeds = static_cast<std::size_t>(last - first);
  CHECK(committed > 10 * seeds);
  CHECK(total.compactions > 10 * seeds);
  CHECK(total.installs > 3 * seeds);
  CHECK(total.fetched > 3 * seeds);
  CHECK(total.half_installs >= seeds / 20);
}

}  // namespace

TEST_CASE("random: three nodes with snapshots at any moment keep every safety rule, and agree once healed") {
  run_seeds(3, false, 0, 100);
}

TEST_CASE("random: three voters and a learner that joins knowing nobody keep every safety rule, and agree") {
  run_seeds(3, true, 1000, 1080);
}

TEST_CASE("random: five nodes with snapshots at any moment keep every safety rule, and agree once healed") {
  run_seeds(5, false, 2000, 2060);
}
