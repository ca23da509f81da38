// Members with options.auto_join start in any order, crash, lose their disks and get longer lists, while the
// network loses, delays and reorders messages. No operator helps them.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <deque>
#include <string>

#include "lib/from_environment.hpp"
#include "unit/group/auto_join.hpp"

namespace confman::testing {
namespace {

class auto_join_run {
 public:
  explicit auto_join_run(std::uint64_t seed) : random_(seed) {
    c_.seed = seed;
    listed_ = chance(4) ? 1 : 3;
    final_size_ = listed_ + 2 * random_.below(3);
    grows_at_ = chance(2) ? random_.below(30) : random_.below(steps);
    unrest_ = 10 << random_.below(4);
    c_.change_all = [compacts = chance(2)](driven& d) {
      if (!compacts) return;
      d.options.snapshots.log_entries = 8;
      d.options.snapshots.tail_entries = 2;
      d.options.snapshots.transfer.retry = 10;
      d.options.snapshots.transfer.give_up = 100;
    };
  }

  void run() {
    for (now_ = 0; now_ < steps; ++now_) {
      if (now_ == grows_at_) listed_ = final_size_;
      disturb();
      step();
    }
    for (std::uint64_t id = 1; id <= listed_; ++id)
      if (!c_.running.contains(id)) start(id);
    for (int i = 0; i < 200; ++i) {
      c_.tick();
      check();
    }
    const bool heals = c_.tick_until(
        [this] {
          check();
          return c_.is_whole(listed_);
        },
        3000);
    REQUIRE_MESSAGE(heals, describe());
    for (std::size_t i = 0; i < writes_.size(); ++i)
      if (writes_[i].ended_with({})) {
        ++acknowledged;
        for (const std::uint64_t id : c_.running) REQUIRE(c_[id].value("/" + std::to_string(i)));
      }
  }

  std::uint64_t acknowledged = 0;
  std::uint64_t wiped_voters = 0;

 private:
  static constexpr std::uint64_t steps = 600;

  bool chance(std::uint64_t one_in) { return random_.below(one_in) == 0; }

  // A member may keep its old list. An empty directory after a wipe gets the current one.
  void start(std::uint64_t id) {
    const bool keeps = c_.disks.contains(id) && chance(2);
    c_.start(id, keeps ? c_[id].bootstrap.incoming.size() : listed_);
  }

  void disturb() {
    const std::uint64_t id = chance(4) && c_.leader() != 0 ? c_.leader() : 1 + random_.below(listed_);
    if (!c_.running.contains(id) && chance(3)) start(id);
    if (chance(unrest_)) c_.crash(id);
    if (chance(unrest_) && c_.disks.contains(id) && may_wipe(id)) {
      if (!possible_.empty() && possible_.begin()->second.is_voter(node_id(id))) ++wiped_voters;
      (void)c_.wipe(id);
    }
    if (chance(unrest_)) side_ = chance(2) ? 0 : random_.below(256);
    if (chance(8) && c_.running.contains(id)) {
      writes_.emplace_back("/" + std::to_string(writes_.size()));
      c_[id]->submit(writes_.back());
    }
  }

  // Each configuration that may come into force must keep a majority, even if it promotes a wiped learner.
  bool may_wipe(std::uint64_t victim) {
    const auto intact = [&](const member& m) {
      const std::uint64_t id = m.id.value();
      return id != victim && c_.disks.contains(id) && c_[id].options.raft.incarnation == m.incarnation;
    };
    return std::all_of(possible_.begin(), possible_.end(), [&](const auto& placed) {
      const configuration& c = placed.second;
      return 2 * std::count_if(c.incoming.begin(), c.incoming.end(), intact) >
             std::ssize(c.incoming) + std::ssize(c.learners) -
                 std::count_if(c.learners.begin(), c.learners.end(), intact);
    });
  }

  void step() {
    for (const std::uint64_t id : c_.running) {
      driven& d = c_[id];
      d.tick();
      if (!chance(4)) d.settle();  // Otherwise the disk is late, and a crash loses its writes.
      for (message& m : std::exchange(d.transport.sent, {}))
        if (!chance(20)) wire_.emplace(now_ + (chance(30) ? random_.below(60) : 0), std::move(m));
    }
    while (!wire_.empty() && wire_.begin()->first <= now_) {
      message m = std::move(wire_.extract(wire_.begin()).mapped());
      if ((side_ >> m.from.value() & 1) == (side_ >> m.to.value() & 1)) c_.deliver(std::move(m));
    }
    check();
  }

  // All members commit one history, and each term has one leader. A second cluster would break both rules.
  void check() {
    for (const std::uint64_t id : c_.running) {
      const raft_core& core = c_[id]->core();
      REQUIRE_MESSAGE(!c_[id]->failed(), c_[id]->failed().what);
      const incarnation_id self = core.options().incarnation;
      if (core.role() == role::leader) REQUIRE(leaders_.emplace(core.term(), self).first->second == self);
      for (log_index i = core.log().first_index(); i <= core.commit(); ++i)
        if (const chain_hash hash = core.log().at(i).hash; committed_.emplace(i, hash).first->second != hash)
          FAIL("member ", id, " has committed another entry at index ", i.value());
      if (!core.members_at() || core.members_at() < members_committed_) continue;
      const version place{core.log().term_at(core.members_at()).value_or(term_t{}), core.members_at()};
      possible_.emplace(place, core.members());
      if (core.change_under_way()) continue;
      members_committed_ = core.members_at();
      std::erase_if(possible_,
                    [this](const auto& placed) { return placed.first.index < members_committed_; });
    }
  }

  std::string describe() {
    std::string text;
    for (const std::uint64_t id : c_.running) {
      const raft_core& core = c_[id]->core();
      text += fmt::format(
          "\nnode {} lists {}: term {}, leader {}, log {}, commit {}; voters: {}; learners: {}; {}", id,
          c_[id].bootstrap.incoming.size(), core.term().value(), core.leader().value(),
          core.log().last_index().value(), core.commit().value(), names_of(core.members().incoming),
          names_of(core.members().learners), c_[id]->problem().what);
    }
    return text;
  }

  random_source random_;
  std::deque<test_write> writes_;  // They outlive the groups.
  auto_joining_cluster c_;
  std::uint64_t listed_ = 0, final_size_ = 0, grows_at_ = 0, unrest_ = 0, now_ = 0;
  std::uint64_t side_ = 0;  // A member's bit gives its side of the partition.
  std::multimap<std::uint64_t, message> wire_;
  std::map<term_t, incarnation_id> leaders_;
  std::map<log_index, chain_hash> committed_;
  std::map<version, configuration> possible_;
  log_index members_committed_;
};

}  // namespace

TEST_CASE("auto_join: random runs keep one cluster and every acknowledged write, and heal by themselves") {
  std::uint64_t acknowledged = 0, wiped_voters = 0;
  const std::uint64_t seeds = confman_test::from_environment("CONFMAN_AUTO_JOIN_SEEDS", 60);
  const std::uint64_t first = confman_test::from_environment("CONFMAN_AUTO_JOIN_FIRST_SEED", 1);
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    CAPTURE(seed);
    auto_join_run run(seed);
    run.run();
    acknowledged += run.acknowledged;
    wiped_voters += run.wiped_voters;
  }
  CHECK(acknowledged > 10 * seeds);
  CHECK(wiped_voters > seeds);
}

}  // namespace confman::testing
