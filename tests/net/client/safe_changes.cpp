// Members that name their program validate clients' writes, share their rows and drive rollouts.
#include "net/client/shorthands.hpp"

#include "confman/detail/client/command_line.hpp"
#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/node/control_bridge.hpp"
#include "confman/reader.hpp"
#include "confman/scope.hpp"
#include "confman/setting.hpp"

namespace confman::testing {
namespace {

struct billing_settings {
  settings group;
  setting<int> workers{group, "/billing/workers", 4, {.min = 1}};
};

void as_billing(options& o) {
  o.process = {.program = "billing", .name = "member-" + std::to_string(o.self), .closed = {"/billing/"}};
}

// The settings precede the maps, which therefore end first.
struct billing_cluster {
  explicit billing_cluster(const std::function<void(options&)>& change = as_billing) : files(3, change) {}

  void start(const options& o) {
    maps[o.self] = std::make_unique<config_map>(o);
    REQUIRE_GOOD(maps[o.self]->attach(values[o.self].group));
    REQUIRE_GOOD(maps[o.self]->start());
  }
  void start_all() {
    for (std::uint64_t id = 1; id <= 3; ++id) start(files.options_of(id));
  }
  [[nodiscard]] bool all_show(const std::function<bool(const metrics&)>& holds) {
    return eventually(
        [&] {
          return std::all_of(maps.begin(), maps.end(), [&](auto& m) { return holds(m.second->metrics()); });
        },
        40s);
  }
  [[nodiscard]] client_options at(std::uint64_t id) const { return only_at({files.address(id)}); }

  tcp_cluster files;
  std::map<std::uint64_t, billing_settings> values;
  std::map<std::uint64_t, std::unique_ptr<config_map>> maps;
};

failure put_workers(client& through, const std::string& value) {
  failure why;
  through.put("/billing/workers", value, why);
  return why;
}

TEST_CASE("safe changes: every member refuses a typing error from its first moment, also a reader's") {
  billing_cluster c;
  c.start_all();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    client through(c.at(id));
    const failure why = put_workers(through, "5oo");
    CHECK_ENDS(why, errc::bad_value);
    CHECK_HAS(why.what, "billing");
    CHECK(c.maps[id]->metrics().refused_writes == 1);
    CHECK(through.metrics()->format == 3);
    CHECK_FALSE(put_workers(through, "5"));
  }
  transaction t, scoped;
  t.put("/billing/workers", "0");
  scoped.put("/workers", "0");
  CHECK_ENDS(c.maps[1]->check(t), errc::bad_value);
  CHECK_ENDS(c.maps[1]->scope("/billing").check(scoped), errc::bad_value);

  billing_settings of_reader;
  reader copy({.addresses = {c.files.address(2)}, .process = {.program = "billing"}});
  REQUIRE_GOOD(copy.attach(of_reader.group));
  REQUIRE_GOOD(start_until_ready(copy, 40s));
  failure why;
  copy.put("/billing/workers", "5oo", why);
  CHECK_ENDS(why, errc::bad_value);
  CHECK_ENDS(copy.scope("/billing").check(scoped), errc::not_a_member);
  CHECK(c.all_show([](const metrics& m) { return m.live_processes == 4; }));

  c.maps[1]->commit(t);  // The host's own write is not validated.
  CHECK(c.all_show([](const metrics& m) { return m.refused_settings == 1 && m.refusing_processes == 4; }));
  client forcing(c.at(3));
  command_line::skip_checks(forcing, control::skipped_checks::all);
  CHECK_FALSE(put_workers(forcing, "5oo"));
  CHECK(forcing.get("/billing/workers").value().comment() == "(forced)");

  c.maps.erase(3);
  client asking(c.at(1));
  CHECK(eventually([&] { return command_line::ask(asking, control::summarize_fleet{})->left == 1; }));
}

TEST_CASE("safe changes: a strict process is unhealthy while a rule across two settings is broken") {
  static settings group;
  static const setting<int> high{group, "/high", 90};
  static const setting<int> low{group, "/low", 10, {.check = [](const int& n) -> std::string {
                                  return n > 10 && n > *high ? "above" : "";
                                }}};
  tcp_cluster files(1, [](options& o) { o.process = {.program = "billing", .strict = true}; });
  config_map map(files.options_of(1));
  REQUIRE_GOOD(map.attach(group));
  REQUIRE_GOOD(map.start());
  map.put("/low", "50");
  REQUIRE(eventually([&] { return *low == 50 && map.metrics().live_processes == 1; }));
  CHECK(map.metrics().unhealthy_processes == 0);
  map.put("/high", "20");
  CHECK(eventually([&] { return map.metrics().unhealthy_processes == 1; }));
  map.put("/high", "60");
  CHECK(eventually([&] { return map.metrics().unhealthy_processes == 0; }));
}

TEST_CASE("safe changes: the command line prepares its write at the leader, if it has that address") {
  served_cluster cluster;
  // Each client ranks its addresses at random. It takes the leader only when that one's welcome has arrived.
  for (int i = 0; i < 10; ++i) {
    client c(patient({cluster.address(1), cluster.address(2), cluster.address(3)}));
    REQUIRE(eventually([&] {
      const auto [error, serving] = command_line::prepare_write(c);
      return !error && serving.member == serving.leader;
    }));
    CHECK(c.status()->address == cluster.address(cluster.leader()));
  }
  client of_follower(patient({cluster.address(cluster.follower())}));
  REQUIRE_GOOD(command_line::prepare_write(of_follower).error);
  CHECK(of_follower.put("/k", "v").revision != 0);
}

TEST_CASE("safe changes: check() accepts nothing before the member's own catalog is stored") {
  billing_cluster c;
  transaction good, bad;
  good.put("/billing/workers", "5");
  bad.put("/billing/workers", "5oo");
  c.start(c.files.options_of(1));
  CHECK_ENDS(c.maps[1]->check(bad), errc::busy);
  c.start(c.files.options_of(2));
  c.start(c.files.options_of(3));
  CHECK(eventually([&] { return c.maps[1]->check(bad).code == errc::bad_value; }, 40s));
  CHECK_FALSE(c.maps[1]->check(good));
}

TEST_CASE("safe changes: a cluster has none until it opts in, and then waits for its upgrade") {
  collected<failure> events;
  billing_cluster c([&](options& o) {
    o.on_event = [&](const failure& what) {
      if (what.code == errc::format_unsupported) events.add(what);
    };
  });
  c.start_all();
  client through(c.at(1));
  CHECK_FALSE(put_workers(through, "5oo"));
  CHECK(c.all_show([](const metrics& m) { return m.refused_settings == 1; }));
  CHECK(c.all_show([](const metrics& m) { return m.format == 1 && !m.awaits_upgrade && m.catalogs == 0; }));
  CHECK(events.size() == 0);

  c.maps.clear();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    options o = c.files.options_of(id);
    if (id == 2) as_billing(o);
    o.clients.enabled = id != 2;
    c.start(o);
  }
  CHECK_HAS(once_reached(events, 1)[0].what, "confman upgrade");
  CHECK(c.maps[2]->metrics().awaits_upgrade);
  CHECK_FALSE(put_workers(through, "6oo"));
  REQUIRE_GOOD(command_line::ask(through, control::upgrade{}).error());
  CHECK(c.all_show([](const metrics& m) {
    return m.format == 3 && !m.awaits_upgrade && m.catalogs == 1 && m.live_processes == 1;
  }));
  CHECK_ENDS(put_workers(through, "7oo"), errc::bad_value);
  CHECK(events.size() == 1);
}

TEST_CASE("safe changes: a reader's catalog binds only if its role may declare") {
  for (const bool declares : {false, true}) {
    served_cluster cluster(1, [&](options& o) {
      o.process.program = "store";
      o.clients.plain = client_role{.read = {"/"}, .write = {"/"}, .declare = declares};
    });
    billing_settings values;
    reader copy({.addresses = {cluster.address(1)}, .process = {.program = "billing"}});
    REQUIRE_GOOD(copy.attach(values.group));
    REQUIRE_GOOD(copy.start());
    REQUIRE(eventually([&] { return cluster[1].metrics().catalogs == 2; }, 40s));
    client through(patient({cluster.address(1)}));
    CHECK((put_workers(through, "5oo").code == errc::bad_value) == declares);
    CHECK_ENDS(command_line::ask(through, control::upgrade{}).error(), errc::not_allowed);
  }
}

TEST_CASE("safe changes: a rollout survives the stop of its leader") {
  billing_cluster c;
  c.start_all();
  REQUIRE(c.all_show([](const metrics& m) { return m.live_processes == 3 && m.catalogs == 1; }));
  std::uint64_t leader = 0;
  REQUIRE(eventually([&] { return (leader = c.maps[1]->status().leader.value()) != 0; }));
  const std::uint64_t other = leader % 3 + 1;
  client through(c.at(other));
  transaction t;
  t.note("ann", "more workers").put("/billing/workers", "8");
  const auto started = command_line::ask(
      through, control::start_rollout{
                   t.encoded(), {.stages = {{rollout::stage_kind::count, 1}}, .bake_ms = 1500}, 77});
  REQUIRE_GOOD(started.error());
  const auto now = [&] {
    return command_line::ask(through, control::list_rollouts{started->rollouts.at(0).id})->rollouts.at(0);
  };
  REQUIRE(eventually([&] { return now().stage_index == 2; }, 40s));
  CHECK_FALSE(through.get("/billing/workers"));
  c.maps.erase(leader);
  REQUIRE(eventually([&] { return rollout::has_ended(now().state); }, 60s));
  CHECK_MESSAGE(now().state == rollout::phase::promoted, now().reason);
  CHECK(value_of(through.get("/billing/workers")) == "8");
}

TEST_CASE("safe changes: members with a custom transport store a catalog before the host's first write") {
  running_context loop;
  loopback_network network;
  std::map<std::uint64_t, billing_settings> values;
  std::vector<std::unique_ptr<memory_map>> maps;
  const auto ask = [&](any_config_map& map) {
    std::promise<result<control::catalog_list>> done;
    control_access::ask(map, control::list_catalogs{}, "",
                        [&](result<control::catalog_list> got) { done.set_value(std::move(got)); });
    return done.get_future().get();
  };
  for (std::uint64_t id = 1; id <= 3; ++id) {
    options o = memory_options(id, 3);
    as_billing(o);
    maps.push_back(std::make_unique<memory_map>(loop.io().get_executor(), o, network));
    CHECK_ENDS(ask(*maps.back()).error(), errc::stopped);
    REQUIRE_GOOD(maps.back()->attach(values[id].group));
    REQUIRE_GOOD(maps.back()->start());
  }
  maps[0]->put("/billing/workers", "5");
  maps[0]->put("/billing/workers", "6");
  CHECK(maps[0]->metrics().format == 3);
  CHECK(last_good(maps[0]->snapshot(), "/billing/workers").size() == 1);
  CHECK(
      eventually([&] { return maps[2]->metrics().live_processes == 3 && maps[2]->metrics().catalogs == 1; }));
  CHECK(ask(*maps[2])->catalogs.at(0).program == "billing");

  // A member without a majority must age, whether it has led or followed.
  control_bridge& bridge = *reader_access::node_that_calls(*maps[0])->bridge();
  CHECK(eventually([&] { return bridge.age() < 500ms; }));
  maps.resize(1);
  CHECK(eventually([&] { return bridge.age() > 1500ms; }));
}

TEST_CASE("safe changes: invalid process options keep a member from starting") {
  options o = memory_options();
  o.process = {.program = "billing", .closed = {"/billing"}};
  CHECK_ENDS(validate(o), errc::bad_option);
  CHECK_HAS(validate(o).what, "options.process.closed");
}

}  // namespace
}  // namespace confman::testing
