// SWIM among relays: who is held for alive, suspect and dead, and what that costs.
#include <doctest/doctest.h>

#include "reader/gossip_network.hpp"

namespace gossip_test {
namespace {

// Runs the test on some networks of relays that know each other.
template <class Test>
void on_networks(std::size_t relays, Test test) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    network net(relays, seed);
    net.run(15s);
    REQUIRE(net.all_alive());
    test(net);
  }
}

gossip::message told(std::vector<gossip::rumour> rumours,
                     gossip::message_kind kind = gossip::message_kind::tell) {
  return {kind, confman::cluster_id(1), "teller:1", 0, "", std::move(rumours)};
}

TEST_CASE(
    "swim: relays find each other through a member, suspect nobody, and send about two messages a period") {
  on_networks(12, [](network& net) {
    net.messages = 0;
    net.run(30s);
    CHECK(net.suspected.empty());
    CHECK(net.messages < 12 * 30 * 2.4);
    CHECK(net[0].sample("/a", 100).size() == 12);
  });
}

TEST_CASE("swim: all learn of a death, the member too, and forget it in the end") {
  on_networks(8, [](network& net) {
    net.kill(3);
    CHECK(net.all_learn(3, health::dead, 25s));
    CHECK(net.buried.size() == 7);
    CHECK(net[1].sample("", 100).size() == 6);
    net.run(30s);
    CHECK(net[0].sample("", 100).size() == 7);
    CHECK(net.all_learn(3, std::nullopt, 120s));
    net.run(30s);
    CHECK(net.all_think(3, std::nullopt));
    CHECK(net[0].table().size() == 7);
  });
}

TEST_CASE(
    "swim: the last but one relay's death is noticed, and a member forgets relays of which nobody tells") {
  on_networks(2, [](network& net) {
    net.kill(2);
    CHECK(net.all_learn(2, health::dead, 20s));
    net.kill(1);
    net.run(62s);
    CHECK(net[0].table().size() == 0);
  });
}

TEST_CASE("swim: a peer that some can't reach, in one direction or both, is not even suspected") {
  on_networks(8, [](network& net) {
    net.cut = [](auto from, auto to) {
      return (from == 1 && to == 2) || (from == 3 && to == 2) || (from == 2 && to == 3);
    };
    net.run(60s);
    CHECK(net.suspected.empty());
  });
}

TEST_CASE("swim: a slow peer is suspected, refutes, and never dies") {
  on_networks(8, [](network& net) {
    const auto before = net[2].self().incarnation;
    net.delay = [](auto from, auto to) { return from == 2 || to == 2 ? 1200ms : 0ms; };
    net.run(60s);
    CHECK(!net.suspected.empty());
    CHECK(net[2].self().incarnation > before);
    CHECK(net.buried.empty());
  });
}

TEST_CASE("swim: on a network that is slow everywhere relays learn to wait") {
  on_networks(6, [](network& net) {
    net.delay = [](auto, auto) { return 900ms; };
    net.run(60s);
    CHECK(!net.suspected.empty());
    net.suspected.clear();
    net.run(30s);
    CHECK(net.suspected.empty());
    CHECK(net.buried.empty());
  });
}

TEST_CASE("swim: loss and repetition kill nobody") {
  on_networks(8, [](network& net) {
    net.loss_per_mille = net.repeats_per_mille = 150;
    net.run(80s);
    CHECK(!net.suspected.empty());
    CHECK(net.buried.empty());
  });
}

TEST_CASE("swim: a relay that stood still blames nobody for it") {
  on_networks(4, [](network& net) {
    net.delay = [](auto, auto) { return 20ms; };
    net.cut = [](auto from, auto to) { return from == 1 && to == 2; };  // so that it often waits for helpers
    for (int i = 0; i < 60; ++i) {
      net.freeze(1, 1200ms);
      net.run(1200ms + 10ms * i);
    }
    for (const auto& one : net.suspected) CHECK(one.second == network::address(1));
  });
}

TEST_CASE("swim: a deaf relay holds all for dead, and nobody believes it") {
  on_networks(8, [](network& net) {
    net.cut = [](auto, auto to) { return to == 5; };
    net.run(60s);
    CHECK(net[5].table().living().empty());
    net.cut = [](auto, auto) { return false; };
    net.run(40s);
    CHECK(net.all_alive());
    for (const auto& one : net.buried) CHECK((one.first == 5 || one.second == network::address(5)));
  });
}

TEST_CASE("swim: a relay that restarts wins over its earlier life, whether or not its death was noticed") {
  for (const auto away : {0s, 30s})
    on_networks(6, [&](network& net) {
      for (std::uint32_t depth = 2; depth < 8; ++depth) {
        net[4].describe("/old/", depth, 9);
        net.run(1s);
      }
      net.kill(4);
      net.run(away);
      net.start(4);
      net.run(15s);
      CHECK(net.all_alive());
      for (const std::size_t i : {1, 2, 3, 5, 6})
        CHECK(net[i].table().find("r:4")->who == gossip::source{"r:4", "", 1, 32});
    });
}

TEST_CASE("swim: a healed partition merges, without a death on either side") {
  gossip::duration apart{};
  bool member = true;
  SUBCASE("by calling the dead, without the member") {
    apart = 40s, member = false;
  }
  SUBCASE("through the member, when the sides have forgotten each other") {
    apart = 160s;
  }
  on_networks(8, [&](network& net) {
    if (!member) net.kill(0);
    net.cut = [](auto from, auto to) { return (from <= 4) != (to <= 4); };
    net.run(apart);
    CHECK(net[1].table().living().size() == 3);
    CHECK(net[1].table().size() == (member ? 3 : 7));
    net.cut = [](auto, auto) { return false; };
    net.run(45s);
    CHECK(net.all_alive());
    CHECK(net.buried.size() == 2 * 4 * 4);
  });
}

TEST_CASE("swim: a relay that leaves is not suspected first") {
  on_networks(10, [](network& net) {
    net[3].leave();
    net.flush(3);
    CHECK(net.all_learn(3, health::left, 5s));
    CHECK(net.buried.empty());
    CHECK(net[3].next_tick() == gossip::instant::max());
  });
}

TEST_CASE("swim: a member is asked as often by forty relays as by four") {
  for (const std::size_t relays : {4, 40}) {
    network net(relays, 1);
    net.run(10s);
    net.to_member = 0;
    net.run(60s);
    CHECK(net.to_member >= 4);
    CHECK(net.to_member <= 24);
  }
}

TEST_CASE("swim: only an offer that differs much is announced") {
  network net(2, 1);
  net.run(5s);
  const auto announced = [&](std::uint32_t depth, std::uint32_t room) {
    net[1].describe("", depth, room);
    net.run(3s);
    return net[2].table().find("r:1")->who == gossip::source{"r:1", "", depth, room};
  };
  CHECK(!announced(1, 17));
  CHECK(announced(1, 16));
  CHECK(announced(2, 15));
  CHECK(announced(2, 0));
  CHECK(announced(2, 1));
}

TEST_CASE("swim: a sample has living relays that hold the prefix, those with room first, and varies") {
  gossip::swim member(confman::cluster_id(1), "", 1, 0s);
  (void)member.receive(told({{{"full:1", "", 1, 0}, 1, health::alive},
                             {{"deep:1", "/a/", 3, 5}, 1, health::alive},
                             {{"shallow:1", "/", 1, 5}, 1, health::alive},
                             {{"narrow:1", "/a/b/", 1, 5}, 1, health::alive},
                             {{"undescribed:1", "", 0, 0}, 1, health::alive},
                             {{"suspect:1", "", 1, 5}, 1, health::suspect}}),
                       0s);
  std::string found;
  for (const gossip::source& one : member.sample("/a/", 9)) found += one.address + " ";
  CHECK(found == "shallow:1 deep:1 full:1 ");

  for (std::size_t i = 0; i < 30; ++i)
    (void)member.receive(told({{{network::address(i), "", 1, 5}, 1, health::alive}}), 0s);
  std::set<std::string> first;
  for (int i = 0; i < 300; ++i) first.insert(member.sample("", 2).at(0).address);
  CHECK(first.size() == 30);
}

TEST_CASE("swim: the table and each message are bounded, and a large table gets across in parts") {
  gossip::swim full(confman::cluster_id(1), "full:1", 1, 0s, {.max_sources = 200});
  const auto name = [](std::size_t i) { return std::string(500, 'h') + network::address(i); };
  for (std::size_t i = 0; i < 300; ++i)
    (void)full.receive(told({{{name(i), std::string(512, '/'), 1, 1}, 1, health::alive}}), 0s);
  CHECK(full.table().size() == 200);
  (void)full.receive(told({{{name(7), "", 0, 0}, 1, health::left}, {{"new:1", "", 1, 1}, 1, health::alive}}),
                     0s);
  CHECK(full.table().size() == 200);
  CHECK(full.table().health_of("new:1") == health::alive);

  gossip::swim other(confman::cluster_id(1), "other:1", 2, 0s);
  for (int i = 0; i < 40; ++i) {
    const std::string bytes = encode(*full.receive(told({}, gossip::message_kind::push), 0s));
    REQUIRE(bytes.size() <= gossip::max_message_bytes);
    (void)other.receive(*gossip::decode(bytes), 0s);
  }
  CHECK(other.table().size() == 201);

  gossip::message indirect_probe = told({}, gossip::message_kind::probe_for);
  indirect_probe.subject = "new:1";
  for (int i = 0; i < 200; ++i) (void)full.receive(indirect_probe, 0s);
  CHECK(full.take_outgoing().size() == 64);
}

// A relay whose only peer never answers, and of which it hears through another.
struct lonely_relay {
  void hear(std::uint64_t incarnation, health state) {
    (void)swim.receive(told({{{"peer:1", "", 1, 1}, incarnation, state}}), now);
  }
  health pass(gossip::duration time) {
    for (const gossip::instant end = now + time; now < end;) swim.tick(now += 50ms);
    return *swim.table().health_of("peer:1");
  }
  gossip::instant now{0};
  gossip::swim swim{confman::cluster_id(1), "me:1", 1, now};
};

TEST_CASE("swim: a probe that fails says nothing about a later incarnation") {
  lonely_relay relay;
  for (std::uint64_t incarnation = 1; incarnation < 20; ++incarnation) {
    relay.hear(incarnation, health::alive);
    REQUIRE(relay.pass(1s) == health::alive);
  }
  CHECK(relay.pass(2s) == health::suspect);
}

TEST_CASE("swim: where refutations have been slow, a suspect gets more time") {
  lonely_relay fresh, used;
  fresh.hear(1, health::suspect);
  CHECK(fresh.pass(13s) == health::dead);
  for (std::uint64_t incarnation = 1; incarnation < 5; ++incarnation) {
    used.hear(incarnation, health::suspect);
    REQUIRE(used.pass(8s) == health::suspect);
    used.hear(incarnation + 1, health::alive);
  }
  used.hear(5, health::suspect);
  CHECK(used.pass(13s) == health::suspect);
  CHECK(used.pass(25s) == health::dead);
}

TEST_CASE("swim: another cluster's gossip, and a probe for another relay, get no answer") {
  gossip::swim relay(confman::cluster_id(1), "me:1", 1, 0s);
  gossip::message probe = told({{{"teller:1", "", 1, 1}, 1, health::alive}}, gossip::message_kind::probe);
  probe.subject = "me:1";
  probe.cluster = confman::cluster_id(2);
  CHECK(!relay.receive(probe, 0s));
  CHECK(relay.table().size() == 0);
  probe.cluster = confman::cluster_id(1);
  CHECK(relay.receive(probe, 0s));
  probe.subject = "other:1";
  CHECK(!relay.receive(probe, 0s));
}

}  // namespace
}  // namespace gossip_test
