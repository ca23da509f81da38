// Small worlds of readers in which everything goes wrong, and then heals.
#include <doctest/doctest.h>

#include "lib/effort.hpp"
#include "scale/readers_seeds.hpp"
#include "scale/readers_world.hpp"

namespace readers_sim {
namespace {

class troubled_world {
 public:
  troubled_world(std::uint64_t seed, sabotage cheat) : w_(seed), dice_(w_.dice) {
    w_.cheat = cheat;
    w_.tracing = from_environment("CONFMAN_READERS_TRACE", 0) != 0;
    w_.most_delay = dice_.pick(2 * ms, 10 * ms, 30 * ms);
    w_.stalls_per_mille = dice_.pick(0, 0, 5, 30);
    w_.gossip_options.period = std::chrono::milliseconds(500);
    write_gap_ = dice_.pick(20 * ms, 200 * ms, 200 * ms, 3 * second);
    for (int left = dice_.pick(1, 3, 3, 3, 5); left > 0; --left) {
      member& m = w_.add_member();
      m.options = any_source_options();
      m.history = any_history();
      m.opts_in = dice_.chance(800);
      everyone_.push_back(&m);
    }
    const std::uint64_t relays_per_mille = dice_.pick(0, 300, 300, 600, 1000);
    old_per_mille_ = dice_.pick(0, 0, 0, 300);
    w_.write({{"Da/b/0", "p"}, {"Da/0", "p"}, {"Dc/1", "p"}, {"D2", "p"}});
    for (auto left = dice_.between(3, 16); left > 0; --left) add_reader(dice_.chance(relays_per_mille));
    for (process* p : everyone_) {
      p->drift_ppm = dice_.pick(-7500, -100, 0, 7500);  // rates may differ by 1 in 64
      w_.after(dice_.skewed(0, 2 * second), [this, p] { w_.start(*p); });
    }
  }

  // Throws `broken`.
  void run() {
    keep_writing();
    const micros fault_gap = dice_.pick(300 * ms, second, 3 * second);
    for (micros next_fault = 0; w_.now() < 20 * second; pass(50 * ms)) {
      if (w_.now() < next_fault) continue;
      fault();
      next_fault = w_.now() + dice_.below(2 * fault_gap);
    }
    heal();
    pass(3 * second);
    writing_ = false;
    await("current", 35 * second, [&] { return w_.who_is_not_current(); });
    await("gossip", 60 * second, [&] { return w_.what_gossip_has_wrong(); });

    // All are fed, not only up to date by chance.
    w_.write({{"/a/b/0", "last"}, {"/c/0", "last"}});
    await("current", 2 * second, [&] { return w_.who_is_not_current(); });
    await("system keys", 5 * second, [&] { return w_.who_lacks_system_keys(); });
    await("table", 60 * second, [&] { return w_.what_tables_have_wrong(); });
    if (old_per_mille_ == 0 && dice_.coin()) end_one_reader();
  }

  [[nodiscard]] const world& seen() const { return w_; }

 private:
  template <class Things>
  auto& any_of(Things& things) {
    return *things[dice_.below(things.size())];
  }

  readers::source_options any_source_options() {
    readers::source_options options;
    options.fan_out = dice_.pick(1, 2, 2, 4, 32);
    options.page_bytes = dice_.pick(readers::max_page_bytes, 2048);
    options.max_kept_revisions = dice_.pick(1, 8);
    return options;
  }

  history_limits any_history() {
    history_limits limits;
    limits.max_changes = dice_.pick(4, 30, 8192);
    limits.replaced_bytes = dice_.pick(0, 1 << 20);
    return limits;
  }

  void add_reader(bool relay) {
    reader& r = w_.add_reader(relay, dice_.pick("/", "/", "/", "/a/", "/a/", "/a/b/", "/c/"));
    r.options.relay = any_source_options();
    r.options.history = any_history();
    r.old_release = dice_.chance(old_per_mille_);
    r.opts_in = !r.old_release && dice_.chance(800);
    r.declares = relay || dice_.chance(900);
    if (dice_.coin()) r.options.save_every = std::chrono::seconds(1);
    if (dice_.chance(300)) r.options.sources = {any_of(w_.members).address};
    if (const reader& other = any_of(w_.readers); other.is_relay() && dice_.chance(300))
      r.options.sources.push_back(other.address);  // perhaps its own, as where all have one list
    everyone_.push_back(&r);
  }

  void keep_writing() {
    if (!writing_) return;
    std::map<std::string, std::optional<std::string>> changes;
    for (int left = dice_.pick(1, 1, 1, 4); left > 0; --left) {
      const std::string key = fmt::format("{}{}", dice_.pick("/", "/a/", "/a/b/", "/c/"), dice_.below(3));
      auto& value = changes[dice_.chance(200) ? system_key(key_tag::candidate, key) : key];
      if (dice_.chance(750))
        value = fmt::format("{:.<{}}", dice_.below(3), dice_.chance(100) ? dice_.between(1, 3000) : 1);
    }
    w_.write(changes);
    w_.after(dice_.below(2 * write_gap_), [this] { keep_writing(); });
  }

  // A fault ends after some time, or with the healing.
  void for_a_while(std::function<void()> undo) {
    w_.after(dice_.skewed(50 * ms, 16 * second), [this, undo = std::move(undo)] {
      if (!w_.healing) undo();
    });
  }

  void take_down(process& p) {
    w_.stop(p, dice_.pick(world::ending::orderly, world::ending::killed, world::ending::silent));
    for_a_while([this, &p] { w_.start(p); });
  }

  void cut_off(member& m) {
    m.cut_off = true;
    for_a_while([this, &m] { catch_up(m); });
  }

  void catch_up(member& m) {
    m.cut_off = false;
    if (dice_.coin()) w_.input(m, 0, [&m] { m.install_snapshot(); });
    w_.replicate(m);
  }

  void partition() {
    const bool members_together = dice_.coin();
    for (process* p : everyone_) p->side = dice_.coin();
    if (members_together)
      for (const auto& m : w_.members) m->side = 0;
    w_.deaf_side = dice_.chance(300) ? std::optional<int>(dice_.coin()) : std::nullopt;
    for_a_while([this] {
      for (process* p : everyone_) p->side = 0;
    });
  }

  void fault() {
    member& m = any_of(w_.members);
    const auto kind = dice_.below(13);
    if (w_.tracing) fmt::print("{:>9} fault {} ({})\n", w_.now(), kind, m.address);
    switch (kind) {
      case 0:
        return take_down(m);
      case 1:
        return cut_off(m);
      case 2:
        return w_.elect(m);
      case 3:
        m.lag = dice_.skewed(10 * ms, 5 * second);
        return for_a_while([&m] { m.lag = 0; });
      case 4:
        for (const auto& each : w_.members) dice_.coin() ? take_down(*each) : cut_off(*each);
        return;
      case 5:
      case 6:
        return partition();
      case 7:
        any_of(everyone_).frozen_until = w_.now() + dice_.skewed(100 * ms, 12 * second);
        return;
      case 8:
        if (process& p = any_of(everyone_);
            !p.fed.empty()) {  // a connection breaks, and only its reader notices
          const std::shared_ptr<connection> c = p.fed.begin()->second;
          w_.close_at_source(c);
        }
        return;
      case 9:
        for (const auto& r : w_.readers)
          if (r->is_relay() && dice_.chance(300)) take_down(*r);
        return;
      default:
        return take_down(any_of(w_.readers));
    }
  }

  // Some readers stay dead.
  void heal() {
    if (w_.tracing) fmt::print("{:>9} heals\n", w_.now());
    w_.healing = true;
    w_.stalls_per_mille = 0;
    for (process* p : everyone_) p->side = 0;
    for (const auto& m : w_.members) {
      m->lag = 0;
      w_.start(*m);
      catch_up(*m);
    }
    for (const auto& r : w_.readers)
      if (dice_.coin()) w_.start(*r);
    if (w_.cheat == sabotage::partition_never_heals) w_.readers[0]->side = 1;
    micros thawed = w_.now();
    for (const process* p : everyone_) thawed = std::max(thawed, p->frozen_until);
    pass(thawed - w_.now());
  }

  // A reader that stops is told apart from one that dies, and the readers below it return elsewhere.
  void end_one_reader() {
    reader& r = any_of(w_.readers);
    if (!r.up || !r.opts_in) return;
    const auto how = dice_.pick(world::ending::orderly, world::ending::killed, world::ending::silent);
    const bool orderly = how == world::ending::orderly;
    w_.stop(r, how);
    await("table", (orderly ? 3 : 13) * second, [&] {
      return w_.who_does_not_see(r.row.id, orderly ? fleet::presence::left : fleet::presence::lost);
    });
    await("table", 60 * second, [&] { return w_.what_tables_have_wrong(); });
    ++w_.met[orderly ? "reader has left" : "reader is lost"];
  }

  void pass(micros time) {
    for (const micros end = w_.now() + time; w_.now() < end;) {
      w_.run(std::min(100 * ms, end - w_.now()));
      w_.check_cycles();
      w_.check_rows();
    }
  }

  template <class Wrong>
  void await(const char* invariant, micros limit, Wrong what_is_wrong) {
    for (const micros end = w_.now() + limit; !what_is_wrong().empty(); pass(250 * ms))
      if (w_.now() >= end) throw broken(invariant, "long after the healing " + what_is_wrong());
  }

  world w_;
  sim::detail::dice& dice_;
  std::vector<process*> everyone_;
  micros write_gap_ = 0;
  std::uint64_t old_per_mille_ = 0;  // This many readers run release 0.2.0.
  bool writing_ = true;
};

TEST_CASE("readers: the invariants hold in small worlds with faults of all kinds") {
  const std::uint64_t seeds = from_environment("CONFMAN_READERS_SEEDS", confman_test::effort(100U));
  std::map<std::string, std::uint64_t> met;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds; ++seed) {
    troubled_world one(seed, sabotage::none);
    try {
      one.run();
    } catch (const broken& found) {
      FAIL_CHECK(fmt::format("seed {} at {} us: {}", seed, one.seen().now(), found.what()));
    }
    // These lines are the same on every platform.
    if (from_environment("CONFMAN_READERS_DIGEST", 0) != 0)
      fmt::print("seed {}: {} events until {} us\n", seed, one.seen().events(), one.seen().now());
    for (const auto& [what, times] : one.seen().met) met[what] += times;
  }
  if (seeds < 100) return;
  for (const std::string what :
       {"changes", "changes in pages", "difference", "everything", "everything in pages", "source behind",
        "descendant", "source lost", "no source", "stale", "start from disk", "member installs a snapshot",
        "watch tells a difference", "reader has system keys", "reader has left", "reader is lost"}) {
    CAPTURE(what);
    CHECK(met[what] > 0);
  }
}

TEST_CASE("readers: a seed gives the same world each time") {
  troubled_world one(5, sabotage::none), other(5, sabotage::none);
  one.run();
  other.run();
  CHECK(one.seen().events() == other.seen().events());
  CHECK(one.seen().met == other.seen().met);
}

TEST_CASE("readers: each invariant fails in a world that cheats") {
  const std::pair<sabotage, std::string> cheats[] = {
      {sabotage::members_skip_an_entry, "state"}, {sabotage::restart_goes_unnoticed, "never back"},
      {sabotage::watch_loses_a_change, "watch"},  {sabotage::watch_repeats_a_change, "watch"},
      {sabotage::proof_without_majority, "age"},  {sabotage::time_in_transit_counts_as_held, "age"},
      {sabotage::paths_are_hidden, "no cycle"},   {sabotage::partition_never_heals, "current"},
      {sabotage::gossip_ends, "gossip"},          {sabotage::members_skip_candidates, "system keys"},
      {sabotage::rows_run_ahead, "rows"},         {sabotage::members_keep_their_rows, "table"},
  };
  for (const auto& cheat : cheats) {
    bool noticed = false;
    for (std::uint64_t seed = 1; seed <= 100 && !noticed; ++seed) {
      try {
        troubled_world(seed, cheat.first).run();
      } catch (const broken& found) {
        noticed = found.invariant == cheat.second;
      }
    }
    CHECK_MESSAGE(noticed, "cheat ", static_cast<int>(cheat.first), " didn't break ", cheat.second);
  }
}

}  // namespace
}  // namespace readers_sim
