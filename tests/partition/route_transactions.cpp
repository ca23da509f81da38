// Transactions across partitions.
#include "partition/route_world.hpp"

namespace route_test {
namespace {

// Puts this value into partitions 0 to 2.
transaction three_puts(const std::string& value) {
  transaction t;
  for (partition_id p = 0; p < 3; ++p) t.put(world::key(p), value);
  return t;
}
std::string three_values(const world& w) {
  return w.value(w.key(0)) + w.value(w.key(1)) + w.value(w.key(2));
}
std::string values_of(const asked& read) {
  std::string all;
  for (const map_entry& e : read.answer.value().entries) all += e ? e.value() : "-";
  return all;
}
// The host begins three_puts("b"), and the call returns as soon as that is decided.
asked& run_until_decided(world& w, std::size_t host) {
  asked& commit = w.begin(host, w.commit(three_puts("b")));
  w.until([&] { return w.value(w.key(0)) == "b"; });
  return commit;
}
// Host 5 begins three_puts("b") and dies: with all locks and no decision, or right after the decision.
void abandon_one(world& w, bool decided) {
  w.begin(5, w.commit(three_puts("b")));
  w.until([&] { return decided ? w.value(w.key(0)) == "b" : w.reserved_keys() == 7; });
  w.kill(5);
}

}  // namespace

TEST_CASE("transactions: one partition takes one entry, several take two phases and leave nothing") {
  world w;
  w.run(5, w.put("/{t}/a", "opens the session"));
  transaction one;
  one.put("/{t}/b", "1").erase_below("/{t}/c/").erase("/x{t}");
  CHECK(w.run(5, w.commit(one)).succeeded());
  CHECK(w.entries() == 3);

  transaction many = three_puts("a");
  many.note("alice", "why");
  const route_answer& done = *w.run(2, w.commit(many)).answer;
  REQUIRE(!done.error);
  for (partition_id p = 0; p < 3; ++p) {
    const map_entry e = w.entry_of(w.key(p)).value();
    CHECK(done.versions.changes_of(p) == e.modify_revision());
    CHECK(done.time.micros() >= e.timestamp());
    CHECK(e.actor() == "alice");
  }
  CHECK(w.at(2).state(group_of(0u))->get(w.key(0)));
  w.pass(1);
  CHECK(w.reserved_keys() == 0);
}

TEST_CASE("transactions: expectations and otherwise() work across partitions") {
  world w;
  w.run(1, w.commit(three_puts("a")));
  transaction first, second, third;
  first.note("first", "").expect_present(w.key(0)).expect(w.key(2), 0).expect_value(w.key(1), "x");
  first.put(w.key(0), "1");
  second.expect_value(w.key(0), "a").expect_present(w.key(3)).put(w.key(1), "2");
  first.otherwise(second);

  const route_answer& refused = *w.run(5, w.commit(first)).answer;
  CHECK(refused.error.code == errc::compare_failed);
  CHECK(refused.committed.failed == std::optional<std::size_t>(1));
  CHECK(refused.committed.failed_key == w.key(2));
  CHECK(three_values(w) == "aaa");

  third.expect_value(w.key(1), "a").put(w.key(2), "3").erase(w.key(0));
  const route_answer& done = *w.run(5, w.commit(first.otherwise(third))).answer;
  CHECK(!done.error);
  CHECK(done.committed.branch == 2);
  CHECK(done.committed.failed_key == w.key(2));
  CHECK(three_values(w) == "-a3");
  CHECK(w.entry_of(w.key(2))->actor() == "first");

  transaction nothing;
  CHECK(w.run(5, w.commit(nothing.expect(w.key(1), 0).put(w.key(2), "4").otherwise({}))).succeeded());
  CHECK(three_values(w) == "-a3");
  w.pass(1);
  CHECK(w.reserved_keys() == 0);
}

TEST_CASE("transactions: erase_below() takes all partitions, and keeps new keys out meanwhile") {
  world w;
  for (partition_id p = 0; p < 4; ++p) w.run(1, w.put(key_in(p, 4, 0, "/d/"), "old"));
  w.run(1, w.put("/dd", "stays"));
  transaction t;
  asked& commit = w.begin(5, w.commit(t.erase_below("/d/").put("/d/new", "v")));
  w.until([&] { return w.reserved_keys() == 10; });
  const std::string late = key_in(1, 4, 1, "/d/");
  asked& write = w.begin(1, w.put(late, "late"));
  CHECK(w.wait(commit).succeeded());
  CHECK(w.wait(write).succeeded());
  CHECK(w.sum(&router_counters::blocked) == 1);
  CHECK(values_of(w.run(5, w.read(route_kind::list, "/"))) == "latevstays");
}

TEST_CASE("transactions: what can't be done is refused, and nothing changes") {
  world w;
  const auto refusal = [&](const transaction& t, const char* says) {
    const asked& commit = w.run(5, w.commit(t));
    CHECK_MESSAGE(commit.answer->error.what.find(says) != std::string::npos, commit.answer->error.what);
    return commit.code();
  };
  transaction root, owned, reserved, wide, deep;
  CHECK(refusal(root.erase_below("/"), "one by one") == errc::bad_option);
  CHECK(refusal(owned.owned_by(3).put("/a", ""), "live sessions") == errc::bad_option);
  CHECK(refusal(reserved.expect("/\xffi", 0).put("/a", ""), "reserves for internal records") ==
        errc::key_not_a_path);
  for (int i = 0; i < 2100; ++i) wide.put("/w/{t}/a" + std::to_string(i), "");
  for (int i = 0; i < 2100; ++i) deep.put("/w/{t}/b" + std::to_string(i), "");
  CHECK(w.run(5, w.commit(wide)).succeeded());
  CHECK(w.run(5, w.commit(deep)).succeeded());
  CHECK(refusal(wide.erase_below("/e/"), "each key needs one lock") == errc::bad_option);
  transaction too_many = three_puts("a");
  CHECK(refusal(too_many.erase_below("/w/"), "more than 4096 keys") == errc::bad_option);
  w.settle();
  CHECK(three_values(w) == "---");
  CHECK(w.entry_of("/w/{t}/a7"));
}

TEST_CASE("transactions: the longest keys and large values") {
  world w;
  transaction t;
  for (const char last : std::string("abcdefgh"))
    t.put("/" + std::string(max_key_bytes - 2, 'k') + last, "v");
  t.put(w.key(0), std::string(max_piece_bytes + 1, 'x'));
  CHECK(w.run(5, w.commit(t)).succeeded());
  CHECK(w.run(5, w.read(route_kind::list, "/")).answer->entries.size() == 9);
  w.settle();
}

TEST_CASE("transactions: a full map refuses puts, but none that is committed, and no erasure") {
  world w;
  transaction t = three_puts("b");
  asked& commit = w.begin(5, w.commit(t.put(w.key(2, 1), std::string(max_piece_bytes + 1, 'x'))));
  w.until([&] { return w.reserved_keys() == 8; });
  w.full = true;
  CHECK(w.wait(commit).succeeded());
  CHECK(three_values(w) == "bbb");
  CHECK(w.run(5, w.put(w.key(0), "c")).code() == errc::state_full);
  transaction grows, shrinks;
  CHECK(w.run(5, w.commit(grows.erase(w.key(0)).put(w.key(1), "c"))).code() == errc::state_full);
  CHECK(three_values(w) == "bbb");
  CHECK(w.run(5, w.commit(shrinks.erase_below("/k/"))).succeeded());
  CHECK(three_values(w) == "---");
  w.settle();
}

TEST_CASE("transactions: a coordinator that has answered still frees its keys") {
  world w;
  w.timeout = 30;
  asked& commit = run_until_decided(w, 5);
  w.leaderless = {2};
  CHECK(w.wait(commit).succeeded());
  w.leaderless = {};
  w.pass(3);
  CHECK(three_values(w) == "bbb");
  CHECK(w.reserved_keys() == 0);
}

TEST_CASE("transactions: the coordinator dies after each step") {
  for (const std::size_t host : {5u, 1u}) {
    std::set<std::string> outcomes;
    for (int steps = 0;; ++steps) {
      CAPTURE(steps);
      world w;
      w.run(host, w.commit(three_puts("a")));
      w.settle();
      transaction t = three_puts("b");
      const asked& commit = w.begin(host, w.commit(t.expect_value(w.key(2), "a")));
      for (int i = 0; i < steps; ++i) w.step();
      const bool over = commit.answer && w.reserved_keys() == 0;
      w.kill(host);
      asked& read = w.begin(4, w.get_many({w.key(2), w.key(1), w.key(0)}));
      w.settle();
      const std::string values = three_values(w);
      CHECK((values == "bbb" || (values == "aaa" && !commit.answer)));
      CHECK((values_of(read) == "aaa" || values_of(read) == values));
      CHECK(w.entry_of(w.key(2))->key_version() == (values == "aaa" ? 1 : 2));
      outcomes.insert(values);
      if (over) break;
    }
    CHECK(outcomes.size() == 2);
  }
}

TEST_CASE("transactions: a move or a leader's death after each step fails none") {
  for (int steps = 0; steps < 60; ++steps) {
    CAPTURE(steps);
    world w;
    transaction t = three_puts("b");
    asked& commit = w.begin(5, w.commit(t.expect(w.key(1), 0)));
    for (int i = 0; i < steps; ++i) w.step();
    w.move(0, 1, 4);
    w.kill(2);
    CHECK(w.wait(commit).succeeded());
    w.settle();
    CHECK(three_values(w) == "bbb");
    for (partition_id p = 0; p < 3; ++p) CHECK(w.entry_of(w.key(p))->key_version() == 1);
  }
}

TEST_CASE("transactions: writes and fresh reads wait for a lock, others don't") {
  world w;
  w.run(4, w.commit(three_puts("a")));
  abandon_one(w, true);
  asked& get = w.begin(4, w.read(route_kind::get, w.key(1)));
  asked& list = w.begin(4, w.read(route_kind::list, "/k/"));
  asked& barrier = w.begin(4, w.read(route_kind::barrier, {}));
  transaction single;
  asked& commit = w.begin(4, w.commit(single.expect_value(w.key(1), "b")));
  CHECK(w.run(4, w.put(w.key(1, 1), "")).succeeded());
  CHECK(values_of(w.run(4, w.read(route_kind::get, w.key(1), route_freshness::stale))) == "a");
  CHECK(values_of(w.run(4, w.read(route_kind::list, "", route_freshness::stale))).size() == 3);
  w.timeout = 40;
  CHECK(w.run(4, w.put(w.key(2), "never")).code() == errc::lock_taken);
  CHECK(w.run(4, w.read(route_kind::get, w.key(2))).code() == errc::timed_out);
  CHECK((!get.answer && !list.answer && !barrier.answer && !commit.answer));

  CHECK(values_of(w.wait(get)) == "b");
  CHECK(values_of(w.wait(list)) == "bbb");
  CHECK(w.wait(barrier).succeeded());
  CHECK(w.wait(commit).succeeded());
  w.settle();
  CHECK(three_values(w) == "bbb");
}

TEST_CASE("transactions: finders race, and a later write isn't overwritten") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    CAPTURE(seed);
    const bool decided = seed % 2 == 0;
    world w(seed);
    abandon_one(w, decided);
    w.shuffled = true;
    asked& later = w.begin(4, w.put(w.key(2), "c"));
    w.settle();
    CHECK(later.succeeded());
    CHECK(three_values(w) == (decided ? "bbc" : "--c"));
    CHECK(w.sum(&router_counters::aborted) == (decided ? 0 : 1));
    if (decided) CHECK(w.sum(&router_counters::completed) > 1);
  }
}

TEST_CASE("transactions: a finder trusts no replica that lags") {
  // Host 2 leads the one partition and follows in the home; with host 1 it is the other way round.
  for (const partition_id other : {1u, 3u}) {
    world w;
    world::node& finder = w.at(other == 1 ? 2 : 1);
    const partition_id lags = other == 1 ? 0 : other;
    finder.lagging = {lags};
    transaction t;
    w.begin(5, w.commit(t.put(w.key(0), "b").put(w.key(other), "b")));
    w.until([&] { return w.value(w.key(0)) == "b"; });
    w.kill(5);
    w.copies = [](node_id, node_id) { return 0; };
    w.pass(200);
    CHECK(w.reserved_keys() == 3);
    w.copies = [](node_id, node_id) { return 1; };
    finder.lagging = {};
    w.catch_up(finder, lags, w.logs[lags].size());
    w.settle();
    CHECK(w.value(w.key(other)) == "b");
  }
}

TEST_CASE("transactions: expectations aren't judged by a replica that lacks the intent") {
  world w;
  w.at(4).lagging = {2};
  transaction t;
  asked& commit = w.begin(5, w.commit(t.put(w.key(0), "b").expect(w.key(2), 0)));
  w.until([&] { return w.reserved_keys() == 5; });
  w.hold_messages(3);
  w.pass(2);
  w.kill(3);
  w.pass(20);
  w.at(4).lagging = {};
  w.catch_up(w.at(4), 2, w.logs[2].size());
  CHECK(w.wait(commit).succeeded());
}

TEST_CASE("transactions: a commit holds although a partition is away, and its version waits for it") {
  world w;
  w.timeout = 100;
  asked& commit = run_until_decided(w, 5);
  w.leaderless = {2};
  CHECK(w.wait(commit).succeeded());
  w.timeout = 5000;
  asked& get = w.read(route_kind::get, w.key(2), route_freshness::at_least);
  get.request.versions = commit.answer->versions;
  w.begin(3, get);
  w.pass(1500);
  CHECK(three_values(w) == "bb-");
  CHECK(w.reserved_keys() == 3);  // intent and lock there, and the decision
  w.leaderless = {};
  CHECK(values_of(w.wait(get)) == "b");
  w.settle();
}

TEST_CASE("transactions: a partition that is away before the decision fails it for certain") {
  world w;
  w.timeout = 100;
  w.leaderless = {2};
  const asked& commit = w.run(5, w.commit(three_puts("b")));
  CHECK(commit.code() == errc::no_leader);
  CHECK(commit.answer->partition == 2);
  w.pass(1);
  CHECK(w.reserved_keys() == 0);
  CHECK(three_values(w) == "---");
}

TEST_CASE("transactions: a decision without an answer is unknown, and its locks stay") {
  world w;
  w.timeout = 100;
  asked& commit = run_until_decided(w, 5);
  w.copies = [](node_id from, node_id to) { return to == node_id(5) && from <= node_id(2) ? 0 : 1; };
  CHECK(w.wait(commit).code() == errc::outcome_unknown);
  w.settle();
  CHECK(three_values(w) == "bbb");
}

TEST_CASE("transactions: a slow one that was aborted begins anew, and judges anew") {
  for (const bool refused_at_first : {false, true}) {
    world w;
    w.run(4, w.put(w.key(0), refused_at_first ? "x" : "a"));
    transaction t = three_puts("b");
    w.leaderless = {2};
    asked& commit = w.begin(5, w.commit(t.expect_value(w.key(0), "a")));
    CHECK(w.run(4, w.put(w.key(3), "")).succeeded());
    w.until([&] { return w.sum(&router_counters::aborted) == 1; });
    w.run(4, w.put(w.key(0), refused_at_first ? "a" : "x"));
    w.leaderless = {};
    CHECK(w.wait(commit).code() == (refused_at_first ? std::error_code() : errc::compare_failed));
    CHECK(w.sum(&router_counters::restarted) == 1);
    w.settle();
    CHECK(three_values(w) == (refused_at_first ? "bbb" : "x--"));
  }
}

TEST_CASE("transactions: those that want the same keys neither deadlock nor wait for a finder") {
  std::uint64_t restarted = 0;
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    world w(seed);
    w.shuffled = true;
    std::vector<asked*> all;
    for (std::size_t i = 0; i < 8; ++i) {
      transaction t;  // each has a home of its own
      t.put(w.key(0, static_cast<int>(i)), "");
      for (partition_id p = 3; p > 0; --p) t.put(w.key(p), std::to_string(i));
      all.push_back(&w.begin(i % world::hosts + 1, w.commit(t)));
    }
    for (asked* const a : all) CHECK(w.wait(*a).succeeded());
    CHECK(w.sum(&router_counters::aborted) == 0);
    CHECK((w.value(w.key(1)) == w.value(w.key(2)) && w.value(w.key(2)) == w.value(w.key(3))));
    restarted += w.sum(&router_counters::restarted);
  }
  CHECK(restarted != 0);
}

TEST_CASE("transactions: a consistent read writes nothing, unless its keys change meanwhile") {
  std::set<std::string> seen;
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    world w(seed);
    w.run(1, w.commit(three_puts("a")));
    w.settle();
    const std::size_t entries = w.entries();
    CHECK(values_of(w.run(5, w.get_many({w.key(2), "/none", w.key(0), w.key(2)}))) == "a-aa");
    CHECK(w.entries() == entries);
    // The second key is there only after the first has changed.
    asked& read = w.begin(5, w.get_many({w.key(0), w.key(1, 1)}));
    w.shuffled = true;
    w.run(1, w.put(w.key(0), "b"));
    w.run(1, w.put(w.key(1, 1), "b"));
    seen.insert(values_of(w.wait(read)));
    w.settle();
  }
  CHECK(!seen.contains("ab"));
  CHECK(seen.size() > 1);
}

TEST_CASE("transactions: a consistent read isn't fooled by keys that come and go") {
  world w;
  const std::string x = w.key(0), y = w.key(1);
  // One of the two is always there, but never the one that is asked for.
  w.run(2, w.put(y, "y"));
  w.hold_messages(2);
  asked& read = w.begin(5, w.get_many({x, y}));
  w.pass(2);
  w.run(1, w.put(x, "x"));
  w.run(2, w.make(route_kind::erase, y));
  w.hold_messages(1);
  w.pass(2);
  w.run(2, w.put(y, "y"));
  w.run(1, w.make(route_kind::erase, x));
  w.hold_messages(0);
  CHECK(values_of(w.wait(read)) == "-y");
}

TEST_CASE("transactions: a consistent read sees a commit if it sees a later write") {
  world w(0, {.abandoned_ticks = 80});  // before the read is asked for again
  abandon_one(w, false);
  asked& read = w.begin(4, w.get_many({w.key(1), w.key(1, 1), w.key(1, 2)}));
  w.pass(50);
  // It waits for the first transaction, while a second one locks another of its keys and commits.
  w.start(5);
  transaction t;
  w.begin(5, w.commit(t.put(w.key(0, 1), "c").put(w.key(1, 1), "c")));
  w.until([&] { return w.value(w.key(0, 1)) == "c"; });
  w.kill(5);
  w.run(4, w.put(w.key(1, 2), "d"));
  CHECK(values_of(w.wait(read)) == "-cd");
}

// Accounts in all partitions, transfers by compare and set, and readers that add them up.
TEST_CASE("transactions: no money is made or lost, whatever is lost, late or killed") {
  std::size_t transfers = 0, sums = 0;
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    CAPTURE(seed);
    world w(seed, {.resend_ticks = 5, .abandoned_ticks = 10});
    std::vector<std::string> keys;
    for (partition_id p = 0; p < 4; ++p) keys.push_back(w.key(p)), w.run(1, w.put(keys.back(), "100"));
    w.shuffled = true;
    w.hasty = 12;
    w.copies = [&](node_id, node_id) { return w.random.below(12) == 0 ? int(w.random.below(2)) * 2 : 1; };
    asked* doing[world::hosts] = {};
    for (int step = 0; step < 2500; ++step, w.step()) {
      const std::size_t host = w.random.below(world::hosts) + 1;
      if (w.random.below(300) == 0) w.kill(host), w.start(host);
      asked*& last = doing[host - 1];
      if (last && !last->answer && !last->abandoned) continue;
      const bool has_read = last && last->succeeded() && last->request.kind == route_kind::get_many;
      if (last && last->succeeded()) ++(has_read ? sums : transfers);
      if (!has_read) {
        last = &w.begin(host, w.get_many(keys));
        continue;
      }
      std::vector<int> money;
      for (const map_entry& e : last->answer->entries) money.push_back(std::stoi(std::string(e.value())));
      REQUIRE(money[0] + money[1] + money[2] + money[3] == 400);
      transaction t;
      for (std::size_t i = 0, a = w.random.below(4); i < 3; ++i, a = (a + 1) % 4)
        t.expect(keys[a], last->answer->entries[a].modify_revision())
            .put(keys[a], std::to_string(money[a] + (i == 0 ? -2 : 1)));
      last = &w.begin(host, w.commit(t));
    }
    w.settle();
    int sum = 0;
    for (const std::string& key : keys) sum += std::stoi(w.value(key));
    CHECK(sum == 400);
  }
  CHECK(transfers > 20);
  CHECK(sums > 50);
}

TEST_CASE("transactions: the versions name the entries of the commit also when a finder has completed it") {
  world w;
  asked& commit = run_until_decided(w, 5);
  w.hold_messages(5);
  w.until([&] { return three_values(w) == "bbb"; });
  const std::uint64_t applied_at = w.entry_of(w.key(2))->modify_revision();
  w.run(3, w.put(w.key(2), "later"));
  w.hold_messages(0);
  REQUIRE(w.wait(commit).succeeded());
  CHECK(commit.answer->versions.changes_of(1) == w.entry_of(w.key(1))->modify_revision());
  CHECK(commit.answer->versions.changes_of(2) == applied_at);
}

TEST_CASE("transactions: a local read waits for its host's commit that a partition has not applied yet") {
  for (const bool fully_replicated : {false, true}) {
    CAPTURE(fully_replicated);
    world w;
    if (fully_replicated) w.shards.hosts.resize(w.shards.replicas = world::hosts);
    w.timeout = 100;
    asked& commit = run_until_decided(w, 4);
    w.leaderless = {2};
    // A local read may not wait in a fully replicated cluster, so the commit is not acknowledged there.
    CHECK(w.wait(commit).code() ==
          (fully_replicated ? make_error_code(errc::outcome_unknown) : std::error_code()));
    CHECK((commit.answer->error.what.find("partition 2") != std::string::npos) == fully_replicated);
    CHECK(commit.answer->partition == 0);
    w.timeout = 5000;
    asked& get = w.begin(4, w.read(route_kind::get, w.key(2), route_freshness::stale));
    w.pass(50);
    w.leaderless = {};
    CHECK(values_of(w.wait(get)) == (fully_replicated ? "" : "b"));
  }
}

}  // namespace route_test
