// Readers, clients' leases and safe changes use the config space of hosts that have opened their ports.
#include "hosts.hpp"

#include "confman/detail/config_map/control_access.hpp"
#include "confman/lock.hpp"
#include "confman/reader.hpp"
#include "confman/setting.hpp"
#include "net/client/harness.hpp"

namespace confman::testing {
namespace {

struct shop_settings {
  settings group;
  setting<int> workers{group, "/shop/workers", 4, {.min = 1}};
};

transaction putting(std::string_view key, std::string_view value) {
  transaction t;
  t.put(key, value);
  return t;
}

void open_port(options& o) {
  o.clients.plain = client_role::everything();
}

void as_shop(options& o) {
  open_port(o);
  o.process = {.program = "shop", .name = "host-" + std::to_string(o.self)};
}

// The settings precede the hosts, which therefore end first.
struct shop_hosts {
  explicit shop_hosts(void (*change)(options&)) {
    hosts.change = change;
    hosts.before_start = [this](std::uint64_t id, partitioned_map& map) {
      REQUIRE_GOOD(map.config().attach(values[id].group));
    };
    hosts.start_founders();
  }
  [[nodiscard]] bool all_show(const std::function<bool(const metrics&)>& holds) {
    return eventually(
        [&] { return holds(hosts[1].metrics()) && holds(hosts[2].metrics()) && holds(hosts[3].metrics()); },
        40s);
  }
  template <class Request>
  result<typename Request::answer> ask(std::uint64_t id, Request request) {
    const auto done = std::make_shared<std::promise<result<typename Request::answer>>>();
    control_access::ask(hosts[id].config(), std::move(request), "ann",
                        [done](result<typename Request::answer> got) { done->set_value(std::move(got)); });
    return done->get_future().get();
  }
  // Starts a rollout on this host, and waits until the host has the promoted value.
  void roll_out(std::uint64_t id, int workers) {
    REQUIRE(eventually([&] { return ask(id, control::summarize_fleet{})->complete; }, 40s));
    const rollout::plan stages{.stages = {{rollout::stage_kind::count, 1}}, .bake_ms = 1000};
    const std::string items = putting("/shop/workers", std::to_string(workers)).encoded();
    const auto started = ask(id, control::start_rollout{items, stages, 78});
    REQUIRE_GOOD(started.error());
    const auto now = [&] {
      return ask(id, control::list_rollouts{started->rollouts.at(0).id})->rollouts.at(0);
    };
    REQUIRE(eventually([&] { return rollout::has_ended(now().state); }, 60s));
    CHECK_MESSAGE(now().state == rollout::phase::promoted, now().reason);
    CHECK(eventually([&] { return *values[id].workers == workers; }));
  }

  std::map<std::uint64_t, shop_settings> values;
  socket_hosts hosts;
};

TEST_CASE("config(): a host's port is closed to readers until its options open it") {
  founded_hosts hosts(1);
  reader copy({.addresses = {hosts.address(1)}});
  REQUIRE_GOOD(copy.start());
  REQUIRE(eventually([&] { return copy.status().problem.code == errc::not_allowed; }));
  CHECK_HAS(copy.status().problem.what, "options.clients.plain");

  options o = hosts.options_of(1);
  o.clients.roles["web"] = {};
  CHECK_HAS(partitioned_map(o).start().what, "options.tls is not");
}

TEST_CASE("config(): a relay and its reader follow the hosts, and the reader's lock outlasts all restarts") {
  shop_settings of_reader;
  founded_hosts hosts(3, 3, open_port);
  hosts[1].config().put("/shop/workers", "5");
  const std::string relay_address = free_address();
  reader relay({.addresses = {hosts.address(1)}, .cluster = "test", .listen = relay_address});
  reader copy({.addresses = {relay_address}, .cluster = "test"});
  REQUIRE_GOOD(copy.attach(of_reader.group));
  for (reader* const each : {&relay, &copy}) {
    REQUIRE_GOOD(start_until_ready(*each, 40s));
    CHECK(each->list("/").size() == 1);
    CHECK(each->as_map().timeline() == hosts[1].timeline());
  }
  CHECK(*of_reader.workers == 5);
  failure why;
  relay.put("/shards", "x", why);
  CHECK_ENDS(why, errc::bad_option);
  CHECK_HAS(why.what, "shard map");

  const held_lock held = relay.lock("/locks/job", {.time_to_live = 30s, .who = "relay"});
  for (std::uint64_t id = 1; id <= 3; ++id) {
    hosts.restart(id);
    CHECK(value_of(hosts[id].config().holder("/locks/job")) == "relay");
  }
  relay.put("/shop/workers", "6");
  CHECK(eventually([&] { return *of_reader.workers == 6; }, 40s));
  CHECK(value_of(hosts[2].config().get("/shop/workers", linearizable)) == "6");
  CHECK_FALSE(hosts[2].get("/shop/workers", linearizable));
  CHECK(held.still_held());
}

TEST_CASE("config(): hosts that name their program validate writes, and finish a rollout after a failover") {
  shop_hosts shop(as_shop);
  REQUIRE(shop.all_show(
      [](const metrics& m) { return m.format == 3 && m.live_processes == 3 && m.catalogs == 1; }));
  CHECK_ENDS(shop.hosts[2].config().check(putting("/shop/workers", "0")), errc::bad_value);
  reader copy({.addresses = {shop.hosts.address(2)}});
  REQUIRE_GOOD(copy.start());
  failure why;
  copy.put("/shop/workers", "5oo", why);
  CHECK_ENDS(why, errc::bad_value);

  const rollout::plan stages{.stages = {{rollout::stage_kind::count, 1}}, .bake_ms = 1000};
  rollout::plan forcing = stages;
  forcing.forced = true;
  const std::uint64_t leader = shop.hosts.config_leader(), other = leader % 3 + 1;
  REQUIRE(eventually([&] { return shop.ask(other, control::summarize_fleet{})->complete; }));
  transaction reserved = putting("/shop/workers", "8");
  why = shop.ask(other, control::start_rollout{reserved.put("/shards", "x").encoded(), forcing, 76}).error();
  CHECK_HAS(why.what, "shard map");
  const auto started =
      shop.ask(other, control::start_rollout{putting("/shop/workers", "8").encoded(), stages, 77});
  REQUIRE_GOOD(started.error());
  const auto now = [&] {
    return shop.ask(other, control::list_rollouts{started->rollouts.at(0).id})->rollouts.at(0);
  };
  REQUIRE(eventually([&] { return now().stage_index == 2; }, 40s));
  shop.hosts.destroy(leader);
  REQUIRE(eventually([&] { return rollout::has_ended(now().state); }, 60s));
  CHECK_MESSAGE(now().state == rollout::phase::promoted, now().reason);
  CHECK(eventually([&] { return *shop.values[other].workers == 8; }));
  CHECK(eventually([&] { return shop.ask(other, control::summarize_fleet{})->left == 1; }));
}

TEST_CASE("config(): hosts that name their program quiesce, also after a rollout") {
  shop_hosts shop(as_shop);
  REQUIRE(shop.all_show([](const metrics& m) { return m.live_processes == 3 && m.catalogs == 1; }));
  // The hosts confirm their state once a second during a rollout, so a longer rest shows that they have
  // ended.
  const auto rests = [&] {
    auto awake_at = std::chrono::steady_clock::now();
    return eventually(
        [&] {
          const auto now = std::chrono::steady_clock::now();
          for (std::uint64_t id = 1; id <= 3; ++id)
            if (shop.hosts[id].status().awake != 0) awake_at = now;
          return now - awake_at > 1500ms;
        },
        40s);
  };
  CHECK(rests());
  shop.roll_out(1, 8);
  CHECK(rests());
}

TEST_CASE("config(): locks, elections, history, readers and rollouts outlast the replacement of the leader") {
  shop_settings of_reader;
  shop_hosts shop(as_shop);
  socket_hosts& hosts = shop.hosts;
  REQUIRE(shop.all_show([](const metrics& m) { return m.live_processes == 3 && m.catalogs == 1; }));
  const std::uint64_t old = hosts.config_leader(), other = old % 3 + 1;
  const std::uint64_t good = hosts[old].config().put("/shop/workers", "5").revision;
  hosts[old].config().put("/shop/workers", "6");
  reader copy({.addresses = {hosts.address(old)}, .cluster = "test"});
  REQUIRE_GOOD(copy.attach(of_reader.group));
  REQUIRE_GOOD(start_until_ready(copy, 40s));
  const held_lock kept = hosts[other].config().lock("/locks/kept", {.time_to_live = 60s, .who = "other"});
  held_lock leaving = hosts[old].config().lock("/locks/job", {.time_to_live = 60s});
  const std::uint64_t fence = leaving.fence();

  hosts.start_ready(4);
  std::atomic<std::uint64_t> next_fence{0};
  const elected successor(hosts[4].config(), "/locks/job", 60s, [&](const term_of_office& term) {
    next_fence = term.fence();
    while (term.wait_for(1h)) {
    }
  });
  CHECK(value_of(hosts[4].config().holder("/locks/kept")) == "other");
  CHECK(next_fence == 0);
  leaving.release();
  REQUIRE_GOOD(hosts[other].remove_host(old));
  hosts.destroy(old);
  CHECK(eventually([&] { return next_fence > fence; }, 40s));

  const result<transaction> undo = hosts[4].config().revert("/shop/workers", good);
  REQUIRE_GOOD(undo.error());
  hosts[4].config().commit(*undo);
  CHECK(eventually([&] { return *of_reader.workers == 5; }, 40s));
  shop.roll_out(4, 8);
  CHECK(eventually([&] { return *of_reader.workers == 8; }, 40s));
  CHECK(kept.still_held());
}

TEST_CASE("config(): an existing cluster keeps the format of 0.2.0 until it is upgraded") {
  shop_hosts shop([](options&) {});
  shop.hosts[1].config().put("/shop/workers", "5");
  CHECK(shop.all_show([](const metrics& m) { return m.format == 2 && !m.awaits_upgrade; }));
  shop.hosts.change = as_shop;
  shop.hosts.destroy(2);
  shop.hosts.start(2);
  CHECK(shop.hosts.logs("confman upgrade"));
  CHECK(shop.all_show([](const metrics& m) { return m.format == 2; }));
  REQUIRE_GOOD(shop.ask(2, control::upgrade{}).error());
  CHECK(shop.all_show(
      [](const metrics& m) { return m.format == 3 && m.catalogs == 1 && m.live_processes == 1; }));

  // The durable history needs no options.history_bytes, and a snapshot keeps it beside the shard map.
  const std::uint64_t good = shop.hosts[3].config().put("/shop/workers", "6").revision;
  shop.hosts[3].config().put("/shop/workers", "7");
  REQUIRE_GOOD(shop.hosts[3].config().take_snapshot().error());
  shop.hosts.restart(3);
  const result<transaction> undo = shop.hosts[3].config().revert("/shop/workers", good);
  REQUIRE_GOOD(undo.error());
  shop.hosts[3].config().commit(*undo);
  CHECK(eventually([&] { return *shop.values[1].workers == 6; }));
}

}  // namespace
}  // namespace confman::testing
