// Rollouts keep their promises under random crashes, restarts, cuts, elections and plain writes.
#include <cstdlib>

#include "lib/from_environment.hpp"
#include "unit/rollout/world.hpp"

namespace rollout_test {

class rollout_model {
 public:
  explicit rollout_model(std::uint64_t seed) : random_(seed), w_(3 + 2 * random_.below(2), random_.below(8)) {
    for (std::uint64_t i = random_.below(4); i > 0; --i) w_.add(0, search);
    w_.tick = 500ms;
  }

  // Returns the outcomes.
  std::vector<phase> run() {
    for (int i = 0; i < 80; ++i) {
      if (random_.below(6) == 0) start_one();
      if (random_.below(5) == 0) disturb();
      step();
    }
    for (process& p : w_.all) p.cut = false;
    for (int i = 0; i < 1000 && any_running(w_.at().view); ++i) {
      if (i == 60) w_.tick = 5s;
      step();
    }
    REQUIRE_MESSAGE(!any_running(w_.at().view), "a rollout ends if a leader lasts");
    CHECK(w_.system_keys("S") == 0);
    std::vector<phase> outcomes;
    outcomes.reserve(started_.size());
    for (const auto& one : started_) outcomes.push_back(w_.of(one.first).state);
    return outcomes;
  }

 private:
  static constexpr std::chrono::seconds bake{2};
  struct started {
    std::vector<std::string> keys{};
    std::string value{};
    bool overwritten = false;
    std::optional<fleet::instant> ended{};
    std::uint32_t stage_index = 0;
    fleet::instant stage_began{};
    bool witnessed = false;  // A process has really used the values for a bake within this stage.

    [[nodiscard]] bool deadly() const { return value == "abort" || value == "late"; }
  };

  void start_one() {
    const std::vector<std::string> keys[] = {{"/a"}, {"/b"}, {"/c"}, {"/a", "/b"}, {"/c", "/z"}};
    const std::string values[] = {"abort", "late", "good " + std::to_string(w_.now.count())};
    const started next{keys[random_.below(5)], values[std::min<std::uint64_t>(random_.below(6), 2)]};
    transaction t;
    for (const std::string& key : next.keys) t.put(key, next.value);
    const result<rollout::start> made = w_.try_start(t, plan_of("1,50%", bake));
    if (!made) return;
    REQUIRE_FALSE(w_.commit_some(made->write));
    started_[made->id] = next;
  }

  void disturb() {
    process& p = w_.all[random_.below(w_.all.size())];
    const std::uint64_t kind = random_.below(8);
    if (kind == 0) return w_.elect(1 + random_.below(w_.cluster.voters.size()));
    if (kind == 1) {
      const std::string key = random_.below(2) == 0 ? "/a" : "/c";
      w_.put(key, "plain");
      for (auto& one : started_)
        if (std::count(one.second.keys.begin(), one.second.keys.end(), key) != 0)
          one.second.overwritten = true;
    }
    if (kind == 2 && !started_.empty())
      if (auto abort = abort_rollout(w_.at(), started_.rbegin()->first, ""))
        delayed_.push_back(std::move(*abort));
    if (kind == 3) p.forgotten = !p.running;
    if (!p.running) return;
    p.orphan = random_.below(4) == 0;
    if (kind == 4) world::crash(p);
    if (kind == 5 && !p.cut) w_.leave(p);
    if (kind >= 6 && p.row.member != w_.cluster.leader) p.cut = !p.cut;
  }

  void step() {
    for (std::size_t i = 0; i < w_.all.size(); ++i) {
      w_.all[i].quiet_end = i % 2 == 0;
      if (!w_.all[i].running && random_.below(3) == 0 && replaced_.insert(i).second) w_.restart(w_.all[i]);
    }
    w_.step_processes();
    check_processes();
    // A transaction may be delayed beyond an election, or lost.
    if (!w_.member(w_.cluster.leader).running) w_.elect(1 + random_.below(w_.cluster.voters.size()));
    if (w_.member(w_.cluster.leader).running)
      for (rollout::proposal& next : w_.decide())
        if (random_.below(20) != 0) delayed_.push_back(std::move(next.write));
    for (; !delayed_.empty() && random_.below(4) != 0; delayed_.pop_front())
      if (!w_.commit(delayed_.front())) check_rollouts();
  }

  void check_processes() {
    std::set<std::uint64_t> exposed;
    std::map<std::uint64_t, std::size_t> victims;
    for (const process& p : w_.all) {
      // The first cohort has one process of each of the two catalogs.
      if (p.killed_by != 0) REQUIRE(++victims[p.killed_by] <= 2);
      for (const auto& use : p.uses) {
        started& one = started_[use.first];
        REQUIRE(w_.now - one.ended.value_or(w_.now) < 30s);
        if (w_.now - std::max(use.second, one.stage_began) >= bake) one.witnessed = true;
        if (p.row.member != 0 && !p.cut && !one.ended && one.stage_index < 3) exposed.insert(p.row.member);
      }
    }
    REQUIRE(!exposed.contains(w_.cluster.leader));
    REQUIRE(2 * exposed.size() < w_.cluster.voters.size());
  }

  void check_rollouts() {
    for (auto& entry : started_) {
      started& one = entry.second;
      if (one.ended) continue;
      const status shown = w_.of(entry.first);
      const bool promoted = shown.state == phase::promoted;
      if (promoted || shown.stage_index != one.stage_index) {
        REQUIRE_MESSAGE((one.witnessed || (one.stage_index == 0 && !promoted)), "no stage passes on silence");
        one.stage_index = shown.stage_index;
        one.stage_began = w_.now;
        one.witnessed = false;
      }
      if (one.deadly()) REQUIRE((shown.stage_index <= 1 && !promoted));
      if (promoted) REQUIRE_FALSE(one.overwritten);
      for (const std::string& key : one.keys) {
        const map_entry found = w_.map.get(key).value_or(map_entry());
        REQUIRE(promoted == (found && found.value() == one.value));
        if (promoted) REQUIRE(found.modify_revision() == shown.revision);
      }
      if (has_ended(shown.state)) one.ended = w_.now;
    }
  }

  random_source random_;
  world w_;
  std::map<std::uint64_t, started> started_;
  std::set<std::size_t> replaced_;
  std::deque<transaction> delayed_;
};

TEST_CASE("rollout model: promotions are atomic, harm is contained, and no stage passes on silence") {
  const std::uint64_t seeds = confman_test::from_environment("CONFMAN_ROLLOUT_SEEDS", 25);
  std::map<phase, int> outcomes;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    for (const phase outcome : rollout_model(seed).run()) ++outcomes[outcome];
  }
  for (const phase outcome : {phase::promoted, phase::rolled_back, phase::aborted})
    CHECK(outcomes[outcome] > 10);
}

}  // namespace rollout_test
