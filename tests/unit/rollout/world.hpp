// A fleet without I/O for the tests of rollouts: a real map, controller, canaries and table.
//
// A value's text says what it does to a process that uses it: "abort" kills it, "late" kills it after a
// second, "hang" never returns from the callback, "harm" makes it unhealthy, "cure" makes it healthy, "throw"
// fails in the callback, and "cut" cuts its network. "bad" fails every check, and "fatal" kills the process
// that checks it. "return", "exit" and "raise" end the process as main(), exit() and an exception do.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/canary.hpp"
#include "confman/detail/rollout/controller.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/store.hpp"
#include "unit/map/entries.hpp"

namespace rollout_test {

using namespace confman;
using namespace confman::detail;
using namespace confman::detail::rollout;
using namespace std::chrono_literals;
using fleet::presence;

// The first catalog declares /a, /b, /c, the secret /s and the map /m. The second declares /a and /z.
inline constexpr fleet::catalog_hash billing = 1, search = 2;

inline catalog::entry catalog_of(fleet::catalog_hash hash, const std::vector<std::string>& keys,
                                 bool strict = false) {
  program_catalog content{.program = "program " + std::to_string(hash), .strict = strict};
  for (const std::string& key : keys) {
    setting_declaration& one = content.settings.emplace_back();
    one.key = key;
    one.secret = key == "/s";
    if (key == "/m") one.type.shape.kind = type_kind::opaque;
  }
  return {hash, std::make_shared<const program_catalog>(std::move(content)),
          std::make_shared<const std::string>()};
}

inline plan plan_of(std::string_view stages, std::chrono::milliseconds bake = 2s) {
  return {*parse_stages(stages), static_cast<std::uint64_t>(bake.count())};
}
inline plan trial_plan() {
  plan trial;
  trial.trial_only = true;
  return trial;
}
inline bool mentions(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

struct process {
  fleet::process_row row{};
  fleet::known_process known{};  // The leader's table has this.
  canary bird{};
  std::optional<map_snapshot> view{};
  fleet::instant heard{};
  bool running = true;
  bool cut = false;
  bool orphan = false;     // Its source is gone too, so it becomes unknown instead of lost.
  bool quiet_end = false;  // Its row looks live, and not even silent, until it is lost.
  bool forgotten = false;
  bool immune = false;  // No value affects it.
  std::string illness{};
  std::set<std::string, std::less<>> shadowed{};
  std::map<std::uint64_t, fleet::instant> uses{};  // It has used these rollouts' values since these times.
  std::set<std::uint64_t> checked{}, used{};
  std::uint64_t killed_by = 0;
  std::optional<fleet::ending> ending{};
};

class world {
 public:
  // Member 1 leads.
  world(std::uint64_t members, std::size_t readers) {
    REQUIRE_FALSE(map.apply(map_test::make_entry(1, map_test::raising_command(system_keys_format))).code);
    map.publish();
    for (std::uint64_t id = 1; id <= members; ++id) {
      cluster.voters.push_back(id);
      add(id);
    }
    for (std::size_t i = 0; i < readers; ++i) add(0);
    refresh();
  }

  process& add(std::uint64_t member, fleet::catalog_hash hash = billing,
               std::vector<fleet::label> labels = {}) {
    process& p = all.emplace_back();
    p.row.id = ids_.next();
    p.row.name = "host-" + std::to_string(all.size());
    p.row.labels = std::move(labels);
    p.row.member = member;
    p.row.catalog = hash;
    p.row.first_revision = map.snapshot().revision();
    p.view = map.snapshot();
    publish(p);
    return p;
  }
  process& restart(const process& old) { return add(old.row.member, old.row.catalog, old.row.labels); }
  void leave(process& p) {
    p.row.left = true;
    publish(p);
    p.known.state = presence::left;
    p.known.absent_since = now;
    crash(p);
  }
  // Unlike leave(), this sends the last row of the present release.
  void end(process& p, fleet::departure how = {}) {
    p.row = fleet::last_row(p.row, how);
    leave(p);
  }
  static void crash(process& p) {
    p.running = false;
    p.uses.clear();
  }
  void elect(std::uint64_t member) {
    cluster.leader = member;
    ++cluster.term;
  }
  process& member(std::uint64_t id) {
    return *std::find_if(all.rbegin(), all.rend(), [id](const process& p) { return p.row.member == id; });
  }

  std::error_code commit(const transaction& t) {
    REQUIRE_MESSAGE(!t.problem(), t.problem().what);
    const std::error_code code = map_test::apply(map, command_kind::transaction, "", t.encoded()).code;
    map.publish();
    return code;
  }
  void put(std::string_view key, std::string_view value) {
    map_test::put(map, key, value);
    map.publish();
  }
  [[nodiscard]] std::string value(std::string_view key) const { return map_test::value_of(map, key); }
  [[nodiscard]] std::size_t system_keys(std::string_view prefix) const {
    std::size_t count = 0;
    scan_system(map.snapshot(), prefix, [&count](const record&) { return ++count != 0; });
    return count;
  }

  // The result is valid until the next call.
  surroundings at() {
    view_ = map.snapshot();
    return {view_, *rows_, catalogs, cluster, now, now.count()};
  }
  result<rollout::start> try_start(const transaction& t, const plan& planned, std::uint64_t token = 0) {
    refresh();
    return start_rollout(at(), t.encoded(), planned, token);
  }
  // An empty `write` fails the test.
  std::error_code commit_some(const std::optional<transaction>& write) {
    return commit(write.value_or(transaction()));
  }
  std::uint64_t begin(const transaction& t, const plan& planned) {
    const result<rollout::start> started = try_start(t, planned);
    REQUIRE_MESSAGE(static_cast<bool>(started), started.error().what);
    REQUIRE_FALSE(commit_some(started->write));
    return started->id;
  }
  std::uint64_t begin(std::string_view key, std::string_view text, const plan& planned) {
    transaction t;
    return begin(t.put(key, text), planned);
  }
  status of(std::uint64_t id) {
    const status found = read_status(at(), id).value_or(status{});
    REQUIRE(found.id == id);
    return found;
  }

  void step_processes() {
    now += tick;
    for (process& p : all) {
      if (p.running) step(p);
      if (p.running && !p.cut) publish(p);
      if (p.heard == now || p.known.state == presence::left) continue;
      p.known.silent = !p.quiet_end;
      p.known.absent_since = p.heard;
      if (now - p.heard >= fleet::lost_after) p.known.state = p.orphan ? presence::unknown : presence::lost;
      if (now - p.heard >= fleet::absent_rows_stay && !p.running) p.forgotten = true;
    }
    refresh();
  }
  std::vector<rollout::proposal> decide() { return controllers[cluster.leader].step(at()); }
  void step() {
    step_processes();
    for (const rollout::proposal& next : decide()) {
      ++writes;
      if (commit(next.write)) controllers[cluster.leader].failed(next.rollout);
    }
  }
  void run(fleet::duration time) {
    for (const fleet::instant until = now + time; now < until;) step();
  }
  // Runs until the stage has begun, and the processes have taken its candidate.
  void reach(std::uint64_t id, std::uint32_t stage_index) {
    for (int i = 0; i < 200 && of(id).stage_index < stage_index; ++i) step();
    REQUIRE(of(id).stage_index == stage_index);
    step();
  }
  // Begins a rollout, and runs it until its first cohort has taken the candidate.
  std::uint64_t begin_first_cohort(std::string_view key, std::string_view text, const plan& planned) {
    const std::uint64_t id = begin(key, text, planned);
    reach(id, 1);
    return id;
  }
  status finish(std::uint64_t id, fleet::duration limit = 60s) {
    const fleet::instant until = now + limit;
    while (now < until && find_system(map.snapshot(), record_key(running_prefix, id))) step();
    return of(id);
  }

  std::vector<process*> users(std::uint64_t id) {
    std::vector<process*> found;
    for (process& p : all)
      if (p.uses.contains(id)) found.push_back(&p);
    return found;
  }
  process& only_user(std::uint64_t id) {
    REQUIRE(users(id).size() == 1);
    return *users(id).front();
  }
  // Returns how many processes have ever used the rollout's values.
  [[nodiscard]] std::ptrdiff_t reached(std::uint64_t id) const {
    return std::count_if(all.begin(), all.end(), [id](const process& p) { return p.used.contains(id); });
  }
  [[nodiscard]] std::ptrdiff_t checkers(std::uint64_t id) const {
    return std::count_if(all.begin(), all.end(), [id](const process& p) { return p.checked.contains(id); });
  }

  // The next step replaces this table.
  fleet::table& rows() { return *rows_; }
  void refresh() {
    rows_ = std::make_unique<fleet::table>(1);
    const fleet::origin_id origin = rows_->open(true, now);
    for (const process& p : all)
      if (!p.forgotten) rows_->take(origin, p.known, false);
  }

  map_state map;
  catalog::catalog_set catalogs{
      {catalog_of(billing, {"/a", "/b", "/c", "/m", "/s"}), catalog_of(search, {"/a", "/z"})}};
  cluster_facts cluster{7, 8, 1, 1};
  std::map<std::uint64_t, controller> controllers;
  std::deque<process> all;
  fleet::instant now = 100s;
  fleet::duration tick = 250ms;
  std::size_t writes = 0;  // The controllers have proposed this many transactions.

 private:
  void publish(process& p) const {
    if (!p.known.row || *p.known.row != p.row)
      p.known.row = std::make_shared<const fleet::process_row>(p.row);
    p.known.state = presence::live;
    p.known.silent = false;
    p.heard = now;
  }

  void step(process& p) {
    if (!p.cut) p.view = map.snapshot();
    if (!p.view) return;
    process_facts facts{p.row.id, p.row.labels, p.row.member != 0, p.row.member == cluster.leader && !p.cut};
    facts.first_revision = p.row.first_revision;
    facts.age = p.cut ? now - p.heard : 0s;
    facts.unhealthy = p.row.unhealthy;
    facts.health_at = now;
    facts.use_of = [&](std::string_view key) {
      if (!catalogs.declares(p.row.catalog, key)) return key_use::undeclared;
      return p.shadowed.contains(key) ? key_use::shadowed : key_use::followed;
    };
    const std::vector<candidate> wanted = p.bird.update(*p.view, facts, now);
    std::erase_if(p.uses, [&wanted](const auto& use) {
      return std::none_of(wanted.begin(), wanted.end(),
                          [&](const candidate& c) { return c.rollout == use.first; });
    });
    p.row.unhealthy = p.illness;
    for (const candidate& next : wanted)
      if (p.running) take(p, next);
    p.row.candidates = p.bird.reports();
    if (p.ending) end(p, {*p.ending});
  }

  void take(process& p, const candidate& next) {
    const std::string text = p.immune ? "" : next.changes.front().value.value_or("");
    p.checked.insert(next.rollout);
    if (text == "bad") return p.bird.refuse(next.rollout, "it is bad");
    bool dies = text == "fatal";
    if (!next.trial) {
      p.used.insert(next.rollout);
      const fleet::instant since = p.uses.try_emplace(next.rollout, now).first->second;
      dies = dies || text == "abort" || (text == "late" && now - since >= 1s);
      if (text == "harm") p.row.unhealthy = "over 5% errors";
      if (text == "cure") p.row.unhealthy.clear();
      if (text == "cut") p.cut = true;
      if (text == "throw") return p.bird.refuse(next.rollout, "a callback threw");
      if (text == "hang") return;
      if (text == "return") p.ending = fleet::ending::stop;
      if (text == "exit") p.ending = fleet::ending::exit;
      if (text == "raise") p.ending = fleet::ending::exception;
      if (p.ending) p.killed_by = next.rollout;
    }
    if (!dies) return p.bird.confirm(next.rollout, next.stage_revision, now);
    p.killed_by = next.rollout;
    crash(p);
  }

  random_source ids_{42};
  map_snapshot view_ = map.snapshot();
  std::unique_ptr<fleet::table> rows_;
};

}  // namespace rollout_test
