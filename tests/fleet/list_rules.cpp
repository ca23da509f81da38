// These cases pin single decisions of placement and list_keeper, which the worlds of lists reach rarely.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/startup/list_keeper.hpp"
#include "confman/detail/startup/placement.hpp"

namespace list_rules {
namespace {

using namespace confman;
using namespace confman::detail::startup;
using namespace std::chrono_literals;
using names = std::vector<std::string>;

member_list listing(const names& addresses) {
  member_list list;
  for (const std::string& address : addresses) list.emplace(list.size() + 1, address);
  return list;
}

// The member with the id n has the incarnation `base` + n.
node_status status_of(std::uint64_t id, const member_list& members, std::uint64_t base = 100) {
  node_status now;
  now.id = node_id(id);
  now.last = log_index(9);
  for (const auto& [each, address] : members)
    now.members.incoming.push_back({node_id(each), incarnation_id(base + each), address});
  return now;
}

// --- placement

// Each probe is answered before the next decision.
class new_start final : placement::prober {
 public:
  new_start(const names& list, const std::string& own)
      : place_{own, true, {}}, rules({.entries = listing(list), .cluster = "billing"}, {}, "/data", *this) {}

  placement::decision decide(const directory_facts& directory = {}) {
    for (;; now_ += 250ms) {
      if (placement::decision made = rules.decide(directory, place_, now_);
          made.next != placement::verdict::wait)
        return made;
      for (const std::string& address : std::exchange(asked_, {}))
        rules.on_answer(address, running.contains(address) ? result<probe_answer>({running[address]})
                                                           : failure(errc::unreachable));
      REQUIRE(now_ < 10s);
    }
  }

 private:
  void probe(const std::string& address) override { asked_.push_back(address); }

  const own_place place_;
  names asked_;
  placement::instant now_{0};

 public:
  std::map<std::string, node_status> running;
  placement rules;
};

const member_list production = listing({"a:1", "b:1", "c:1"});

directory_facts disk_of_b() {
  return {.has_data = true,
          .has_joined = true,
          .incarnation = incarnation_id(102),
          .node = node_id(2),
          .address = "b:1",
          .members = production};
}

TEST_CASE("placement: an empty machine takes the id of its address, whatever its position") {
  new_start wiped({"c:1", "a:1", "b:1"}, "c:1");
  wiped.running["a:1"] = status_of(1, production);
  REQUIRE(wiped.decide().next == placement::verdict::start);
  CHECK(wiped.rules.plan().self == node_id(3));
  CHECK(wiped.rules.plan().members == production);
  CHECK_FALSE(wiped.rules.has_added_itself());
}

TEST_CASE("placement: a new name does not take the id of the member at its position") {
  new_start added({"a:1", "d:1", "c:1"}, "d:1");
  added.running["a:1"] = status_of(1, production);
  REQUIRE(added.decide().next == placement::verdict::start);
  CHECK(added.rules.plan().self == node_id(4));
  CHECK(added.rules.has_added_itself());
}

TEST_CASE("placement: one stale name does not lead an empty machine into another cluster") {
  new_start staging({"x:1", "y:1", "z:1"}, "x:1");
  staging.running["y:1"] = status_of(2, production);
  CHECK(staging.decide().cause.code == errc::wrong_cluster);
}

TEST_CASE("placement: a disk at a new address is a copy only if its original answers") {
  new_start clone({"x:1", "y:1", "z:1"}, "y:1");
  SUBCASE("the original runs") {
    clone.running["b:1"] = status_of(2, production);
    const placement::decision made = clone.decide(disk_of_b());
    CHECK(made.next == placement::verdict::copy);
    CHECK(made.original.value_or("") == "b:1");
  }
  SUBCASE("a member with another directory has the old address") {
    clone.running["b:1"] = status_of(2, production, 200);
    CHECK(clone.decide(disk_of_b()).next == placement::verdict::start);
    CHECK(clone.rules.plan().is_moving);
  }
}

TEST_CASE("placement: a member with a new port may dial its peers at their old ports") {
  const auto is_moving = [](const names& list, const std::string& own) {
    new_start start(list, own);
    REQUIRE(start.decide(disk_of_b()).next == placement::verdict::start);
    return start.rules.plan().is_moving;
  };
  CHECK_FALSE(is_moving({"a:2", "b:2", "c:2"}, "b:2"));
  CHECK(is_moving({"a:2", "y:2", "c:2"}, "y:2"));
  CHECK(is_moving({"a:2", "b:2", "z:2"}, "b:2"));
}

TEST_CASE("placement: a refused copy from before a move leaves the entry to its original") {
  new_start twin({"a:1", "d:1", "c:1"}, "d:1");
  REQUIRE(twin.decide(disk_of_b()).next == placement::verdict::start);
  twin.rules.on_original();
  const placement::decision made = twin.decide(disk_of_b());
  CHECK(made.next == placement::verdict::unlisted);
  CHECK(made.original.value_or("") == "d:1");
}

TEST_CASE("placement: a copy that has run as a move may join anew after a restart") {
  directory_facts copy = disk_of_b();
  copy.is_copy = true;
  copy.original = "b:1";
  copy.address = "d:1";
  CHECK(new_start({"a:1", "b:1", "c:1", "d:1"}, "d:1").decide(copy).next == placement::verdict::copy);
  CHECK(new_start({"a:1", "b:1", "c:1"}, "b:1").decide(copy).next == placement::verdict::unlisted);
}

// --- list_keeper

// Member 1 leads with `list`. Every member has reported that list, and has the mark `listed`.
class leader final : list_keeper::owner {
 public:
  leader(const names& members, const names& list)
      : own(status_of(1, listing(members))), keeper_(listing(list), *this) {
    own.role = role::leader;
    for (const auto& [id, address] : listing(members)) {
      healthy.insert(node_id(id));
      record.lists[id] = list;
      record.marks[address] = list_mark::listed;
    }
  }

  void pass(std::chrono::seconds time) {
    for (const list_keeper::instant end = now_ + time; now_ < end; now_ += 250ms) {
      if (const std::string bytes = encode(record); bytes != stored_.bytes)
        stored_ = {stored_.revision + 1, bytes};
      keeper_.step(stored_, own, false, now_);
    }
  }

  node_status own;
  list_record record;
  std::set<node_id> healthy;
  names removed, delays;

 private:
  void store_list(const stored_list& next) override {
    record = decode_list_record(next.bytes).value_or(list_record());
  }
  void remove_member(const member& who) override {
    CHECK(record.marks[who.address] == list_mark::leaving);
    removed.push_back(who.address);
    std::erase(own.members.incoming, who);
  }
  void on_delayed_removal(const std::string& why) override { delays.push_back(why); }
  std::set<node_id> healthy_peers() override { return healthy; }

  list_keeper keeper_;
  stored_list stored_;
  list_keeper::instant now_{0};
};

TEST_CASE("list keeper: dead members leave first, and the leader last") {
  leader first({"a:1", "b:1", "c:1", "d:1"}, {"b:1"});
  first.healthy.erase(node_id(4));
  first.pass(list_keeper::settling_time - 1s);
  CHECK(first.removed.empty());
  first.pass(10s);
  CHECK(first.removed == names{"d:1", "c:1", "a:1"});
  CHECK(first.delays.empty());
}

TEST_CASE("list keeper: a member that an operator has added stays") {
  leader first({"a:1", "b:1", "c:1", "d:1"}, {"a:1", "b:1", "c:1"});
  first.record.marks.erase("d:1");
  first.pass(60s);
  CHECK(first.removed.empty());
  CHECK(first.delays.empty());
}

TEST_CASE("list keeper: the leader says once what delays a removal") {
  leader first({"a:1", "b:1", "c:1", "d:1"}, {"a:1", "b:1", "c:1"});
  const list_record agreed = first.record;
  std::string cause;
  SUBCASE("another list") {
    first.record.lists[2] = {"a:1", "b:1", "c:1", "d:1"};
    cause = "b:1 has another list";
  }
  SUBCASE("another list has a dead member") {
    first.record.lists[2] = {"a:1", "b:1", "c:1", "d:1"};
    first.healthy.erase(node_id(4));
    cause = "b:1 has another list";
  }
  SUBCASE("an older release") {
    first.record.lists.erase(3);
    cause = "c:1 reports no list";
  }
  SUBCASE("a listed member is down") {
    first.healthy.erase(node_id(2));
    cause = "b:1 is down";
  }
  first.pass(list_keeper::reporting_time - 1s);
  CHECK(first.delays.empty());
  first.pass(90s);
  CHECK(first.removed.empty());
  REQUIRE(first.delays.size() == 1);
  CHECK(first.delays[0].starts_with("CONFMAN_MEMBERS lacks d:1"));
  CHECK(first.delays[0].find(cause) != std::string::npos);

  first.record = agreed;
  first.healthy.insert(node_id(2));
  first.pass(list_keeper::settling_time + 2s);
  CHECK(first.removed == names{"d:1"});
}

TEST_CASE("list keeper: a running voter stays until its replacement has joined") {
  leader first({"a:1", "b:1", "c:1", "d:1"}, {"a:1", "b:1", "c:1", "e:1"});
  first.pass(60s);
  CHECK(first.removed.empty());
  REQUIRE(first.delays.size() == 1);
  CHECK(first.delays[0].find("e:1 has not joined") != std::string::npos);
  first.healthy.erase(node_id(4));
  first.pass(list_keeper::settling_time + 2s);
  CHECK(first.removed == names{"d:1"});
}

TEST_CASE("list keeper: a record of a later version or a cut one is not read") {
  const list_record record{{{1, {"a:1", "b:1"}}}, {{"b:1", list_mark::gone}}};
  std::string bytes = encode(record);
  CHECK(decode_list_record(bytes) == record);
  for (std::size_t size = 1; size < bytes.size(); ++size)
    CHECK_FALSE(decode_list_record(bytes.substr(0, size)));
  ++bytes[0];
  CHECK_FALSE(decode_list_record(bytes));
}

}  // namespace
}  // namespace list_rules
