// An operator changes the settings of small and large fleets, while those have their faults.
#include <doctest/doctest.h>

#include "confman/detail/control/validation.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "lib/effort.hpp"
#include "scale/readers_rollout_hosts.hpp"
#include "scale/readers_seeds.hpp"

namespace readers_sim {
namespace {

// This class has what the small and the large worlds share.
class operated_world {
 public:
  [[nodiscard]] const rollout_world& seen() const { return w_; }

 protected:
  explicit operated_world(std::uint64_t seed) : w_(seed), dice_(w_.dice) {
    w_.tracing = from_environment("CONFMAN_READERS_TRACE", 0) != 0;
  }

  template <class Things>
  auto& any_of(Things& things) {
    return *things[dice_.below(things.size())];
  }

  intended_change& plan_change(effect does, const std::vector<std::string>& keys, std::string_view stages,
                               micros bake) {
    intended_change& one = w_.oracle.add_change();
    one.does = does;
    one.delay = dice_.coin() ? 0 : dice_.below(bake * 9 / 10);
    for (const std::string& key : keys) one.keys[key] = std::to_string(one.value());
    one.planned = {*rollout::parse_stages(stages), bake / ms};
    return one;
  }

  // Like the command line, it repeats a request whose outcome is unknown on another member.
  void ask(const control::request& what, int tries = 4) {
    hosting_member& m = any_of(w_.voters);
    const auto answered = std::make_shared<bool>(false);
    w_.input(m, ms, [&m, what, answered] {
      m.logic->handle(what, {}, [answered](const result<control::answer>& got) {
        *answered = got || (got.error().code != errc::busy && got.error().code != errc::timed_out);
      });
    });
    w_.after(1500 * ms, [this, what, tries, answered] {
      if (!*answered && tries > 1 && !w_.healing) ask(what, tries - 1);
    });
  }

  void start(const intended_change& one) {
    if (w_.tracing)
      fmt::print("{:>9} value {} for {} keys, stages {}, tolerance {}\n", w_.now(), one.value(),
                 one.keys.size(), rollout::stages_text(one.planned.stages), one.planned.tolerance);
    transaction t;
    t.note("operator", fmt::format("change {}", one.serial));
    for (const auto& [key, value] : one.keys) value ? t.put(key, *value) : t.erase(key);
    ask(control::start_rollout{t.encoded(), one.planned, static_cast<std::uint64_t>(one.serial)});
  }

  // The member validates the write, unless it is forced.
  void write(const std::string& key, const std::optional<std::string>& value, bool valid, bool forced) {
    hosting_member& m = any_of(w_.voters);
    w_.input(m, ms, [this, &m, key, value, valid, forced] {
      const map_snapshot view = m.snapshot();
      const auto skipped = forced ? control::skipped_checks::all : control::skipped_checks::none;
      const bool refused = static_cast<bool>(control::write_validator().check(view, key, value, skipped, {}));
      const auto is_declared = [&view](const std::string& one) {
        return find_system(view, system_key(key_tag::declared, one)) != nullptr;
      };
      const bool is_closed =
          w_.oracle.strict && key == "/a/y" && is_declared("/a/x") && value && !view.find(key);
      if (refused != (!forced && (is_declared(key) ? !valid : is_closed)))
        throw broken("validation",
                     fmt::format("{} is wrong about {}", m.address, value.value_or("an erase")));
      if (refused) return void(++w_.met["write refused"]);
      transaction t;
      t.note("writer", "");
      m.commit(value ? t.put(key, *value) : t.erase(key), [](const failure&, std::uint64_t) {});
    });
  }

  template <class Wrong>
  void await(const char* invariant, micros limit, Wrong what_is_wrong) {
    for (const micros end = w_.now() + limit; !what_is_wrong().empty(); w_.pass(500 * ms))
      if (w_.now() >= end) throw broken(invariant, "long after the healing " + what_is_wrong());
  }

  // It ignores rollouts that have held for `hold_limit`.
  [[nodiscard]] std::string what_runs(micros hold_limit = ~micros{0}) const {
    for (const intended_change& one : w_.oracle.changes)
      if (one.is_running() && w_.now() - one.holding_since.value_or(w_.now()) < hold_limit)
        return fmt::format("rollout {} runs", one.id);
    return "";
  }

  void abort_all() {
    await("ends", 5 * second, [this] {
      for (const intended_change& one : w_.oracle.changes)
        if (one.is_running()) ask(control::end_rollout{one.id}, 1);
      return what_runs();
    });
  }

  [[nodiscard]] std::string what_is_unsettled() const {
    for (const auto& [id, life] : w_.oracle.lives) {
      if (life.ended) continue;
      if (life.revision != w_.cluster.revision() || life.rows.empty() || !life.rows.back().candidates.empty())
        return life.of->address + " is behind";
      for (std::size_t slot = 0; slot < slots; ++slot)
        if (const auto past = w_.cluster.past_of(key_of(life.runs, slot), life.revision);
            !past.empty() && past.back().value && life.rows.back().handled < past.back().revision)
          return life.of->address + " does not report the last change";
    }
    for (const hosting_member* const m : w_.voters) {
      if (!m->up || m->map->revision() != w_.cluster.revision()) return m->address + " is behind";
      if (const std::string wrong = w_.oracle.difference_of(m->logic->rows()); !wrong.empty())
        return m->address + " " + wrong;
    }
    return "";
  }

  // The tables, and what an operator is told of them, must come to equal the truth.
  void settle() {
    await("table", 90 * second, [this] { return what_is_unsettled(); });
    w_.oracle.check_leases();
    const auto& lives = w_.oracle.lives;
    const auto living =
        std::count_if(lives.begin(), lives.end(), [](const auto& one) { return !one.second.ended; });
    for (hosting_member* const m : w_.voters) {
      w_.oracle.check_public_view(m->address, m->snapshot());
      m->logic->handle(control::summarize_fleet{}, {}, [&](const result<control::answer>& got) {
        if (!got || std::get<control::fleet_summary>(*got).live != living)
          throw broken("table", m->address + " miscounts the processes");
      });
    }
    for (const auto& r : w_.readers)
      if (r->up && r->prefix() == "/" && r->revision() == w_.cluster.revision())
        w_.oracle.check_public_view(r->address, r->core->map().snapshot());
  }

  rollout_world w_;
  sim::detail::dice& dice_;
};

class small_fleet : public operated_world {
 public:
  explicit small_fleet(std::uint64_t seed) : operated_world(seed) {
    const auto mood = dice_.below(5);
    w_.oracle.gentle = mood == 0;
    rough_ = mood > 1;
    w_.oracle.calm = !rough_;
    w_.oracle.strict = dice_.coin();
    w_.thorough = dice_.chance(100);
    if (!w_.oracle.gentle) {
      w_.departures_per_mille = dice_.pick(0, 0, 400);
      w_.interfere = [this](std::string_view items) { return overtake_promotion(items); };
    }
    w_.most_delay = dice_.pick(2 * ms, 10 * ms, 30 * ms);
    w_.stalls_per_mille = rough_ ? dice_.pick(0, 0, 5, 30) : 0;
    w_.gossip_options.period = std::chrono::seconds(2);
    options_.heartbeat = std::chrono::milliseconds(dice_.pick(200, 500, 500, 1000, 1000, 1000));
    options_.fan_out = dice_.pick(2, 4, 32);
    const std::uint64_t members_per_mille = dice_.pick(0, 700, 1000, 1000),
                        relays_per_mille = dice_.pick(0, 300);
    const std::uint64_t builds = dice_.pick(1, 2, 3, 3), ill_per_mille = dice_.pick(0, 0, 100, 700);
    for (int left = w_.oracle.gentle ? dice_.pick(3, 3, 5) : dice_.pick(1, 3, 3, 3, 5); left > 0; --left) {
      hosting_member& m = w_.add_hosting_member();
      m.options = options_;
      if (dice_.chance(members_per_mille)) m.runs = static_cast<build>(dice_.below(builds));
    }
    for (auto left = dice_.between(w_.oracle.gentle            ? 3
                                   : members_per_mille == 1000 ? 0
                                                               : 1,
                                   9);
         left > 0; --left)
      add_reader(dice_.chance(relays_per_mille), builds);
    for (host* const h : w_.hosts) {
      h->zone = dice_.pick("eu", "us");
      h->has_health = dice_.chance(850);
      h->ill = dice_.chance(ill_per_mille);
      h->overrides = !w_.oracle.gentle && dice_.chance(100);
      h->node.drift_ppm = dice_.pick(-7500, -100, 0, 7500);
      w_.after(dice_.skewed(0, second), [this, h] { w_.start(h->node); });
    }
    // Each key and label needs a reader, because a rollout must fail if its only possible canary becomes the
    // leader.
    for (std::size_t i = 0; w_.oracle.gentle && i < builds; ++i) {
      auto& r = static_cast<hosting_reader&>(*w_.readers[i]);
      r.runs = static_cast<build>(i);
      r.zone = "eu";
      r.options.prefix = "/";
    }
  }

  // Throws `broken`.
  void run() {
    w_.pass(4500 * ms);
    keep_operating();
    if (rough_) keep_failing(dice_.pick(second, 3 * second, 8 * second));
    if (w_.oracle.gentle || dice_.chance(400)) restart_in_turn(dice_.below(w_.hosts.size()), w_.hosts.size());
    w_.pass(dice_.pick(15, 25) * second);
    heal();
    // A hold lasts ten minutes, and a later stage may hold again.
    await("ends", (w_.oracle.gentle ? 200 : 1500) * second, [this] { return what_runs(); });
    settle();
  }

 private:
  void add_reader(bool relay, std::uint64_t builds) {
    const auto runs = static_cast<build>(dice_.below(builds));
    hosting_reader& r =
        w_.add_hosting_reader(relay, runs != build::search && dice_.chance(200) ? "/a/" : "/");
    if (dice_.chance(950)) r.runs = runs;
    r.options.heartbeat = options_.heartbeat;
    r.options.relay = options_;
    r.options.history.max_changes = dice_.pick(4, 8192);
    if (dice_.chance(300)) r.options.save_every = std::chrono::seconds(1);
  }

  // --- the operator

  void keep_operating() {
    if (w_.healing) return;
    const auto kind = dice_.below(w_.oracle.gentle ? 6 : 12);
    if (kind < 6) start_something(kind == 0);
    if (kind >= 6 && kind < 11) write_something();
    if (const auto& all = w_.oracle.changes; kind == 11 && !all.empty())
      if (const intended_change& one = all[all.size() - 1 - dice_.skewed(0, all.size() - 1)]; one.id != 0)
        ask(control::end_rollout{one.id, dice_.coin(), "operator"});
    w_.after(dice_.below(4 * second), [this] { keep_operating(); });
  }

  void start_something(bool trial) {
    using enum effect;
    const effect does = w_.oracle.gentle ? dice_.pick(none, none, none, none, refused, refused_by_billing_2)
                        : dice_.chance(350) ? none
                                            : dice_.pick(kills, kills, kills, sickens, sickens, hangs, throws,
                                                         cuts, crashes_check, refused, refused_by_billing_2,
                                                         raises, exits, exits, returns, returns);
    static const std::vector<std::string> key_sets[] = {
        {"/a/x"}, {"/a/x"}, {"/a/y"}, {"/a/y"}, {"/c/z"}, {"/a/x", "/a/y"}, {"/a/x", "/c/z", "/undeclared"}};
    const std::vector<std::string>& keys = key_sets[dice_.below(std::size(key_sets))];
    const char* const stages = dice_.pick("1", "1", "1", "2", "2", "3", "1,50%", "30%", "zone=eu",
                                          "1,zone=eu,60%", "1,3", "1,pause", "zone=eu,pause,50%,pause");
    intended_change& one = plan_change(does, keys, stages, dice_.pick(1, 2, 2, 4) * second);
    if (keys.size() == 2 && dice_.chance(300)) one.keys["/a/y"].reset();
    if (dice_.chance(200)) one.only = static_cast<build>(dice_.below(3));
    if (does >= raises && dice_.coin()) one.only_on = &any_of(w_.hosts).node;
    one.planned.trial_only = trial;
    if (trial) one.planned.stages.clear();
    if (!w_.oracle.gentle) one.planned.tolerance = dice_.pick(0, 100, 100, 3400, 5000);
    one.planned.forced = !w_.oracle.gentle && dice_.chance(100);
    start(one);
    if (one.pauses_at(2)) keep_continuing(one);
  }

  void keep_continuing(intended_change& one) {
    w_.after(dice_.between(second, 8 * second), [this, &one] {
      if (one.ended_revision != 0 || (one.id == 0 && w_.now() > 60 * second)) return;
      if (const std::uint32_t index = one.attempts.empty() ? 0 : one.attempts.back().index;
          one.pauses_at(index)) {
        one.continued.insert(index);
        ask(control::continue_rollout{one.id, index}, 1);
      }
      keep_continuing(one);
    });
  }

  void write_something() {
    const std::string key = dice_.pick("/a/x", "/a/y", "/a/y", "/c/z", "/undeclared");
    intended_change& one = w_.oracle.add_change();
    one.does = dice_.pick(effect::none, effect::none, effect::refused, effect::refused_by_billing_2);
    const auto form = dice_.below(8);
    if (form == 0) return write(key, std::nullopt, true, false);
    if (form > 3) return write(key, std::to_string(one.value()), true, false);
    write(key, fmt::format("{}{}", form == 1 ? -one.value() : one.value(), form == 1 ? "" : "oo"), false,
          dice_.chance(700));
  }

  // Sometimes a plain write commits between the decision to promote a key and the promotion.
  micros overtake_promotion(std::string_view items) {
    transaction_item item;
    for (transaction_reader in(items); in.next(item);) {
      if (item.kind == item_kind::note && item.key == "writer") break;
      if (item.kind != item_kind::put || is_system_key(item.key) || w_.healing || !dice_.chance(100))
        continue;
      write(std::string(item.key), std::to_string(w_.oracle.add_change().value()), true, false);
      ++w_.met["write overtakes a promotion"];
      return 50 * ms;
    }
    return 0;
  }

  // --- faults

  // A rolling restart waits until each process is ready again. It may bring a new version.
  void restart_in_turn(std::size_t index, std::size_t left) {
    if (left == 0 || w_.healing) return;
    host& previous = *w_.hosts[index % w_.hosts.size()];
    w_.after(dice_.between(200 * ms, 2 * second), [this, index, left, &previous] {
      if (w_.healing) return;
      if (!previous.node.up || !previous.is_ready()) return restart_in_turn(index, left);
      host& next = *w_.hosts[(index + 1) % w_.hosts.size()];
      if (next.runs == build::billing_1 && dice_.chance(200)) next.runs = build::billing_2;
      const micros downtime = dice_.between(1100 * ms, 2 * second);
      w_.restart(next.node, world::ending::orderly, downtime);
      w_.after(downtime, [this, index, left] { restart_in_turn(index + 1, left - 1); });
    });
  }

  void for_a_while(std::function<void()> undo) {
    w_.after(dice_.skewed(100 * ms, 40 * second), std::move(undo));
  }

  void take_down(process& p) {
    const auto how = dice_.pick(world::ending::orderly, world::ending::killed, world::ending::silent);
    w_.restart(p, how, dice_.skewed(50 * ms, 16 * second));
  }

  void partition() {
    const bool members_together = dice_.coin();
    for (host* const h : w_.hosts)
      h->node.side = members_together && h->member_id() != 0 ? 0 : dice_.chance(350);
    w_.deaf_side = dice_.chance(300) ? std::optional<int>(dice_.coin()) : std::nullopt;
    for_a_while([this] {
      for (host* const h : w_.hosts) h->node.side = 0;
    });
  }

  void keep_failing(micros gap) {
    if (w_.healing) return;
    w_.after(dice_.below(2 * gap), [this, gap] { keep_failing(gap); });
    hosting_member& m = dice_.coin() ? static_cast<hosting_member&>(*w_.leader) : any_of(w_.voters);
    const auto kind = dice_.below(13);
    if (w_.tracing) fmt::print("{:>9} fault {} ({})\n", w_.now(), kind, m.address);
    switch (kind) {
      case 0:
        return take_down(m);
      case 1:
        m.isolated = true;
        return for_a_while([&m] { m.isolated = false; });
      case 2:
      case 3:
      case 4:
        return w_.depose();
      case 5:
        m.lag = dice_.skewed(10 * ms, 5 * second);
        return for_a_while([&m] { m.lag = 0; });
      case 6:
        return partition();
      case 7: {
        process& p = any_of(w_.hosts).node;
        p.frozen_until = std::max(p.frozen_until, w_.now() + dice_.skewed(100 * ms, 12 * second));
        return;
      }
      case 8:
        for (const auto& r : w_.readers)
          if (r->is_relay() && dice_.coin()) take_down(*r);
        return;
      case 9: {
        host& h = any_of(w_.hosts);
        h.ill = !h.ill;
        return;
      }
      default:
        return take_down(any_of(w_.hosts).node);
    }
  }

  void heal() {
    if (w_.tracing) fmt::print("{:>9} heals\n", w_.now());
    w_.healing = true;
    w_.stalls_per_mille = 0;
    for (hosting_member* const m : w_.voters) {
      m->isolated = false;
      m->lag = 0;
    }
    for (host* const h : w_.hosts) h->node.side = 0;
    const auto is_back = [this](const host* h) { return h->node.up && h->node.frozen_until < w_.now(); };
    for (int waited = 0; waited < 17 && !std::all_of(w_.hosts.begin(), w_.hosts.end(), is_back); ++waited)
      w_.pass(second);
    if (rough_) w_.pass(5 * second);  // The last requests reach their deadlines.
  }

  readers::source_options options_;
  bool rough_ = false;
};

// The readers have the library's default options.
class large_fleet : public operated_world {
 public:
  large_fleet(std::uint64_t seed, std::size_t size) : operated_world(seed) {
    w_.thorough = false;
    for (int i = 0; i < 3; ++i) w_.add_hosting_member().runs = build::billing_1;
    for (std::size_t i = 0; i < size; ++i)
      w_.add_hosting_reader(i % 25 == 0, "/").runs = i % 7 == 0    ? build::search
                                                     : i % 11 == 0 ? build::billing_2
                                                                   : build::billing_1;
    for (host* const h : w_.hosts) {
      h->zone = dice_.pick("eu", "us", "us");
      h->node.drift_ppm = static_cast<std::int64_t>(dice_.below(200)) - 100;
      const auto* const r = dynamic_cast<const reader*>(&h->node);
      const micros waits = r == nullptr ? 0 : r->is_relay() ? 500 * ms : 2 * second;
      w_.after(waits + dice_.below(500 * ms), [this, h] { w_.start(h->node); });
    }
  }

  // A deadly and a good rollout run side by side, and lose their leader. Then relays die under a good one,
  // and a forced bad value meets restarts. Throws `broken`.
  void run() {
    w_.pass(6 * second);
    intended_change& deadly = plan_change(effect::kills, {"/c/z"}, "1,1%,10%", 2 * second);
    intended_change& sickening =
        plan_change(effect::sickens, {"/a/y"}, dice_.pick("1,10%", "1%"), 2 * second);
    start(deadly);
    start(sickening);
    w_.pass(second);
    w_.restart(*w_.leader, world::ending::killed, second);
    // The dead leader's readers may include a canary, of whom nobody then knows more than that it is gone.
    await("ends", 40 * second, [this] { return what_runs(5 * second); });
    abort_all();
    if (deadly.victims.size() != 1 || sickening.attempts.empty() || sickening.attempts.back().index != 1)
      throw broken("containment", "a harmful value has not stopped at its first cohort");
    roll_out_while_processes_fail();
    write("/a/x", "5oo", false, true);
    w_.pass(200 * ms);
    for (int i = 0; i < 20; ++i) w_.restart(any_of(w_.readers), world::ending::orderly, 1100 * ms);
    w_.pass(2 * second);
    settle();
  }

 private:
  // The failures in the last stage are within the tolerance, so the rollout must be promoted.
  void roll_out_while_processes_fail() {
    intended_change& good = plan_change(effect::none, {"/a/x", "/a/y"}, "1,10%", second);
    start(good);
    await("ends", 40 * second, [&] {
      return good.attempts.empty() || (good.is_running() && good.attempts.back().index < 3)
                 ? "the last stage is not reached"
                 : std::string();
    });
    for (std::size_t i = 0, failed = 0; failed < w_.readers.size() / 250; i += 25) {
      if (i % 7 == 0 || i % 11 == 0) continue;
      w_.restart(*w_.readers[i], failed++ % 2 == 0 ? world::ending::silent : world::ending::killed,
                 3 * second);
    }
    for (std::size_t i = 1; i < w_.readers.size(); i += 50)
      w_.restart(*w_.readers[i], world::ending::orderly, 1100 * ms);
    await("ends", 40 * second, [this] { return what_runs(); });
    if (good.outcome != rollout::phase::promoted)
      throw broken("gentle", "a good rollout has failed within its tolerance");
  }
};

// tests/mutants/driver.py reads these lines. The numbers are those of tests/scale/README.md.
void report_broken(std::uint64_t seed, const world& w, const broken& found) {
  static const std::map<std::string, int> numbers{
      {"public view", 1}, {"state", 1},    {"watch", 1},    {"validation", 2}, {"agreement", 3},
      {"system keys", 3}, {"atomic", 4},   {"fence", 4},    {"ends", 4},       {"gentle", 4},
      {"containment", 5}, {"majority", 5}, {"coverage", 5}, {"evidence", 6},   {"lease", 6},
      {"age", 6},         {"rows", 7},     {"table", 7}};
  const auto number = numbers.find(found.invariant);
  fmt::print("FAILED seed {0}\nseed {0}: invariant {1} ({2})\n", seed,
             number == numbers.end() ? 0 : number->second, found.invariant);
  FAIL_CHECK(fmt::format("seed {} at {} us: {}", seed, w.now(), found.what()));
}

TEST_CASE("rollouts: the invariants hold in small worlds with harmful values and faults of all kinds") {
  const std::uint64_t seeds = from_environment("CONFMAN_ROLLOUT_WORLDS", confman_test::effort(60U));
  std::uint64_t failures_left = from_environment("CONFMAN_FAILURES", 20);
  std::map<std::string, std::uint64_t> met;
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds && failures_left != 0; ++seed) {
    small_fleet one(seed);
    try {
      one.run();
    } catch (const broken& found) {
      report_broken(seed, one.seen(), found);
      --failures_left;
    }
    for (const auto& [what, times] : one.seen().met) met[what] += times;
  }
  if (seeds < 1000) return;
  for (const auto& [what, times] : met) fmt::print("{:>9} {}\n", times, what);
  for (const std::string what : {"promoted by the controller",
                                 "promoted by an operator",
                                 "aborted by the controller",
                                 "aborted by an operator",
                                 "accepted by the controller",
                                 "refused by the controller",
                                 "unanswered by the controller",
                                 "effect 1 rolled back",
                                 "effect 2 rolled back",
                                 "effect 3 rolled back",
                                 "effect 4 rolled back",
                                 "effect 5 rolled back",
                                 "effect 9 rolled back",
                                 "effect 10 rolled back",
                                 "effect 11 rolled back",
                                 "several keys promoted",
                                 "rollouts side by side",
                                 "rollout holds",
                                 "hold ends",
                                 "pause ends",
                                 "stage repeated",
                                 "new leader continues",
                                 "proposal fails",
                                 "failure tolerated",
                                 "member is a canary",
                                 "canary was unhealthy before",
                                 "value kills a member",
                                 "value kills a reader",
                                 "candidate dropped unaided",
                                 "last known good",
                                 "last known good after a start",
                                 "write refused",
                                 "write overtakes a promotion",
                                 "start from disk",
                                 "member installs a snapshot"}) {
    CAPTURE(what);
    CHECK(met[what] > 0);
  }
}

TEST_CASE("rollouts: a seed gives the same world each time") {
  small_fleet one(5), other(5);
  one.run();
  other.run();
  CHECK(one.seen().events() == other.seen().events());
  CHECK(one.seen().met == other.seen().met);
}

TEST_CASE("rollouts: a large fleet stops harmful values at the first cohort, and promotes a good one") {
  const std::uint64_t seeds = from_environment("CONFMAN_ROLLOUT_LARGE_WORLDS", 0);
  for (std::uint64_t seed = first_seed(); seed < first_seed() + std::max<std::uint64_t>(seeds, 1); ++seed) {
    large_fleet one(seed, seeds == 0 ? 250 : 10'000);
    try {
      one.run();
    } catch (const broken& found) {
      report_broken(seed, one.seen(), found);
    }
    CHECK(one.seen().met.contains("failure tolerated"));
    CHECK(one.seen().met.contains("last known good after a start"));
    if (seeds != 0)
      fmt::print("seed {}: {} readers, {} events in {} s\n", seed, one.seen().readers.size(),
                 one.seen().events(), one.seen().now() / second);
  }
}

}  // namespace
}  // namespace readers_sim
