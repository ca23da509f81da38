// The hash of keys and the shard map: their bytes, and the rules of changes.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <map>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

shard_map map_of(std::uint64_t hosts, std::uint32_t partitions, std::uint32_t replicas) {
  std::vector<member> founders;
  for (std::uint64_t id = 1; id <= hosts; ++id) founders.push_back({node_id(id), incarnation_id(id + 100)});
  return found_shard_map(founders, partitions, replicas);
}

void finish_moves(shard_map& map) {
  for (shard& s : map.shards) finish_move(s);
}

// Between the active hosts: of the replicas, and of the leaders.
std::pair<int, int> widest_gaps(const shard_map& map) {
  std::vector<int> replicas, leaders;
  for (const shard_host& h : map.hosts) {
    if (h.state != host_state::active) continue;
    replicas.push_back(static_cast<int>(replicas_on(map, h.id)));
    leaders.push_back(0);
    for (const shard& s : map.shards) leaders.back() += s.leader == h.id ? 1 : 0;
  }
  const auto gap = [](const std::vector<int>& all) {
    return *std::max_element(all.begin(), all.end()) - *std::min_element(all.begin(), all.end());
  };
  return {gap(replicas), gap(leaders)};
}

// Bypasses the checks, as only a bug could.
void overwrite_shard_map(called_cluster& c, const shard_map& map) {
  noted_write& write = c.writes.emplace_back();
  write.command = encode(command_to_put(reserved_config_key, encode_shard_map(map)));
  write.deadline = c.at(1).now() + 500;
  c.at(1).wake_directory().submit(write);
  c.step(50);
}

}  // namespace

TEST_CASE("key hash: it never changes") {
  CHECK(key_hash("/billing/timeout_ms") == 0xEF53F7DAC3CC699Bu);
  CHECK(key_hash("/users/{\xc3\xa4}/name") == 0xE60A42A18E381BCDu);
  CHECK(partition_of("/billing/timeout_ms", 64) == 59);
  CHECK(partition_of("/billing/timeout_ms", 1000) == 934);
}

TEST_CASE("key hash: the first braces that hold something are the tag") {
  CHECK(hash_tag("/a/{b}/{c}") == "b");
  CHECK(hash_tag("/a}/{{b}}") == "{b");
  for (const char* key : {"/a", "/a/{b", "/a/{}/{b}", "/}{"}) CHECK(!hash_tag(key));
  CHECK(key_hash("/orders/{42}/total") == key_hash("/users/{42}"));
}

TEST_CASE("key hash: keys that are much alike spread evenly") {
  std::vector<int> keys(64);
  for (int i = 0; i < 32000; ++i) ++keys[partition_of("/users/" + std::to_string(i), 64)];
  CHECK(*std::min_element(keys.begin(), keys.end()) > 400);
  CHECK(*std::max_element(keys.begin(), keys.end()) < 600);
}

TEST_CASE("shard map: it has these bytes, and damage gives an error or another good map") {
  const auto number = [](char low, std::size_t size) {
    return std::string(1, low) + std::string(size - 1, '\0');
  };
  const std::string one = number(1, 4), host = number(1, 8);
  CHECK(encode_shard_map(map_of(1, 1, 3)) == "\1" + number(3, 4) + one + host + number(101, 8) + one + host +
                                                 '\0' + one + host + number(0, 5) + one + host +
                                                 number(0, 5));
  const shard_map map = *begin_change(map_of(4, 3, 2), {shard_change::action::drain, 0, node_id(2)});
  const std::string bytes = encode_shard_map(map);
  CHECK(*decode_shard_map(bytes) == map);
  CHECK(decode_shard_map("\3" + bytes.substr(1)).error().code == errc::format_unsupported);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    CHECK(!decode_shard_map(bytes.substr(0, at)));
    std::string damaged = bytes;
    damaged[at] ^= 2;
    const result<shard_map> other = decode_shard_map(damaged);
    if (other) CHECK(decode_shard_map(encode_shard_map(*begin_change(*other, {}))));
  }
}

TEST_CASE("shard map: a host that joins gets its share, and no more moves than that needs") {
  shard_map map = map_of(3, 64, 3);
  for (std::uint64_t id = 4; id <= 12; ++id) {
    add_host(map, node_id(id), true);
    std::size_t leaving = 0;
    for (const shard& s : map.shards) leaving += s.replicas.size() - 3;
    finish_moves(map);
    CHECK(leaving == replicas_on(map, node_id(id)));
    CHECK(widest_gaps(map).first <= 1);
    CHECK(widest_gaps(map).second <= 1);
  }
}

TEST_CASE("shard map: changes that can't be made are refused") {
  using action = shard_change::action;
  const auto refusal = [](const shard_map& map, action what, partition_id p, std::uint64_t host,
                          std::uint64_t to = 0) {
    return begin_change(map, {what, p, node_id(host), node_id(to)}).error().code;
  };
  const shard_map map = map_of(5, 2, 3);
  CHECK(refusal(map, action::move, 2, 1, 4) == errc::bad_change);
  CHECK(refusal(map, action::move, 0, 4, 5) == errc::not_a_member);
  CHECK(refusal(map, action::move, 0, 1, 9) == errc::not_a_member);
  CHECK(refusal(map, action::move, 0, 1, 1) == errc::already_a_member);
  CHECK(refusal(map, action::lead, 0, 4) == errc::not_a_member);
  CHECK(refusal(map, action::drain, 0, 9) == errc::not_a_member);
  const shard_map moving = *begin_change(map, {action::move, 0, node_id(1), node_id(4)});
  CHECK(*begin_change(moving, {action::move, 0, node_id(1), node_id(4)}) == moving);
  CHECK(refusal(moving, action::move, 0, 1, 5) == errc::change_in_flight);
  CHECK(refusal(moving, action::move, 0, 4, 1) == errc::change_in_flight);
  const shard_map removing = *begin_change(map, {action::remove, 0, node_id(5)});
  CHECK(refusal(removing, action::move, 0, 1, 5) == errc::bad_change);
  CHECK(refusal(removing, action::resume, 0, 5) == errc::bad_change);
  CHECK(refusal(map_of(3, 2, 3), action::drain, 0, 1) == errc::bad_change);
  CHECK(refusal(map_of(1, 2, 3), action::remove, 0, 1) == errc::last_voter);
  CHECK(mentions(begin_change(map, {action::recover}).error().what, "a recovery needs the hosts' answers"));
  shard_map worn = map;
  worn.shards[0].generations = max_generation;
  const failure last = begin_change(worn, move_of(0, 1, 4)).error();
  check_failure(last, errc::bad_change, "the maximum number of moves");
}

TEST_CASE("shard map: after any changes it keeps its rules, and a rebalance evens it out") {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    random_source random(seed);
    shard_map map = map_of(1 + random.below(6), 12, 1 + static_cast<std::uint32_t>(random.below(3)));
    const auto any_host = [&] { return node_id(1 + random.below(8)); };
    for (int i = 0; i < 40; ++i) {
      if (const node_id id = any_host(); !map.find(id)) add_host(map, id, i % 2 == 0);
      const auto partition = static_cast<partition_id>(random.below(12));
      const auto what = static_cast<shard_change::action>(random.below(7));
      const host_facts facts{{any_host()}, i % 3 == 0};
      if (result<shard_map> next = begin_change(map, {what, partition, any_host(), any_host()}, facts)) {
        CHECK(replicas_on(*next, facts.down[0]) == replicas_on(map, facts.down[0]));
        map = *next;
      }
      finish_move(map.shards[random.below(12)]);
      REQUIRE(decode_shard_map(encode_shard_map(map)));
    }
    finish_moves(map);
    map = *begin_change(map, {});
    finish_moves(map);
    CHECK(widest_gaps(map).first <= 1);
    CHECK(!replenish(map));
    for (const shard_host& h : map.hosts)
      CHECK((h.state == host_state::active || replicas_on(map, h.id) == 0));
  }
}

TEST_CASE("shard map: it has version 2 only while a partition restarts") {
  shard_map map = map_of(3, 2, 1);
  map.shards[1].moving = map.shards[1].restarting = true;
  const std::string bytes = encode_shard_map(map);
  CHECK(bytes[0] == 2);
  CHECK(*decode_shard_map(bytes) == map);
  CHECK(begin_change(map, {shard_change::action::move, 1, node_id(2), node_id(3)}).error().code ==
        errc::change_in_flight);
  CHECK(begin_change(map, {shard_change::action::remove, 0, node_id(2)}).error().code == errc::last_voter);
  map.shards[1].moving = false;
  CHECK(!decode_shard_map(encode_shard_map(map)));
  finish_moves(map);
  CHECK(encode_shard_map(map)[0] == 1);
}

TEST_CASE("shard map: a superseded replica never returns, and makes room if no other host is free") {
  shard_map map = map_of(2, 1, 2);
  shard& s = map.shards[0];
  s = {{{node_id(1), 0, true}, {node_id(2), 9}}, node_id(2), 9, true, true};
  finish_move(s);
  CHECK(!replenish(map));
  REQUIRE(s.replicas.size() == 2);
  CHECK((s.moving && is_superseded(s, s.replicas[0])));
  CHECK(encode_shard_map(map)[0] == 2);
  CHECK(!begin_change(map, {shard_change::action::drain, 0, node_id(2)}, {{}, true}));
  finish_move(s);
  CHECK(replenish(map));
  CHECK(s.find(node_id(1))->generation == 10);
  CHECK(encode_shard_map(map)[0] == 1);
}

TEST_CASE("shard map: no change gives a dead host a replica or a leadership") {
  using action = shard_change::action;
  const host_facts facts{{node_id(4)}};
  shard_map before = map_of(3, 24, 2);
  add_host(before, node_id(4), false);
  add_host(before, node_id(5), false);
  shard_map joined = before;
  add_host(joined, node_id(6), true, facts);
  CHECK(replicas_on(joined, node_id(4)) == 0);
  for (const action what : {action::drain, action::remove, action::rebalance})
    CHECK(replicas_on(*begin_change(before, {what, 0, node_id(1)}, facts), node_id(4)) == 0);

  before = map_of(5, 20, 3);
  for (const action what : {action::drain, action::remove, action::rebalance}) {
    const shard_map after = *begin_change(before, {what, 0, node_id(3)}, facts);
    for (partition_id p = 0; p < 20; ++p)
      CHECK((after.shards[p].leader != node_id(4) || before.shards[p].leader == node_id(4)));
  }
  // As in release 0.2.0, the operator may still prefer that host.
  const result<shard_map> preferred = begin_change(before, {action::lead, 2, node_id(4)}, facts);
  REQUIRE(preferred);
  CHECK(preferred->shards[2].leader == node_id(4));
}

TEST_CASE("shard map: with hosts of release 0.2.0, cancellations never lead back to earlier replicas") {
  using action = shard_change::action;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    random_source random(seed);
    shard_map map = map_of(5, 1, 3);
    std::vector<std::vector<shard_replica>> seen{map.shards[0].replicas};
    for (int i = 0; i < 60; ++i) {
      const action what =
          std::array{action::drain, action::remove, action::cancel, action::cancel}[random.below(4)];
      if (result<shard_map> next = begin_change(map, {what, 0, node_id(1 + random.below(5))})) map = *next;
      if (map.shards[0].replicas == seen.back()) continue;
      REQUIRE(std::find(seen.begin(), seen.end(), map.shards[0].replicas) == seen.end());
      seen.push_back(map.shards[0].replicas);
    }
  }
}

TEST_CASE("shard map: a host does not follow one that contradicts its earlier map or its disk") {
  calm_cluster c({.hosts = 2, .partitions = 2, .replicas = 1});
  shard_map map = c[1]->shards();
  SUBCASE("another number of partitions") {
    map.shards.pop_back();
    overwrite_shard_map(c, map);
    check_failure(c[1].failed, errc::bad_command, "its number of partitions has changed");
  }
  SUBCASE("a restart at a used revision") {
    map.shards[1] = {{{node_id(1), 0}}, node_id(1), 0, true, true};
    overwrite_shard_map(c, map);
    check_failure(c[1].events.at(0), errc::bad_command, "a revision that is already in use");
    CHECK(!c[1]->serves(1));
  }
  SUBCASE("an unknown replica") {
    (void)c[1].disk->run(disk_job(host_write{{replica_write::action::create, {group_of(1), 7}, {}}}));
    c.restart(1);
    c.step(50);
    check_failure(c[1].failed, errc::log_damaged, "the shard map has no record of that replica");
  }
}

TEST_CASE("shard map: a move whose answer is lost succeeds only if the map still shows it") {
  for (const bool moves_on : {false, true}) {
    CAPTURE(moves_on);
    calm_cluster c({.hosts = 5, .partitions = 1, .replicas = 1});
    const node_id asker(c.leader(meta_group) == node_id(5) ? 4 : 5);
    bool sent = false;
    c.loses = [&](const message& m) {
      sent = sent || (m.from == asker && (std::holds_alternative<forward_request>(m.body) ||
                                          std::holds_alternative<extended_forward_request>(m.body)));
      return sent && m.to == asker && group_of(m) == meta_group;
    };
    noted_change& call = c.begin(asker.value(), move_of(0, 1, 2));
    c.step(300);
    if (moves_on) REQUIRE(c.perform(2, move_of(0, 2, 3)).what == "");
    c.loses = nullptr;
    const failure outcome = c.await(call);
    CHECK(outcome.code == (moves_on ? make_error_code(errc::outcome_unknown) : std::error_code()));
    if (moves_on) CHECK(mentions(outcome.what, "may or may not be applied"));
  }
}
