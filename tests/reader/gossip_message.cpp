#include <doctest/doctest.h>

#include "confman/detail/gossip/message.hpp"
#include "confman/detail/gossip/swim.hpp"
#include "confman/sim/detail/dice.hpp"

namespace gossip = confman::detail::gossip;

namespace {

gossip::message small_message() {
  return {gossip::message_kind::ack,
          confman::cluster_id(7),
          "a:1",
          9,
          "b:2",
          {{{"a:1", "/p", 2, 31}, 5, gossip::health::suspect}}};
}

}  // namespace

TEST_CASE("gossip bytes: the layout is that of docs/format/gossip.md") {
  using namespace std::string_literals;
  const std::string bytes =
      "\1\2\7\0\0\0\0\0\0\0\3\0\0\0a:1\11\0\0\0\0\0\0\0\3\0\0\0b:2\1\0\0\0"
      "\3\0\0\0a:1\2\0\0\0/p\2\0\0\0\37\0\0\0\5\0\0\0\0\0\0\0\1"s;
  CHECK(encode(small_message()) == bytes);
  CHECK(*gossip::decode(bytes) == small_message());
  CHECK(encoded_bytes(small_message().rumours[0]) == 30);
}

TEST_CASE("gossip bytes: what no confman sends is refused") {
  const auto refused = [](const std::string& bytes) {
    const auto got = gossip::decode(bytes);
    return !got && got.error().code == confman::errc::bad_frame;
  };
  const auto refused_with = [&](auto change) {
    gossip::message m = small_message();
    change(m);
    return refused(encode(m));
  };
  const std::string good = encode(small_message());
  for (std::size_t size = 0; size < good.size(); ++size) CHECK(refused(good.substr(0, size)));
  CHECK(refused(good + 'x'));
  CHECK(refused(good.substr(0, 32) + "\xff\xff\xff\xff" + good.substr(36)));  // the count
  CHECK(refused_with([](auto& m) { m.kind = gossip::message_kind{0}; }));
  CHECK(refused_with([](auto& m) { m.kind = gossip::message_kind{7}; }));
  CHECK(refused_with([](auto& m) { m.from = "a\n:1"; }));
  CHECK(refused_with([](auto& m) { m.subject.assign(513, 'a'); }));
  CHECK(refused_with([](auto& m) { m.rumours[0].who.address.clear(); }));
  CHECK(refused_with([](auto& m) { m.rumours[0].who.prefix.assign(513, '/'); }));
  CHECK(refused_with([](auto& m) { m.rumours[0].state = gossip::health{4}; }));
  CHECK(refused_with([](auto& m) { m.rumours[0].incarnation = gossip::max_incarnation + 1; }));
  CHECK(refused_with([](auto& m) { m.rumours.resize(2000, gossip::rumour(m.rumours[0])); }));
  CHECK(gossip::decode("\2" + good.substr(1)).error().code == confman::errc::protocol_mismatch);
}

TEST_CASE(
    "gossip bytes: whatever damaged bytes are accepted, a relay and a member go on saying what can be read") {
  confman::sim::detail::dice d(3);
  gossip::instant now{0};
  const gossip::swim_options options{.max_sources = 8};
  gossip::swim relay(confman::cluster_id(7), "b:2", 1, now, options),
      member(confman::cluster_id(7), "", 2, now, options);
  int accepted = 0;
  for (int i = 0; i < 10000; ++i) {
    gossip::message m = small_message();
    m.kind = static_cast<gossip::message_kind>(d.between(1, 6));
    m.subject = d.pick("a:1", "b:2", "");
    m.rumours.push_back({{d.pick("a:1", "b:2", "c:3"), "", 0, 0},
                         d.pick(d.below(9), gossip::max_incarnation),
                         static_cast<gossip::health>(d.below(4))});
    std::string bytes = encode(m);
    for (auto left = d.below(3); left > 0; --left) bytes[d.below(bytes.size())] = static_cast<char>(d.next());
    const auto got = gossip::decode(bytes);
    if (!got) continue;
    ++accepted;
    REQUIRE(encode(*got) == bytes);
    now += std::chrono::milliseconds(100);
    for (gossip::swim* one : {&relay, &member}) {
      if (const auto answer = one->receive(*got, now)) REQUIRE(gossip::decode(encode(*answer)));
      one->tick(now);
      for (const gossip::envelope& out : one->take_outgoing()) REQUIRE(gossip::decode(encode(out.body)));
      REQUIRE(one->table().size() <= 8);
    }
  }
  CHECK(accepted > 3000);
}
