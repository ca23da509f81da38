// Writes without a session whose answer gets lost: they are found in the log, or sent again, and have one
// effect.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "unit/group/operations.hpp"
#include "unit/group/snapshots.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {
// A command as a member makes it: with its author and a time stamp.
command_view command_of(std::uint64_t author, std::string_view key, std::string_view value,
                        std::int64_t stamp = 0) {
  static std::int64_t now = 1'000'000;
  command_view c;
  c.key = key;
  c.value = value;
  c.author = node_id(author);
  c.timestamp = stamp != 0 ? stamp : ++now;
  return c;
}
// A put by node `at`, under way there.
std::unique_ptr<test_write> write_at(driven_cluster& c, std::uint64_t at, std::string_view key,
                                     std::string_view value) {
  auto w = std::make_unique<test_write>(command_of(at, key, value));
  c[at]->submit(*w);
  return w;
}
// The same, after all messages that aren't lost have arrived.
std::unique_ptr<test_write> settled_write(driven_cluster& c, std::uint64_t at, std::string_view key,
                                          std::string_view value) {
  auto w = write_at(c, at, key, value);
  c.settle();
  return w;
}

}  // namespace

TEST_CASE_FIXTURE(led_by_one, "a put that the lost leader never had is sent to the next one") {
  lost = is_forward;
  const auto w = settled_write(*this, 2, "/a", "1");
  CHECK(w->waits());
  lose_leader();
  CHECK(w->ended_with({}));
  CHECK((*this)[3].value("/a") == "1");
  CHECK(commands_for((*this)[3], "/a") == 1);
}

TEST_CASE_FIXTURE(led_by_one, "a put that the lost leader committed gets its answer from the log") {
  lost = is_answer;
  const auto w = settled_write(*this, 2, "/a", "1");
  CHECK(w->waits());
  const std::uint64_t revision = (*this)[2].map.get("/a")->modify_revision();
  lose_leader();
  CHECK(w->ended_with({}));
  CHECK(w->result.revision == revision);
  CHECK(commands_for((*this)[3], "/a") == 1);
}

TEST_CASE_FIXTURE(led_by_one,
                  "a put that only the logs have when the leader is lost is committed by the next") {
  // The others have the entry, and nobody learns that they do.
  lost = [](const message& m) { return std::holds_alternative<append_ok>(m.body); };
  const auto w = settled_write(*this, 2, "/a", "1");
  CHECK_FALSE((*this)[2].value("/a"));
  lose_leader();
  CHECK(w->ended_with({}));
  CHECK((*this)[2].map.get("/a")->modify_revision() == w->result.revision);
  CHECK(commands_for((*this)[3], "/a") == 1);
}

TEST_CASE("a late answer of the old leader changes nothing, before or after the next one's") {
  for (const bool early : {false, true}) {
    CAPTURE(early);
    led_by_one c;
    std::vector<message> answers;
    c.lost = [&](const message& m) {
      if (!is_answer(m)) return false;
      answers.push_back(m);
      return true;
    };
    const auto w = settled_write(c, 2, "/a", "1");
    REQUIRE(answers.size() == 1);
    if (early) {
      c[2]->unreachable(node_id(1));
      CHECK(w->ended_with({}));
      message answer = answers[0];
      (void)c[2]->receive(std::move(answer));
    }
    c.lose_leader();
    CHECK(w->ended_with({}));
    message answer = answers[0];
    (void)c[2]->receive(std::move(answer));
    c.settle();
    CHECK(w->ended_with({}));
    CHECK(c[2].map.get("/a")->key_version() == 1);
  }
}

TEST_CASE_FIXTURE(led_by_one,
                  "a put of a deposed leader whose place another entry took goes to the next leader") {
  isolate(1);
  const auto w = settled_write(*this, 1, "/a", "1");
  elect(2);
  const auto other = settled_write(*this, 2, "/b", "2");
  CHECK(other->ended_with({}));
  CHECK(w->waits());
  heal_and_tick(*this, 20);
  CHECK(w->ended_with({}));
  CHECK((*this)[3].value("/a") == "1");
  CHECK(commands_for((*this)[2], "/a") == 1);
}

TEST_CASE_FIXTURE(led_by_one, "a put lost with the connection goes to the same leader again") {
  lost = is_forward;
  const auto w = settled_write(*this, 2, "/a", "1");
  (*this)[2]->unreachable(node_id(1));
  CHECK(w->waits());
  heal_and_tick(*this, 5);
  CHECK(w->ended_with({}));
  CHECK(commands_for((*this)[1], "/a") == 1);
}

TEST_CASE("an answer lost with the connection comes by the log, applied before or after") {
  for (const bool after : {false, true}) {
    CAPTURE(after);
    led_by_one c;
    c.lost = [&](const message& m) {
      return is_answer(m) || (after && m.to == node_id(2) && !std::holds_alternative<heartbeat>(m.body));
    };
    const auto w = settled_write(c, 2, "/a", "1");
    CHECK(c[2].value("/a").has_value() == !after);
    c[2]->unreachable(node_id(1));
    CHECK(w->waits() == after);
    heal_and_tick(c, 8);
    CHECK(w->ended_with({}));
    CHECK(w->result.revision == c[2].map.get("/a")->modify_revision());
    CHECK(commands_for(c[1], "/a") == 1);
  }
}

TEST_CASE_FIXTURE(led_by_one, "an answer that gets lost where only the leader notices comes by the log") {
  lost = is_answer;
  const auto w = settled_write(*this, 2, "/a", "1");
  CHECK(w->waits());
  tick(5);
  CHECK(w->ended_with({}));
  CHECK(w->result.revision == (*this)[2].map.get("/a")->modify_revision());
}

TEST_CASE_FIXTURE(led_by_one, "what a deposed leader has of others holds up none of its own writes") {
  lost = [](const message& m) { return touches(m, 1) && !is_forward(m); };
  const auto other = settled_write(*this, 2, "/a", "1");
  elect(3);
  // Node 1 hears the new leader, and gets no entries.
  lost = [](const message& m) {
    return m.to == node_id(1) && std::holds_alternative<append_request>(m.body);
  };
  tick(5);
  REQUIRE((*this)[1]->core().leader() == node_id(3));
  const auto own = settled_write(*this, 1, "/b", "1");
  CHECK((*this)[3].value("/b") == "1");
  heal_and_tick(*this, 20);
  CHECK(own->ended_with({}));
  CHECK(other->ended_with({}));
}

TEST_CASE_FIXTURE(led_by_one, "the older put goes first also if the next leader is heard of by its entries") {
  lost = is_forward;
  const auto older = settled_write(*this, 2, "/a", "old");
  isolate(2);
  (*this)[2]->unreachable(node_id(1));
  const auto newer = write_at(*this, 2, "/a", "new");
  require_transfer(*this, 1, 3, 3);
  lost = [](const message& m) {
    return m.to == node_id(2) && !std::holds_alternative<append_request>(m.body);
  };
  tick(30);
  heal_and_tick(*this, 10);
  CHECK(older->ended_with({}));
  CHECK(newer->ended_with({}));
  CHECK(older->result.at < newer->result.at);
  CHECK((*this)[3].value("/a") == "new");
}

TEST_CASE_FIXTURE(led_by_one,
                  "four thousand writes in flight survive the leader: none is busy, none is doubled") {
  int count = 0;
  lost = [&](const message& m) {
    return is_answer(m) || (is_forward(m) && ++count > 2000) || std::holds_alternative<append_ok>(m.body);
  };
  std::vector<std::unique_ptr<test_write>> writes;
  for (int i = 0; i < 4000; ++i)
    writes.push_back(write_at(*this, 2, "/k/" + std::to_string(i % 100), std::to_string(i)));
  settle();
  lose_leader();
  settle();
  version last;
  for (const auto& w : writes) {
    REQUIRE(w->ended_with({}));
    CHECK(last < w->result.at);
    last = w->result.at;
  }
  CHECK(commands_in((*this)[3]).size() == 4000);
  for (int k = 0; k < 100; ++k) {
    const auto found = (*this)[3].map.get("/k/" + std::to_string(k));
    CHECK(found->value() == std::to_string(3900 + k));
    CHECK(found->key_version() == 40);
  }
}

TEST_CASE_FIXTURE(led_by_one, "a newer put waits until it is known what became of an older one") {
  lost = is_forward;
  const auto older = settled_write(*this, 2, "/a", "old");
  isolate(1);
  (*this)[2]->unreachable(node_id(1));
  const auto newer = write_at(*this, 2, "/a", "new");
  elect(3);
  const auto newest = write_at(*this, 2, "/a", "newest");
  tick(3);
  for (const auto* w : {&older, &newer, &newest}) CHECK((*w)->ended_with({}));
  CHECK(older->result.at < newer->result.at);
  CHECK(newer->result.at < newest->result.at);
  CHECK((*this)[3].value("/a") == "newest");
}

TEST_CASE_FIXTURE(led_by_one, "a comparison keeps the answer that it had, whoever tells it") {
  const auto first = settled_write(*this, 2, "/a", "1");
  command_view won = command_of(2, "/a", "2"), lost_one = command_of(2, "/a", "3");
  won.kind = lost_one.kind = command_kind::compare_exchange;
  won.expected_revision = lost_one.expected_revision = first->result.revision;
  const auto a = std::make_unique<test_write>(won), b = std::make_unique<test_write>(lost_one);
  lost = is_answer;
  (*this)[2]->submit(*a);
  (*this)[2]->submit(*b);
  settle();
  lose_leader();
  CHECK(a->ended_with({}));
  CHECK(b->ended_with(errc::compare_failed));
  CHECK(b->result.previous_revision == a->result.revision);
  CHECK((*this)[3].value("/a") == "2");
}

TEST_CASE_FIXTURE(led_by_one, "only the deadline leaves a write in doubt") {
  lost = [](const message& m) { return touches(m, 1) || touches(m, 3); };
  const auto w = write_at(*this, 2, "/a", "1");
  w->deadline = (*this)[2]->now() + 40;
  settle();
  (*this)[2]->unreachable(node_id(1));
  tick(30);
  CHECK(w->waits());
  tick(20);
  CHECK(w->ended_with(errc::outcome_unknown));
}

TEST_CASE(
    "a write that may be among entries which a snapshot stands for is in doubt, and holds up no other") {
  led_by_one c(manual);
  bool another_leads = false;
  SUBCASE("before the leader is lost") {}
  SUBCASE("after it") {
    another_leads = true;
  }
  c.lost = [](const message& m) { return m.to == node_id(2); };
  const auto w = settled_write(c, 2, "/a", "1");
  CHECK(c[1].value("/a") == "1");
  c.isolate(2);
  if (another_leads) require_transfer(c, 1, 3, 3);
  const std::uint64_t leader = another_leads ? 3 : 1;
  put(c, leader, 0, 40);
  (void)snapshot_of(c[leader]);
  CHECK(w->waits());
  c[2]->unreachable(node_id(1));
  c.lost = nullptr;
  const auto next = write_at(c, 2, "/c", "1");
  c.tick(40);
  CHECK(c[2].observer.installed.size() == 1);
  CHECK(next->ended_with({}));
  if (!another_leads) {
    CHECK(w->waits());  // its answer could still come
    c.elect(3);
    c.tick(3);
  }
  CHECK(w->ended_with(errc::outcome_unknown));
}

TEST_CASE("a put in a session that a snapshot leaves in doubt goes before a newer one") {
  led_by_one c(manual);
  c.lost = is_forward;
  const auto older = std::make_unique<test_write>(command_of(2, "/a", "old"));
  older->repeatable = true;
  c.submit_and_settle(2, *older);
  c.isolate(2);
  require_transfer(c, 1, 3, 3);
  put(c, 3, 0, 40);
  (void)snapshot_of(c[3]);
  c[2]->unreachable(node_id(1));
  const auto newer = write_at(c, 2, "/a", "new");
  heal_and_tick(c, 40);
  CHECK(c[2].observer.installed.size() == 1);
  CHECK(older->ended_with({}));
  CHECK(newer->ended_with({}));
  CHECK(c[3].value("/a") == "new");
}

TEST_CASE("whatever is lost on the way, each write is done in the end, and has one effect") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    std::uint64_t state = seed;
    const auto below = [&state](std::uint64_t n) {
      state = state * 6364136223846793005u + 1442695040888963407u;
      return (state >> 33) % n;
    };
    led_by_one c;
    std::uint64_t away = 0, losses = 0;
    c.lost = [&](const message& m) {
      return touches(m, away) || ((is_forward(m) || is_answer(m)) && below(100) < losses);
    };
    std::vector<std::pair<std::string, std::unique_ptr<test_write>>> writes;
    for (int step = 0; step < 60; ++step) {
      for (std::uint64_t i = below(4); i != 0; --i) {
        const std::string key = "/" + std::to_string(writes.size());
        writes.emplace_back(key, write_at(c, 1 + below(3), key, "v"));
      }
      switch (below(8)) {
        case 0:
          away = below(4);
          break;
        case 1:
          losses = below(3) * 40;
          break;
        case 2: {
          const std::uint64_t at = 1 + below(3);
          if (c[at]->core().leader()) c[at]->unreachable(c[at]->core().leader());
          break;
        }
        case 3:
          c.elect(1 + below(3));
          break;
        case 4:
          c.tick(static_cast<int>(below(15)));
          break;
        default:
          (void)c.round();
      }
    }
    heal_and_tick(c, 30);
    c.elect(1 + c[1]->core().leader().value() % 3);  // a request that got lost unnoticed waits for that
    c.tick(30);
    for (const auto& written : writes) {
      const std::string& key = written.first;
      const auto& w = written.second;
      CAPTURE(key);
      REQUIRE(w->ended_with({}));
      const auto found = c[1].map.get(key);
      REQUIRE(found);
      CHECK(found->key_version() == 1);
      CHECK(found->modify_revision() == w->result.revision);
    }
  }
}

TEST_CASE("the writes of a member keep their order, whoever leads") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    std::uint64_t state = seed;
    const auto below = [&state](std::uint64_t n) {
      state = state * 6364136223846793005u + 1442695040888963407u;
      return (state >> 33) % n;
    };
    led_by_one c;
    std::uint64_t away = 0;
    std::set<std::pair<node_id, node_id>> broken;
    c.lost = [&](const message& m) {
      if (!touches(m, away)) return false;
      broken.emplace(m.from, m.to);
      return true;
    };
    // A transport reports what it has lost before it takes more.
    const auto report = [&] {
      for (const auto& [from, to] : std::exchange(broken, {})) c[from.value()]->unreachable(to);
    };
    std::array<std::vector<std::unique_ptr<test_write>>, 3> writes;
    std::deque<test_cluster_operation> transfers;
    for (int step = 0; step < 80; ++step) {
      for (std::uint64_t i = below(4); i != 0; --i) {
        const std::uint64_t at = below(3);
        writes[at].push_back(write_at(c, at + 1, "/" + std::to_string(at), std::to_string(step)));
      }
      switch (below(8)) {
        case 0:
          away = below(4);
          break;
        case 1: {
          test_cluster_operation& t = transfers.emplace_back(action::transfer);
          t.target = node_id(1 + below(3));
          c[1 + below(3)]->submit(t);
          break;
        }
        case 2:
          for (std::uint64_t ticks = below(25); ticks != 0; --ticks) {
            for (std::uint64_t id = 1; id <= 3; ++id) c[id].tick();
            for (std::uint64_t rounds = below(4); rounds != 0; --rounds) (void)c.round(), report();
          }
          break;
        default:
          (void)c.round();
      }
      report();
    }
    away = 0;
    c.tick(60);
    for (const auto& of_one : writes) {
      version last;
      for (const auto& w : of_one) {
        REQUIRE(w->ended_with({}));
        CHECK(last < w->result.at);
        last = w->result.at;
      }
    }
  }
}

TEST_CASE_FIXTURE(led_by_one,
                  "nothing but the writes themselves gets into the log, all of the oldest format") {
  lost = is_forward;
  const auto w = settled_write(*this, 2, "/a", "1");
  lose_leader();
  heal_and_tick(*this, 20);
  REQUIRE(w->ended_with({}));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    const std::vector<command_view> all = commands_in((*this)[id]);
    REQUIRE(all.size() == 1);
    CHECK(format_of(all[0]) == oldest_format);
    CHECK(all[0].session == 0);
    CHECK((*this)[id].map.format() == oldest_format);
  }
}

namespace {

// What a follower sent, and what its log then has.
struct sent_by_two {
  std::uint64_t send(test_write& w) { return writes.add(w, {term_t(5), log_index(applied)}); }
  write_operation* apply(const test_write& w, std::uint64_t index, bool answered = false) {
    entry e;
    e.term = term_t(5);
    e.index = log_index(index);
    e.type = entry_type::command;
    e.payload = w.command;
    applied = index;
    apply_result result;
    result.at = {e.term, e.index};
    return writes.applied(e, result, answered);
  }
  forwarded_writes writes{1};
  std::uint64_t applied = 10;
};

}  // namespace

TEST_CASE("of writes that are equal to the microsecond each gets an entry of its own") {
  const command_view same = command_of(2, "/lock", "mine", 77);
  const auto a = std::make_unique<test_write>(same), b = std::make_unique<test_write>(same);
  sent_by_two s;
  const std::uint64_t first = s.send(*a), second = s.send(*b);
  SUBCASE("the oldest the oldest") {
    CHECK(s.apply(*a, 11) == nullptr);
    CHECK(s.apply(*a, 12) == nullptr);
    const auto told = s.writes.doubt();
    REQUIRE(told.size() == 2);
    CHECK(told[0].operation == a.get());
    CHECK(told[0].result.at.index == log_index(11));
    CHECK(told[1].operation == b.get());
  }
  SUBCASE("not one that an answer has named") {
    CHECK(s.apply(*b, 11) == nullptr);
    CHECK(s.writes.take(second) == b.get());
    CHECK(s.writes.adopt(log_index(11), *b));
    CHECK(s.writes.doubt().empty());
    CHECK(s.writes.end_term().never == std::vector<write_operation*>{a.get()});
  }
  SUBCASE("not one that an answer has named before it was applied") {
    CHECK(s.writes.take(second) == b.get());
    CHECK(s.writes.adopt(log_index(11), *b));
    CHECK(s.writes.doubt().empty());
    CHECK(s.apply(*b, 11, true) == nullptr);
    CHECK(s.writes.end_term().never == std::vector<write_operation*>{a.get()});
  }
  SUBCASE("also if the answer comes when the other was told: they change places") {
    CHECK(s.writes.doubt().empty());
    CHECK(s.apply(*b, 11) == a.get());
    CHECK(s.writes.take(second) == b.get());
    CHECK_FALSE(s.writes.adopt(log_index(11), *b));
    CHECK(s.writes.size() == 1);
    CHECK(s.writes.take(first) == b.get());
    CHECK(s.writes.adopt(log_index(12), *b));
  }
}

TEST_CASE("an entry is that of a write only if it can be") {
  const auto a = std::make_unique<test_write>(command_of(2, "/a", "1", 77)),
             other = std::make_unique<test_write>(command_of(2, "/a", "1", 78));
  sent_by_two s;
  (void)s.send(*other);
  CHECK(s.apply(*a, 11) == nullptr);  // of a write that was given up
  (void)s.send(*a);                   // behind it
  CHECK(s.writes.doubt().empty());
  CHECK(s.apply(*a, 12) == a.get());
  CHECK(s.writes.end_term().never == std::vector<write_operation*>{other.get()});
  CHECK(s.writes.size() == 0);
}

TEST_CASE("what was sent before entries were skipped may have happened, later writes certainly not") {
  const auto a = std::make_unique<test_write>(command_of(2, "/a", "1")),
             b = std::make_unique<test_write>(command_of(2, "/a", "2"));
  sent_by_two s;
  (void)s.send(*a);
  s.writes.skipped(log_index(20));
  s.applied = 20;
  (void)s.send(*b);
  const forwarded_writes::ended_writes ended = s.writes.end_term();
  CHECK(ended.unknown == std::vector<write_operation*>{a.get()});
  CHECK(ended.never == std::vector<write_operation*>{b.get()});
  CHECK_FALSE(s.writes.full(1, 1));
}
