// Directories that were put back to an earlier state: members without the newest committed entries elect a
// leader, and somebody still knows better.
#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include "unit/core/elections.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Lets a cluster run, and says which errors a node's messages bring about.
std::vector<std::error_code> errors_at(test_cluster_of& cluster, std::uint64_t id, int ticks) {
  std::vector<std::error_code> errors;
  for (; ticks > 0; --ticks) {
    for (std::uint64_t i = 1; i <= cluster.size(); ++i) cluster[i].tick();
    for (int rounds = 0; rounds < 20; ++rounds) {
      cluster.collect();
      for (std::uint64_t i = 1; i <= cluster.size(); ++i) cluster[i].persist();
      for (message& m : std::exchange(cluster.wire, {})) {
        const node_id to = m.to;
        const std::error_code error = cluster[to.value()]->step(std::move(m));
        if (error && to == node_id(id)) errors.push_back(error);
      }
    }
  }
  return errors;
}

// What a snapshot shows if of its log, with these terms, only some entries have left a trace.
std::vector<term_span> spans_of(const std::vector<std::uint64_t>& terms,
                                const std::vector<std::size_t>& seen) {
  std::vector<term_span> spans;
  for (const std::size_t i : seen) {
    const term_t term(terms[i - 1]);
    if (spans.empty() || spans.back().term != term) spans.push_back({term, log_index(i), log_index(i)});
    spans.back().last = log_index(i);
  }
  return spans;
}

}  // namespace

TEST_CASE("a leader without what was committed is refused, and nothing is given up or acknowledged") {
  // 1 has five entries of term 1 and knows that four are committed; 2 and 3 have two, and elected 2.
  test_node node(1, bound_voters(3), {}, disk_of(1, {1, 1, 1, 1, 1}, 0, 4));
  node.work();
  CHECK_FALSE(node.receive(2, 2, heartbeat{}));
  CHECK(node.receive(2, 2, append_of({1, 1, 2}, 2, 2)) == errc::history_lost);
  node.work();
  CHECK(node.take<append_ok>().empty());
  CHECK(terms_of(node->log()) == std::vector<std::uint64_t>{1, 1, 1, 1, 1});
  REQUIRE(node->contradicted());
  CHECK(node->contradicted()->leader == node_id(2));
  CHECK(node->contradicted()->theirs == version{term_t(2), log_index(3)});
  CHECK(node->contradicted()->ours == term_t(1));
}

TEST_CASE("a later entry of the second history betrays it as well") {
  test_node node(1, bound_voters(3), {}, disk_of(1, {1, 1, 1, 1, 1}, 0, 4));
  node.work();
  const std::vector<std::uint64_t> second{1, 1, 2, 2, 2, 2, 2};
  for (const std::size_t previous : {3u, 4u})
    CHECK(node.receive(2, 2, append_of(second, previous, 7)) == errc::history_lost);
}

TEST_CASE("a second history of the same term is known by its content") {
  // 3 was put back to before its vote for 1, and elected 2 in the same term, in which 1 had led.
  test_node node(1, bound_voters(3), {}, disk_of(2, {1, 2, 2, 2, 2}, 0, 4));
  node.work();
  append_request second = append_of({1, 2, 2}, 1, 3);
  CHECK_FALSE(node.receive(2, 2, second));  // equal so far
  second.entries[1].payload = text("written by the second leader");
  CHECK(node.receive(2, 2, second) == errc::history_lost);
  REQUIRE(node->contradicted());
  CHECK(node->contradicted()->theirs == version{term_t(2), log_index(3)});
  CHECK(node->contradicted()->ours == term_t(2));
  node.work();
  CHECK(terms_of(node->log()) == std::vector<std::uint64_t>{1, 2, 2, 2, 2});
}

TEST_CASE("an uncommitted entry with another content at the same place is neither kept nor acknowledged") {
  test_node node(1, bound_voters(3), {}, disk_of(2, {1, 2, 2}, 0, 1));
  node.work();
  append_request second = append_of({1, 2, 2, 2}, 1, 1);
  second.entries[1].payload = text("written by the second leader");
  CHECK(node.receive(2, 2, second) == errc::log_diverged);
  node.work();
  CHECK(node.take<append_ok>().empty());
  CHECK(node->log().last_index() == log_index(3));
}

TEST_CASE("the same where only the disk knows our terms: terms never fall along a log") {
  elected_cluster_of cluster(3);
  for (int i = 0; i < 10; ++i) CHECK_FALSE(cluster[1]->propose(text("x")).code);
  CHECK(cluster.tick_all(5));
  cluster[3].compact();
  cluster[3].work();
  cluster[3].crash(9, 3);
  cluster[3].restart();
  REQUIRE(cluster[3]->log().floor().index > log_index(8));
  const std::uint64_t term = cluster[3]->term().value();
  const entry other{term_t(term + 1), log_index(3), entry_type::command, text("y"), {}};
  CHECK(
      cluster[3].receive(2, term + 1, append_request{{term_t(1), log_index(2)}, {}, log_index(3), {other}}) ==
      errc::history_lost);
}

TEST_CASE("what isn't known to be committed is truncated as ever") {
  test_node node(1, bound_voters(3), {}, disk_of(1, {1, 1, 1, 1, 1}, 0, 2));
  node.work();
  CHECK_FALSE(node.receive(2, 2, append_of({1, 1, 2}, 2, 2)));
  CHECK(terms_of(node->log()) == std::vector<std::uint64_t>{1, 1, 2});
}

TEST_CASE("late and repeated appends of a sound leader are no contradiction") {
  test_node node(1, bound_voters(3));
  const std::vector<std::uint64_t> terms{1, 1, 2, 2, 3};
  CHECK_FALSE(receive_and_work(node, 2, 3, append_of(terms, 0, 5)));
  REQUIRE(node->commit() == log_index(5));
  for (std::size_t previous = 0; previous < terms.size(); ++previous)
    CHECK_FALSE(node.receive(2, 3, append_of(terms, previous, 5)));
  // A committed place with entries in no order is a malformed message, not another history.
  append_request wrong = append_of(terms, 1, 5);
  std::swap(wrong.entries[0], wrong.entries[2]);
  CHECK(node.receive(2, 3, wrong) == errc::bad_command);
}

TEST_CASE("a directory put back to an empty log is told by the leader that it had acknowledged entries") {
  for (const bool reconnected : {false, true}) {
    elected_cluster_of cluster(3);
    CHECK(cluster.tick_all(5));
    REQUIRE(cluster[3]->commit() > log_index(0));
    cluster.replace(3, std::make_unique<test_node>(3, voters(3)));
    if (reconnected) cluster[1]->unreachable(node_id(3));
    const std::vector<std::error_code> errors = errors_at(cluster, 3, 5);
    REQUIRE_FALSE(errors.empty());
    CHECK(errors[0] == errc::log_damaged);
    CHECK(cluster[3]->refused_by() == node_id(0));
  }
}

TEST_CASE("a directory put back to an empty log gets everything anew from a later leader") {
  elected_cluster_of cluster(3);
  CHECK(cluster.tick_all(5));
  cluster.replace(3, std::make_unique<test_node>(3, voters(3)));
  REQUIRE(cluster.elect(2));
  CHECK(cluster.tick_all(5));
  CHECK(cluster[3]->log().last_hash() == cluster[2]->log().last_hash());
  CHECK(cluster[3]->commit() == cluster[2]->log().last_index());
}

TEST_CASE("a snapshot of a leader without what was committed is refused as its log would be") {
  // 1 knows that four entries are committed; 2 was elected without the last two of them, and went on until
  // its log no longer reached back to where they stood.
  const std::vector<std::uint64_t> second{1, 1, 2, 2, 2, 2, 2, 2, 2};
  test_node node(1, bound_voters(3), {}, disk_of(1, {1, 1, 1, 1, 1}, 0, 4));
  const std::vector<std::vector<std::size_t>> telling{{3, 9}, {1, 4}, {2, 4, 5}};
  for (const std::vector<std::size_t>& seen : telling) {
    CHECK(node->check_history(node_id(2), spans_of(second, seen)) == errc::history_lost);
    REQUIRE(node->contradicted());
    CHECK(node->contradicted()->leader == node_id(2));
    CHECK(node->contradicted()->theirs.term == term_t(2));
    CHECK(node->contradicted()->ours == term_t(1));
  }
  // Entry 5 isn't known to be committed, and of 3 and 4 this state shows nothing.
  CHECK_FALSE(node->check_history(node_id(2), spans_of(second, {1, 2, 5, 9})));
}

TEST_CASE("a snapshot whose terms are too low for what is committed is of another history") {
  test_node node(1, bound_voters(3), {}, disk_of(5, {1, 1, 5, 5}, 0, 4));
  CHECK(node->check_history(node_id(2), spans_of({1, 1, 3, 3, 3, 3}, {1, 6})) == errc::history_lost);
  CHECK(node->contradicted()->theirs == version{term_t(3), log_index(4)});
  CHECK(node->contradicted()->ours == term_t(5));
  CHECK_FALSE(node->check_history(node_id(2), spans_of({1, 1, 5, 5, 5, 6}, {1, 6})));
}

TEST_CASE("for random histories a snapshot is refused if it shows a contradiction, and never without one") {
  random_source dice(17);
  const auto history = [&dice](std::vector<std::uint64_t> terms) {
    while (terms.size() < 12)
      terms.push_back((terms.empty() ? 1 : terms.back()) + (dice.below(4) == 0 ? 1 : 0));
    return terms;
  };
  int refusals = 0;
  for (int round = 0; round < 3000; ++round) {
    const std::vector<std::uint64_t> ours = history({});
    const std::size_t agreeing = 1 + dice.below(12), committed = dice.below(13);
    std::vector<std::uint64_t> theirs(ours.begin(), ours.begin() + static_cast<std::ptrdiff_t>(agreeing));
    if (agreeing < 12) theirs.push_back(theirs.back() + 1 + dice.below(3));
    theirs = history(theirs);
    std::vector<std::size_t> seen;
    for (std::size_t i = 1; i <= 12; ++i)
      if (dice.below(3) == 0) seen.push_back(i);
    const auto differs = [&](std::size_t i) { return i <= committed && ours[i - 1] != theirs[i - 1]; };
    bool any = false;
    for (std::size_t i = 1; i <= 12; ++i) any = any || differs(i);
    test_node node(1, bound_voters(3), {}, disk_of(ours.back(), ours, 0, committed));
    const std::error_code verdict = node->check_history(node_id(2), spans_of(theirs, seen));
    if (std::any_of(seen.begin(), seen.end(), differs)) CHECK(verdict == errc::history_lost);
    if (!any) CHECK_FALSE(verdict);
    refusals += verdict ? 1 : 0;
  }
  CHECK(refusals > 300);
}
