// Each test isolates one guard of options.auto_join, which an ordinary bootstrap or replacement does not
// need.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "unit/group/auto_join.hpp"

namespace confman::testing {
namespace {

struct probed_cluster : auto_joining_cluster {
  void bootstrap(std::uint64_t count) {
    start_all(count);
    REQUIRE(becomes_whole(count));
    REQUIRE(leader() == 1);
  }
  // Delivers a message of a process that the test plays itself.
  void tell(std::uint64_t to, std::uint64_t from, message_body body, std::uint64_t directory = 99) {
    deliver({cluster_id(7), group_id(1), node_id(from), node_id(to), incarnation_id(directory),
             (*this)[to]->core().term(), std::move(body)});
  }
  join_response ask(std::uint64_t to, std::uint64_t from, const std::string& address,
                    std::uint64_t directory = 99) {
    tell(to, from, join_request{address, false, 1}, directory);
    return (*this)[to].take<join_response>(from).at(0);
  }
  // Another directory asks for the id 3, once in each of this many election timeouts.
  void claim_third(std::uint64_t at, std::uint64_t directory, int timeouts) {
    for (int i = 0; i < timeouts; ++i, tick(10)) (void)ask(at, 3, address_of(3), directory);
  }
  incarnation_id third_directory() {
    return (*this)[leader()]->core().members().find_member(node_id(3))->incarnation;
  }
};

}  // namespace

TEST_CASE_FIXTURE(probed_cluster, "auto_join: a vote counts only after the voter's directory has answered") {
  SUBCASE("nobody has answered") {
    start_all(2);
  }
  SUBCASE("an earlier directory has answered with the same list") {
    lost = [](const message& m) { return std::holds_alternative<pre_vote_request>(m.body); };
    start_all(2);
    tick(20);
    (void)wipe(2);
    start(2, 3);
  }
  lost = [](const message& m) { return std::holds_alternative<join_response>(m.body); };
  tick(100);
  CHECK(leader() == 0);
  lost = nullptr;
  start(2, 2);
  CHECK(becomes_whole(2));
}

TEST_CASE_FIXTURE(probed_cluster, "auto_join: a founder reports its list as empty only by recent answers") {
  start(1, 2);
  const auto list = [this] { return ask(1, 2, address_of(2)).leader_address; };
  CHECK(list() == "1,2");
  tell(1, 2, join_response{join_status::not_leader, 0, {}, "1,2"});
  CHECK(list() == "1,2,empty");
  SUBCASE("the answer is old") {
    tick(70);
  }
  SUBCASE("the peer has found a leader") {
    tell(1, 2, join_response{join_status::not_leader, 0, node_id(3), address_of(3)});
  }
  CHECK(list() == "1,2");
}

TEST_CASE_FIXTURE(probed_cluster, "auto_join: another claimant or another leader begins the wait again") {
  bootstrap(3);
  const incarnation_id original = third_directory();
  SUBCASE("another directory has claimed the id before") {
    crash(3);
    claim_third(1, 97, 9);
  }
  SUBCASE("the leader got the claim as a follower, which does not hear the member") {
    claim_third(2, 99, 12);
    crash(3);
    test_cluster_operation transfer(cluster_operation::action::transfer);
    transfer.target = node_id(2);
    (*this)[1]->submit(transfer);
    REQUIRE(tick_until([&] { return !transfer.waits(); }));
    REQUIRE(leader() == 2);
  }
  claim_third(leader(), 99, 9);
  CHECK(third_directory() == original);
  claim_third(leader(), 99, 4);
  CHECK(third_directory() == incarnation_id(99));
}

TEST_CASE_FIXTURE(probed_cluster, "auto_join: a claimant never gets the address of another member") {
  change_all = [](driven& d) { d.options.join.addresses[node_id(3)] = address_of(2); };
  bootstrap(3);
  crash(3);
  const join_response answer = ask(1, 3, address_of(2));
  CHECK(answer.status == join_status::refused);
  CHECK(answer.code == static_cast<std::uint16_t>(errc::bad_address));
}

TEST_CASE_FIXTURE(probed_cluster,
                  "auto_join: a stranger becomes a peer only as a voter, and without a leader") {
  bootstrap(3);
  const auto accepts = [this](const std::string& address) {
    (*this)[2].observer.contacts.clear();
    (void)ask(2, 9, address);
    return !(*this)[2].observer.contacts.empty();
  };
  CHECK_FALSE(accepts(address_of(9) + no_addition_mark));
  crash(1);
  crash(3);
  tick(100);
  CHECK_FALSE(accepts("host:9000"));
  CHECK(accepts(address_of(9) + no_addition_mark));
}

TEST_CASE_FIXTURE(probed_cluster, "auto_join: a demoted member's search for a leader does not promote it") {
  bootstrap(3);
  test_cluster_operation demotion;
  (*this)[1]->submit(demotion.then(member_change::action::add_learner, 3));
  tick(5);
  REQUIRE(demotion.ended_with({}));
  std::vector<message> delayed;
  lost = [&delayed](const message& m) {
    if (m.from == node_id(3) && std::holds_alternative<join_request>(m.body)) delayed.push_back(m);
    return touches(m, 3);
  };
  tick(200);
  lost = nullptr;
  REQUIRE_FALSE(delayed.empty());
  for (message& m : delayed) {
    tick(10);
    deliver(std::move(m));
  }
  tick(10);
  CHECK_FALSE((*this)[1]->core().members().is_voter(node_id(3)));
}

TEST_CASE_FIXTURE(probed_cluster, "auto_join: a commit notice for the lost directory is no sign of damage") {
  bootstrap(3);
  test_write write;
  (*this)[1]->submit(write);
  tick(5);
  REQUIRE(write.ended_with({}));
  (void)wipe(3);
  start(3, 3);
  const raft_core& core = (*this)[1]->core();
  deliver(core.envelope(node_id(3), append_request{{}, {}, {}, {core.log().at(log_index(1))}}));
  (*this)[3].settle();
  REQUIRE((*this)[3]->core().log().last_index() == log_index(1));
  deliver(core.envelope(node_id(3), commit_notice{core.commit()}));
  REQUIRE_FALSE((*this)[3]->failed());
  CHECK(becomes_whole(3));
}

}  // namespace confman::testing
