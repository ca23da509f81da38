// Transactions in histories: both checkers against each other and against brute force, and what each must
// refuse.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "check/judged.hpp"
#include "check/recorded_transactions.hpp"
#include "confman/check/linearizability.hpp"
#include "confman/check/witness.hpp"
#include "lib/effort.hpp"

using namespace confman::check;
using confman_test::dice;
using confman_test::orders_of_transactions;
using confman_test::recorded_transactions;
using confman_test::require_verdict;
using confman_test::text_of;
using confman_test::why_of;

namespace {

void disturb_transaction(dice& d, operation& op) {
  switch (d() % 4) {
    case 0:
      op.failed = !op.failed;
      op.revision = op.failed ? 0 : op.version.index;
      op.applied = 0;
      break;
    case 1:
      op.applied = op.failed ? 0 : d() % op.branches.size();
      break;
    case 2:
      op.unmet = d() % 3;
      break;
    default:
      if (auto& edits = op.branches[op.applied].edits; edits.size() > 1) edits.erase(edits.begin());
  }
}

// Changes one answer at random: most results are wrong, some aren't.
void disturb(dice& d, history& all) {
  operation& op = all[d() % all.size()];
  const operation& other = all[d() % all.size()];
  if (op.end != outcome::answered) return;
  const std::int64_t shift = d() % 2 == 0 ? 30 : -30;
  switch (d() % 4) {
    case 0:
      op.called += shift;
      op.returned += shift;
      break;
    case 1:
      if (op.kind == operation_kind::get) op.version.index += d() % 3;
      break;
    default:
      if (op.kind == operation_kind::transaction) {
        disturb_transaction(d, op);
      } else if (op.kind == operation_kind::get) {
        op.revision = other.revision;
        op.found = other.kind == operation_kind::get ? other.found : other.value;
        if (op.revision == 0) op.found.clear();
      } else {
        (op.failed ? op.revision : op.previous_revision) = other.previous_revision;
      }
  }
}

operation answered(operation_kind kind, std::uint64_t index, std::int64_t called, std::int64_t returned) {
  operation op;
  op.kind = kind;
  op.end = outcome::answered;
  op.version = {1, index};
  if (op.is_write()) op.revision = index;
  op.called = called;
  op.returned = returned;
  op.line = static_cast<std::size_t>(called);
  return op;
}

operation commit(std::uint64_t index, std::int64_t called, std::vector<edit> edits,
                 std::vector<expectation> expected = {}) {
  operation op = answered(operation_kind::transaction, index, called, called + 5);
  op.branches = {{std::move(expected), std::move(edits)}};
  return op;
}

operation get(const char* key, std::uint64_t revision, const char* found, std::uint64_t index,
              std::int64_t called) {
  operation op = answered(operation_kind::get, index, called, called + 5);
  op.key = key;
  op.revision = revision;
  op.found = found;
  return op;
}

edit put(const char* key, const char* value) {
  return {edit::kind::put, key, value};
}

// Two keys put together, then one of them by a transaction that expects the other; a third that fails, one by
// its other branch, and one that erases all.
history six_transactions() {
  history all{
      commit(2, 10, {put("/d/a", "x"), put("/d/b", "x")}),
      commit(3, 20, {put("/d/a", "y")}, {{expectation::kind::revision, "/d/b", 2, ""}}),
      commit(4, 30, {put("/d/b", "no")}, {{expectation::kind::value, "/d/a", 0, "x"}}),
      commit(5, 40, {put("/d/b", "no")}, {{expectation::kind::revision, "/d/a", 0, ""}}),
      get("/d/a", 3, "y", 5, 50),
      get("/d/b", 5, "z", 5, 50),
      commit(6, 60, {{edit::kind::erase_below, "/d/", ""}}, {{expectation::kind::present, "/d/b", 0, ""}}),
      get("/d/a", 0, "", 6, 70)};
  all[2].failed = true;
  all[2].revision = 0;
  all[2].unmet = 1;
  all[3].branches.push_back({{}, {put("/d/b", "z")}});
  all[3].applied = all[3].unmet = 1;
  return all;
}

struct wrong_case {
  const char* name;
  std::function<void(history&)> spoil;
  bool by_value;  // whether a search that doesn't trust revisions can know
};

}  // namespace

TEST_CASE("small histories with transactions: brute force, both searches and the witness agree") {
  dice d(21);
  unsigned right = 0, wrong = 0;
  for (unsigned round = 0; round < confman_test::effort(8000u); ++round) {
    history all = recorded_transactions(d, {3 + d() % 4}).record();
    for (unsigned times = 0; times < round % 3; ++times) disturb(d, all);
    CAPTURE(text_of(all));
    const bool possible = orders_of_transactions(all, true).search();
    if (round % 3 == 0) REQUIRE(possible);
    const report seen = check_witness(all);
    CAPTURE(why_of(seen));
    REQUIRE((check_linearizability(all, register_model::revision).end == verdict::good) == possible);
    REQUIRE((seen.end == verdict::good) == possible);
    REQUIRE((check_linearizability(all, register_model::value).end == verdict::good) ==
            orders_of_transactions(all, false).search());
    ++(possible ? right : wrong);
  }
  MESSAGE(right, " right, ", wrong, " wrong");
  CHECK(right > confman_test::effort(2000u));
  CHECK(wrong > confman_test::effort(1000u));
}

TEST_CASE("transactions of unknown outcome explain what was seen, and all of it") {
  dice d(22);
  unsigned wrong = 0;
  for (unsigned round = 0; round < confman_test::effort(6000u); ++round) {
    history all = recorded_transactions(d, {3 + d() % 4, 40, 40}).record();
    if (round % 2 == 1) disturb(d, all);
    CAPTURE(text_of(all));
    const bool possible = orders_of_transactions(all, false).search();
    REQUIRE((check_linearizability(all, register_model::value).end == verdict::good) == possible);
    wrong += !possible;
    if (round % 2 == 1) continue;
    REQUIRE(possible);
    REQUIRE(check_linearizability(all, register_model::revision).end == verdict::good);
    const report seen = check_witness(all);
    CAPTURE(why_of(seen));
    REQUIRE(seen.end == verdict::good);
  }
  CHECK(wrong > confman_test::effort(300u));
}

TEST_CASE("histories of transactions that are wrong on purpose are refused by both checkers") {
  const wrong_case cases[] = {
      {"half of a transaction is seen",
       [](history& h) { h.insert(h.begin() + 1, get("/d/b", 0, "", 2, 16)); }, true},
      {"a failed transaction is applied", [](history& h) { h[5] = get("/d/b", 4, "no", 5, 50); }, true},
      {"one fails without a reason", [](history& h) { h[2].branches[0].expected[0].value = "y"; }, true},
      {"one succeeds against its expectation", [](history& h) { h[1].branches[0].expected[0].revision = 1; },
       false},
      {"one succeeds, and expects a key that isn't there",
       [](history& h) { h[1].branches[0].expected[0].key = "/d/c"; }, true},
      {"the other branch is applied, although the first could be",
       [](history& h) {
         h[3].branches[0].expected[0] = {expectation::kind::present, "/d/a", 0, ""};
       },
       true},
      {"the wrong expectation is blamed",
       [](history& h) {
         h[2].branches[0].expected.insert(h[2].branches[0].expected.begin(),
                                          {expectation::kind::present, "/d/a", 0, ""});
       },
       true},
      {"a key survives the erasure of its directory", [](history& h) { h[7] = get("/d/a", 3, "y", 6, 70); },
       true},
      {"two transactions share a revision", [](history& h) { h[1].revision = h[1].version.index = 2; },
       false},
  };
  require_verdict(six_transactions(), verdict::good);
  for (const wrong_case& c : cases) {
    CAPTURE(c.name);
    history all = six_transactions();
    c.spoil(all);
    const report seen = check_witness(all);
    CHECK(seen.end == verdict::violation);
    for (const finding& f : seen.findings) CHECK_FALSE(f.operations.empty());
    const report searched = check_linearizability(all, register_model::revision);
    CHECK(searched.end == verdict::violation);
    for (const finding& f : searched.findings) CHECK_FALSE(f.operations.empty());
    CHECK((check_linearizability(all, register_model::value).end == verdict::violation) == c.by_value);
  }
}

TEST_CASE("two transactions that overlap in a cycle are refused, whatever revisions they name") {
  history all{commit(2, 10, {put("/a", "one"), put("/b", "one")}),
              commit(3, 10, {put("/a", "two"), put("/b", "two")}), get("/a", 2, "one", 3, 20),
              get("/b", 3, "two", 3, 20)};
  require_verdict(all, verdict::violation);
  SUBCASE("each expects what was there before the other") {
    all = {commit(2, 10, {put("/a", "one")}, {{expectation::kind::revision, "/b", 0, ""}}),
           commit(3, 10, {put("/b", "two")}, {{expectation::kind::revision, "/a", 0, ""}})};
    require_verdict(all, verdict::violation);
  }
}

TEST_CASE("a transaction of unknown outcome is seen as a whole, at one revision, or not at all") {
  operation lost = commit(0, 10, {put("/a", "x"), put("/b", "x")});
  confman_test::forget_outcome(lost);
  const auto judge = [&](const operation& a, const operation& b) {
    const history all{lost, a, b};
    const verdict seen = check_witness(all).end;
    CHECK(check_linearizability(all, register_model::revision).end == seen);
    return seen;
  };
  CHECK(judge(get("/a", 2, "x", 2, 20), get("/b", 2, "x", 2, 30)) == verdict::good);
  CHECK(judge(get("/a", 0, "", 1, 20), get("/b", 0, "", 1, 30)) == verdict::good);
  CHECK(judge(get("/a", 2, "x", 2, 20), get("/b", 0, "", 2, 30)) == verdict::violation);
  CHECK(judge(get("/a", 2, "x", 2, 20), get("/b", 3, "x", 3, 30)) == verdict::violation);
}

TEST_CASE("a transaction may expect what two of unknown outcome have put, each to a key of its own") {
  history all{commit(0, 10, {put("/a", "x")}), commit(0, 10, {put("/b", "y")}),
              commit(4, 20, {put("/c", "z")},
                     {{expectation::kind::value, "/a", 0, "x"}, {expectation::kind::value, "/b", 0, "y"}})};
  for (operation* lost : {&all[0], &all[1]}) confman_test::forget_outcome(*lost);
  CHECK(check_linearizability(all, register_model::value).end == verdict::good);
  CHECK(check_linearizability(all, register_model::revision).end == verdict::good);
  all[1].called = 30;
  CHECK(check_linearizability(all, register_model::value).end == verdict::violation);
}

TEST_CASE("a watch has the changes of a transaction in the order of their keys, all of them") {
  operation watch = answered(operation_kind::watch, 0, 5, 90);
  watch.key = "/";
  watch.events = {{false, "/d/a", 2, "x"}, {false, "/d/b", 2, "x"}, {false, "/d/a", 3, "y"},
                  {false, "/d/b", 5, "z"}, {true, "/d/a", 6, ""},   {true, "/d/b", 6, ""}};
  watch.until = 6;
  const auto judge = [&watch] {
    history all = six_transactions();
    all.push_back(watch);
    const report seen = check_witness(all);
    return seen.findings.empty() ? "good" : seen.findings[0].rule;
  };
  CHECK(judge() == "good");
  SUBCASE("one is missing") {
    watch.events.erase(watch.events.begin() + 1);
    CHECK(judge() == "watch_gap");
  }
  SUBCASE("an erased one is missing") {
    watch.events.pop_back();
    CHECK(judge() == "watch_gap");
  }
  SUBCASE("out of order") {
    std::swap(watch.events[0], watch.events[1]);
    CHECK(judge() == "watch");
  }
  SUBCASE("a key that wasn't there is erased") {
    watch.events.push_back({true, "/d/c", 6, ""});
    CHECK(judge() == "revision");
  }
}

TEST_CASE("100,000 operations on 500 keys that transactions connect are judged in seconds") {
  dice d(24);
  const history all = recorded_transactions(d, {confman_test::effort(100'000u), 100, 0, 500}).record();
  confman_test::check_is_good(all);
}
