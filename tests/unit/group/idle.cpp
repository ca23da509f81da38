// How often an idle member wakes, as a node runs it that sleeps until something is due.
#include <doctest/doctest.h>

#include <array>
#include <string>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

void as_delivered(group_options& o) {
  o.raft.heartbeat_ticks = 5;
  o.raft.election_ticks = 30;
}

// Members that sleep. Time is told to a group only when it wakes, before what woke it.
class sleepers {
 public:
  sleepers() : c_(as_delivered) {
    c_.tick(200);
    for (std::uint64_t id = 1; id <= 3; ++id) told_[id] = 0, sleep(id);
  }
  driven_cluster& cluster() { return c_; }
  void run(tick_count ticks) {
    for (const tick_count end = now_ + ticks; now_ < end;) {
      ++now_;
      for (std::uint64_t id = 1; id <= 3; ++id)
        if (up[id] && due_[id] <= now_) wake(id, [] {});
      for (bool more = true; more;) more = deliver();
    }
  }
  std::array<int, 4> wakes{};
  std::array<bool, 4> up{true, true, true, true};

 private:
  template <class Input>
  void wake(std::uint64_t id, Input&& input) {
    ++wakes[id];
    if (now_ > told_[id]) c_[id]->tick(now_ - told_[id]);
    told_[id] = now_;
    input();
    c_[id].settle();
    sleep(id);
  }
  void sleep(std::uint64_t id) { due_[id] = now_ + c_[id]->quiet_ticks(); }
  bool deliver() {
    std::vector<message> wire;
    for (std::uint64_t id = 1; id <= 3; ++id)
      for (message& m : std::exchange(c_[id].transport.sent, {})) wire.push_back(std::move(m));
    for (message& m : wire)
      if (up[m.to.value()] && up[m.from.value()])
        wake(m.to.value(), [&] { (void)c_[m.to.value()]->receive(std::move(m)); });
    return !wire.empty();
  }

  elected_cluster c_;
  tick_count now_ = 0;
  std::array<tick_count, 4> told_{}, due_{};
};

}  // namespace

TEST_CASE("an idle member wakes at most 25 times a second: the leader, and its followers") {
  sleepers s;
  s.run(10'000);  // 100 s of ticks of 10 ms
  CHECK(s.cluster()[1]->core().role() == role::leader);
  INFO("in 100 s: the leader " << s.wakes[1] << " times, its followers " << s.wakes[2] << " and "
                               << s.wakes[3]);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(s.wakes[id] <= 2500);
}

TEST_CASE("members that sleep notice a lost leader within two election timeouts, and write on") {
  sleepers s;
  s.run(97);
  s.up[1] = false;
  s.run(75);
  const bool second = s.cluster()[2]->core().role() == role::leader;
  CHECK((second || s.cluster()[3]->core().role() == role::leader));
  test_write w("/a", "1");
  s.cluster()[second ? 2 : 3]->submit(w);
  s.cluster()[second ? 2 : 3].settle();
  s.run(2);
  CHECK(w.ended_with({}));
}

TEST_CASE("a member without work, or one that has ended, still says how long it may sleep") {
  driven stranger(9, 0);
  CHECK(stranger->quiet_ticks() >= 1);
  stranger->tick(1000);
  CHECK(stranger->now() == 1000);
  driven asking(9, 0, [](group_options& o) { o.join.contacts = {node_id(1)}; });
  asking.tick();
  CHECK(asking.take<join_request>(1).size() == 1);
  const tick_count quiet = asking->quiet_ticks();
  CHECK(quiet > 1);
  asking->tick(quiet - 1);
  CHECK(asking.take<join_request>(1).empty());
  asking->tick();
  CHECK(asking.take<join_request>(1).size() == 1);
  asking->stop();
  CHECK(asking->quiet_ticks() >= 1);
}
