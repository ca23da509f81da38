// Commits and reads in one round trip on a follower (docs/internals/early-commit.md).
#include <doctest/doctest.h>

#include "unit/core/elections.hpp"
#include "unit/take_one.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Node 1 leads term 1, and all members have acknowledged its first entry.
test_node announcing_leader(const configuration& members = bound_voters(3)) {
  test_node node(1, members);
  lead(node, members.incoming.size() - 1);
  REQUIRE(node->role() == role::leader);
  for (const node_id id : members.ids())
    if (id != node.id()) REQUIRE_FALSE(node.receive(id.value(), 1, append_ok{log_index(1)}));
  work_and_drop_sent(node);
  return node;
}

void propose_awaited(test_node& leader) {
  REQUIRE_FALSE(leader->propose(text("x")).code);
  leader->announce_when_durable();
}

durable_notice notice_for(std::uint64_t voter, std::uint64_t index, std::uint64_t context = 0) {
  return {log_index(index), incarnation_of(voter), context};
}

std::error_code receive_from_old_release(test_node& node, std::uint64_t from, message_body body) {
  return node->step({test_cluster, test_group, node_id(from), node.id(), incarnation_of(from), node->term(),
                     std::move(body), 2});
}

// Checks that the leader neither announces a write nor answers a read of `peer` without a round.
void check_usual_rules(test_node& leader, std::uint64_t peer) {
  leader.sent.clear();
  propose_awaited(leader);
  leader.work();
  CHECK_FALSE(receive_and_work(leader, peer, leader->term().value(), read_index_request{9}));
  CHECK(leader.count<durable_notice>(peer) == 0);
  CHECK(leader.count<read_index_response>() == 0);
}

}  // namespace

TEST_CASE("early commit: a follower commits what it and the leader have synced, in either order") {
  test_node node(2, bound_voters(3));
  REQUIRE_FALSE(node.receive(1, 1, append_of({1, 1, 1, 1}, 0, 1)));
  node.pump();
  CHECK_FALSE(node.receive(1, 1, notice_for(2, 2)));
  CHECK(node->commit() == log_index(1));
  node.persist();
  CHECK(node->commit() == log_index(2));
  CHECK_FALSE(node.receive(1, 1, notice_for(2, 3)));
  CHECK(node->commit() == log_index(3));
  // The leader's own commit index is still lower, which is no contradiction.
  CHECK_FALSE(node.receive(1, 1, heartbeat{log_index(1)}));
  CHECK_FALSE(node.receive(1, 1, append_of({1, 1, 1, 1}, 1, 1)));
  CHECK(node->commit() == log_index(3));
}

TEST_CASE("trap: a notice counts only for its data directory, its term and the leader's entries") {
  test_node node(2, bound_voters(3), {}, disk_of(1, {1, 1, 1}, 0, 1));
  REQUIRE_FALSE(node.receive(1, 1, heartbeat{}));
  SUBCASE("another data directory") {
    CHECK_FALSE(node.receive(1, 1, durable_notice{log_index(3), incarnation_id(77)}));
  }
  SUBCASE("a sender that does not lead") {
    CHECK_FALSE(node.receive(3, 1, notice_for(2, 3)));
  }
  SUBCASE("entries that an earlier leader has left") {
    REQUIRE_FALSE(node.receive(3, 2, heartbeat{}));
    CHECK_FALSE(node.receive(3, 2, notice_for(2, 3)));
  }
  SUBCASE("the next leader's entries at the announced indices") {
    node.crash();
    node.disk = disk_of(1, {1}, 0, 1);
    node.restart();
    REQUIRE_FALSE(node.receive(1, 1, heartbeat{}));
    CHECK_FALSE(node.receive(1, 1, notice_for(2, 3)));
    REQUIRE_FALSE(node.receive(3, 2, append_of({1, 2, 2}, 1)));
  }
  node.work();
  CHECK(node->commit() == log_index(1));
}

TEST_CASE("early commit: a leader announces only awaited entries, to both followers, after its sync") {
  configuration members = bound_voters(3);
  members.learners.push_back({node_id(4), incarnation_of(4)});
  test_node node = announcing_leader(members);
  REQUIRE_FALSE(node->propose(text("own")).code);
  node.work();
  propose_awaited(node);
  REQUIRE_FALSE(node->propose(text("own")).code);
  node.pump();
  CHECK(node.count<durable_notice>() == 0);
  node.work();
  for (const std::uint64_t peer : {2u, 3u}) {
    const auto notice = take_one<durable_notice>(node, peer);
    CHECK(notice.index == log_index(3));
    CHECK(notice.voter == incarnation_of(peer));
  }
  REQUIRE_FALSE(node->propose(text("own")).code);
  node.work();
  CHECK(node.count<durable_notice>() == 0);
  // A leader's own announcement commits nothing, even after it has stepped down in the same term.
  REQUIRE_FALSE(node->propose(text("own")).code);
  node->resign();
  node.work();
  CHECK(node->commit() == log_index(1));
}

TEST_CASE("trap: the usual rules apply unless the leader and the follower are two of three bound voters") {
  SUBCASE("other sizes") {
    for (const std::uint64_t size : {2u, 4u, 5u}) {
      test_node node = announcing_leader(bound_voters(size));
      check_usual_rules(node, 2);
    }
  }
  SUBCASE("a learner") {
    configuration members = bound_voters(3);
    members.learners.push_back({node_id(4), incarnation_of(4)});
    test_node node = announcing_leader(members);
    check_usual_rules(node, 4);
  }
  SUBCASE("a voter whose data directory is not bound") {
    test_node node = elected_node(voters(3));
    REQUIRE_FALSE(node.receive(2, 1, append_ok{log_index(1)}));
    REQUIRE_FALSE(node.receive(3, 1, heartbeat_response{}));
    REQUIRE(node->committed_in_term());
    check_usual_rules(node, 3);
  }
  SUBCASE("before the term has a commit") {
    test_node node = elected_node(bound_voters(3));
    REQUIRE_FALSE(node.receive(2, 1, heartbeat_response{}));
    check_usual_rules(node, 2);
  }
  SUBCASE("three voters that are not committed") {
    test_node node = announcing_leader(bound_voters(4));
    REQUIRE_FALSE(try_change(node.core(), {remove_member(4)}));
    check_usual_rules(node, 2);
  }
  SUBCASE("a joint configuration") {
    test_node node = announcing_leader();
    REQUIRE_FALSE(try_change(node.core(), {add_voter(4), remove_member(3)}));
    check_usual_rules(node, 2);
  }
  SUBCASE("a leader that has removed itself") {
    test_node node = announcing_leader(bound_voters(4));
    REQUIRE_FALSE(try_change(node.core(), {remove_member(1)}));
    node.work();
    for (const std::uint64_t peer : {2u, 3u}) REQUIRE_FALSE(node.receive(peer, 1, append_ok{log_index(2)}));
    REQUIRE(node->role() == role::leader);
    REQUIRE_FALSE(node->change_under_way());
    CHECK_FALSE(receive_and_work(node, 2, 1, read_index_request{9}));
    CHECK(node.count<read_index_response>() == 0);
  }
}

TEST_CASE("trap: a leader's read waits for the entries that a follower may have committed") {
  test_node node = announcing_leader();
  propose_awaited(node);
  node.work();
  REQUIRE_FALSE(node->read(read_id(1)));
  node.work();
  CHECK_FALSE(receive_and_work(node, 3, 1, heartbeat_response{node.take<heartbeat>(3).at(0).round}));
  CHECK(node.answers.empty());
  CHECK_FALSE(receive_and_work(node, 3, 1, append_ok{log_index(2)}));
  REQUIRE(node.answers.size() == 1);
  CHECK(node.answers[0].index == log_index(2));
}

TEST_CASE("early commit: a leader answers a follower's read without asking the third voter") {
  test_node node = announcing_leader();
  CHECK_FALSE(receive_and_work(node, 2, 1, read_index_request{8}));
  CHECK(node.take<read_index_response>(2).at(0).index == log_index(1));
  propose_awaited(node);
  work_and_drop_sent(node);
  CHECK_FALSE(receive_and_work(node, 2, 1, read_index_request{9}));
  const durable_notice answer = node.take<durable_notice>(2).at(0);
  CHECK(answer.index == log_index(2));
  CHECK(answer.context == 9);
  CHECK(node.count<read_index_response>() == 0);
  CHECK(node.count<heartbeat>(3) == 0);
}

TEST_CASE("early commit: a follower of release 0.2.0 gets no notice, and only committed read indices") {
  test_node node = announcing_leader();
  CHECK_FALSE(receive_from_old_release(node, 3, heartbeat_response{}));
  propose_awaited(node);
  node.work();
  CHECK(node.count<durable_notice>(2) == 1);
  CHECK_FALSE(receive_from_old_release(node, 3, read_index_request{9}));
  node.work();
  CHECK_FALSE(receive_from_old_release(node, 3, heartbeat_response{node.take<heartbeat>(3).back().round}));
  node.work();
  CHECK(node.count<read_index_response>() == 0);
  CHECK_FALSE(receive_and_work(node, 2, 1, append_ok{log_index(2)}));
  CHECK(node.take<read_index_response>(3).at(0).index == log_index(2));
  CHECK(node.count<durable_notice>(3) == 0);
}

TEST_CASE("trap: a read that a notice has answered waits for the commit, or for the next leader") {
  test_node node(2, bound_voters(3), [](raft_options& o) { o.max_pending_reads = 1; });
  REQUIRE_FALSE(node.receive(1, 1, append_of({1}, 0, 1)));
  REQUIRE_FALSE(node->read(read_id(1)));
  node.work();
  CHECK_FALSE(receive_and_work(node, 1, 1, notice_for(2, 2, node.take<read_index_request>(1).at(0).context)));
  CHECK(node.answers.empty());
  CHECK(node->read(read_id(2)) == errc::busy);
  SUBCASE("the entry arrives") {
    REQUIRE_FALSE(receive_and_work(node, 1, 1, append_of({1, 1}, 1, 1)));
    REQUIRE(node.answers.size() == 1);
    CHECK(node.answers[0].index == log_index(2));
  }
  SUBCASE("the leader changes") {
    REQUIRE_FALSE(receive_and_work(node, 3, 2, heartbeat{}));
    CHECK(node.count<read_index_request>(3) == 1);
    CHECK(node.answers.empty());
  }
  SUBCASE("the read is cancelled") {
    node->forget_reads({read_id(1)});
    CHECK_FALSE(node->read(read_id(2)));
  }
}
