// A client reads, writes and administers a partitioned cluster.
#include "served_hosts.hpp"

#include <asio/use_future.hpp>

#include "confman/lock.hpp"
#include "confman/setting.hpp"

#if defined(MAKE_CERTIFICATES)
#include "net/tls/certificates.hpp"
#endif

namespace confman::testing {
namespace {

TEST_CASE("client of hosts: the port is closed until the options open it") {
  founded_hosts hosts(1);
  failure why;
  client(patient({hosts.address(1)})).put("/a", "1", why);
  CHECK_ENDS(why, errc::not_allowed);
  CHECK_HAS(why.what, "options.clients");
}

TEST_CASE("client of hosts: key calls address the partitioned keys, also on a host without a replica") {
  served_hosts hosts(3, 1);
  client c(hosts.at(1));
  const partitioned_client keys(c);
  failure why;
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) {
    const std::string key = key_in(p);
    const partitioned_write_result first = keys.put(key, "1");
    CHECK((first.partition == p && first.versions.changes_of(p) == first.revision && !first.existed));
    CHECK(value_of(hosts[2].get(key, at_least(first.versions))) == "1");
    CHECK(c.compare_exchange(key, first.revision + 1, "x", why).previous_revision == first.revision);
    CHECK_ENDS(why, errc::compare_failed);
    const write_result second = c.update(key, one_more);
    CHECK(value_of(c.get(key, local)) == "2");
    CHECK(value_of(client(hosts.at(3)).get(key, at_least(second.at))) == "2");
  }
  CHECK(keys.timeline() == hosts[1].timeline());
  CHECK(c.seen() == version());
  CHECK(hosts[1].config().list("/").empty());

  const partitioned_commit_result both = keys.commit(in_two_partitions("3"));
  CHECK(both.versions.entries().size() == 2);
  transaction stale = in_two_partitions("4");
  CHECK(c.commit(stale.expect(key_in(3), 0), why).failed_key == key_in(3));
  CHECK_ENDS(why, errc::compare_failed);
  CHECK(c.erase(key_in(0)).existed);
  const partitioned_values read = keys.get_many({key_in(2), key_in(0), key_in(1)});
  CHECK(value_of(read.entries.at(0)) + value_of(read.entries.at(1)) + value_of(read.entries.at(2)) ==
        "3(none)3");
  CHECK(read.versions.includes(both.versions));

  c.put("/\xffk/a", "1", why);
  CHECK_ENDS(why, errc::key_not_a_path);
  CHECK(c.list("/").size() == socket_hosts::partitions - 1);
}

TEST_CASE("client of hosts: locks use the config space, and calls without a meaning fail with the remedy") {
  // get_at() needs history, because the host itself may write to the config space after the put.
  served_hosts hosts(1, 3, [](options& o) { o.history_bytes = 1 << 20; });
  client c(hosts.at(1)), config(hosts.at(1, true));
  const std::uint64_t revision = config.put("/a", "config").revision;
  c.put("/a", "partitioned");
  CHECK(value_of(hosts[1].config().get("/a")) + value_of(hosts[1].get("/a")) == "configpartitioned");
  CHECK(value_of(config.get_at("/a", revision)) == "config");
  CHECK(value_of(partitioned_client(config).get("/a")) == "partitioned");
  failure why;
  config.put("/shards", "x", why);
  CHECK_HAS(why.what, "shard map");

  collected<std::string> holders;
  const client_watch follower =
      c.watch_holder("/job", [&](const std::optional<map_entry>& e) { holders.add(value_of(e)); });
  const client_lock held = c.lock("/job", {.who = "me"});
  CHECK(value_of(hosts[1].config().holder("/job")) == "me");
  REQUIRE(holders.reaches(2));
  CHECK(holders.all().at(1) == "me");

  const auto refuses = [](const failure& error, const char* remedy) {
    CHECK_ENDS(error, errc::bad_option);
    CHECK_HAS(error.what, remedy);
  };
  transaction guarded;
  guarded.expect(held).put("/b", "1");
  c.commit(guarded, why);
  refuses(why, "fence()");
  config.commit(guarded);
  (void)c.get_at("/a", 1, why);
  refuses(why, "config_space");
  (void)c.list({.prefix = "/", .revision = 1}, why);
  refuses(why, "config_space");
  refuses(c.history("/a").error(), "config_space");
  refuses(c.diff(1, std::nullopt, "/").error(), "config_space");
  refuses(c.revert("/a", 1).error(), "config_space");
  refuses(c.oldest_revision().error(), "config_space");
  refuses(c.watch("/", 1, [](const change_batch&) {}).wait_until_begun().error(), "partitioned_client");
  refuses(c.transfer_leadership(1), "prefer_leader()");
  refuses(c.change_members({member_change()}), "remove_host()");
  refuses(c.take_snapshot().error(), "backup");
  transaction owned;
  c.commit(owned.owned_by(7).put("/c", "1"), why);
  CHECK_HAS(why.what, "owned_by()");

  served_cluster members(1);
  client of_map(patient({members.address(1)}));
  partitioned_client(of_map).put("/a", "1", why);
  refuses(why, "config_map");
  refuses(partitioned_client(of_map).status().error(), "config_map");
}

TEST_CASE("client of hosts: a put of a partitioned key that is a declared setting is refused") {
  struct {
    settings group;
    setting<int> workers{group, "/shop/workers", 4};
  } shop;
  const auto as_shop_host = [](options& o) { o.process.program = "shop"; };
  served_hosts hosts(1, 1, as_shop_host, [&](std::uint64_t, partitioned_map& map) {
    REQUIRE_GOOD(map.config().attach(shop.group));
  });
  REQUIRE(eventually([&] { return hosts[1].metrics().catalogs == 1; }));
  client c(hosts.at(1)), forcing(hosts.at(1));
  failure why;
  c.put("/shop/workers", "5", why);
  CHECK_ENDS(why, errc::bad_value);
  CHECK_HAS(why.what, "config_space");
  transaction t;
  c.commit(t.put("/shop/other", "1").put("/shop/workers", "5"), why);
  CHECK_ENDS(why, errc::bad_value);
  c.put("/shop/other", "not checked");
  command_line::skip_checks(forcing, control::skipped_checks::all);
  forcing.put("/shop/workers", "many");
  CHECK(hosts[1].get("/shop/workers").value_or(map_entry()).comment() == "(forced)");
  CHECK(c.erase("/shop/workers").existed);
}

TEST_CASE("client of hosts: lists have pages, limits and levels, and large values arrive whole") {
  served_hosts hosts(3, 1, [](options& o) { o.max_value_bytes = 4 << 20; });
  client c(hosts.at(1));
  const partitioned_client keys(c);
  constexpr std::size_t count = 6000;
  for (std::size_t first = 0; first < count; first += 1000) {
    transaction t;
    for (std::size_t i = first; i < first + 1000; ++i)
      t.put("/d/" + std::to_string(i / 2000) + "/" + std::to_string(10000 + i), std::string(100, 'v'));
    c.commit(t);
  }
  c.put("/d/top", "1");
  std::size_t pages = 0;
  std::vector<std::string> listed;
  c.list_pages({.prefix = "/d/"}, [&](const listing& page) {
    for (const map_entry& e : page.entries) listed.emplace_back(e.key());
    return ++pages != 0;
  });
  CHECK((listed.size() == count + 1 && pages > 3));
  CHECK(std::adjacent_find(listed.begin(), listed.end(), std::greater_equal<>()) == listed.end());
  for (const std::size_t limit : {std::size_t{1}, std::size_t{1024}, count - 1, count}) {
    const partitioned_list some = keys.list("/d/", {listed[0], limit});
    CHECK((some.entries.size() == limit && some.more == (limit != count)));
    CHECK(some.versions.entries().size() == socket_hosts::partitions);
  }
  const listing level = c.list({.prefix = "/d/", .keys_only = true, .one_level = true});
  CHECK(level.directories == std::vector<std::string>{"/d/0/", "/d/1/", "/d/2/"});
  CHECK((level.value_bytes == std::vector<std::uint64_t>{1} && level.entries.at(0).value().empty()));
  CHECK(c.list({.prefix = "/d/", .start_after = "/d/0/", .limit = 2, .one_level = true}).truncated);
  CHECK_FALSE(c.list({.prefix = "/d/", .limit = 4, .one_level = true}).truncated);

  const told seen;
  const client_watch watch = keys.watch({.prefixes = {"/large/"}}, seen.function());
  const std::string large(3 << 20, 'x');
  std::vector<std::string> names;
  for (partition_id p = 0; p < 3; ++p) c.put(names.emplace_back(key_in(p, "/large/")), large);
  CHECK(bool(value_of(c.get(names[1])) == large));
  CHECK(bool(value_of(keys.get_many(names).entries.at(2)) == large));
  CHECK(c.list("/large/").size() == 3);
  REQUIRE(seen.reaches(3));
  CHECK(bool(seen.values().at(names[0]).at(0) == large));
  CHECK(keys.get_many({listed.begin(), listed.begin() + 4000}).entries.size() == 4000);
  CHECK(keys.get_many(std::vector<std::string>(400, "/" + std::string(400, 'k'))).entries.size() == 400);
}

TEST_CASE("client of hosts: partitioned_client lists and watches with the arguments of partitioned_map") {
  served_hosts hosts(1, 1);
  client c(hosts.at(1));
  const partitioned_client keys(c);
  const partitioned_write_result first = keys.put("/k/old", "1");
  failure why;
  const partitioned_list before = keys.list("/k/", linearizable, why);
  CHECK((before.entries.size() == 1 && !why));
  CHECK(keys.async_list("/k/", at_least(first.versions), asio::use_future).get().entries.size() == 1);

  CHECK_FALSE(keys.get("/k/old", at_least(first.at), why));
  CHECK_ENDS(why, errc::bad_option);
  CHECK(keys.list("/k/", at_least(first.at), why).entries.empty());
  CHECK_HAS(why.what, "a single version");

  keys.put("/k/between", "2");
  const told resumed, fresh;
  const client_watch after_list = keys.watch("/k/", before.versions, resumed.function());
  const client_watch from_now = keys.watch("", fresh.function());
  REQUIRE_GOOD(from_now.wait_until_begun().error());
  keys.put("/k/new", "3");
  REQUIRE(resumed.reaches(2));
  CHECK((resumed.values().contains("/k/between") && !resumed.values().contains("/k/old")));
  CHECK(eventually([&] { return fresh.values().contains("/k/new"); }));
}

TEST_CASE("client of hosts: an administrator sees the cluster's health, and begins changes") {
  served_hosts hosts(3, 2);
  client c(hosts.at(1));
  const partitioned_client keys(c);
  REQUIRE(eventually([&] { return command_line::hosts(c).value.health.healthy(); }));
  const result<partitioned_status> second = keys.status(2);
  REQUIRE_GOOD(second.error());
  CHECK((second->id == node_id(2) && second->shards == hosts[2].status().shards));
  CHECK(c.metrics()->cluster.value_or(cluster_summary()).hosts.size() == 3);
  CHECK(command_line::status(c, hosts.address(3), {}).value.partitions == socket_hosts::partitions);

  using action = shard_change::action;
  CHECK_ENDS(command_line::change_hosts(c, {.what = action::drain, .host = node_id(9)}).error,
             errc::not_a_member);
  REQUIRE_GOOD(command_line::change_hosts(c, {.what = action::drain, .host = node_id(3)}).error);
  CHECK(hosts.logs("asks to drain host 3"));
  CHECK(eventually([&] { return replicas_on(command_line::hosts(c).value.shards, node_id(3)) == 0; }, 60s));
}

#if defined(MAKE_CERTIFICATES)

TEST_CASE("client of hosts: roles limit the partitioned keys, and the certificate names the actor") {
  const authority ca("1 2 3 billing/ann");
  served_hosts hosts(3, 1, [&](options& o) {
    o.tls = ca.member(o.self);
    o.clients.plain.reset();
    o.clients.roles["billing"] = {.read = {"/billing", "/shared"}, .write = {"/billing"}};
  });
  client_options o = hosts.at(1);
  o.tls = ca.of("client-billing-ann");
  client c(o);
  const partitioned_client keys(c);
  failure why;
  for (partition_id p = 0; p < 3; ++p) {
    const std::string key = key_in(p, "/billing/");
    const write_result first = c.put(key, "1"), second = c.put(key, "2");
    CHECK((!first.existed && second.previous_revision == first.revision));
    CHECK(c.compare_exchange(key, first.revision, "3", why).previous_revision == second.revision);
    CHECK_ENDS(why, errc::compare_failed);
    const write_result third = c.compare_exchange(key, second.revision, "3");
    CHECK(hosts[2].get(key, linearizable).value_or(map_entry()).actor() == "billing/ann");
    CHECK(c.erase(key).previous_revision == third.revision);
    CHECK_FALSE(c.erase(key).existed);
  }
  transaction mine, hidden, foreign, other;
  c.commit(mine.note("bob", "why").put(key_in(1, "/billing/"), "1").put(key_in(2, "/billing/"), "1"));
  for (const map_entry& e : c.list("/billing/")) CHECK((e.actor() == "billing/ann" && e.comment() == "why"));

  hidden.expect_value("/secret", "guess").put("/billing/a", "1");
  foreign.expect_present("/billing/none").otherwise(other.put("/shared/a", "1"));
  const auto denied = [&why] { return std::exchange(why, {}).code == errc::not_allowed; };
  CHECK((c.commit(hidden, why), denied()));
  CHECK((c.commit(foreign, why), denied()));
  CHECK((c.put("/shared/a", "1", why), denied()));
  CHECK(((void)c.get("/secret", why), denied()));
  CHECK(((void)c.list("/", why), denied()));
  CHECK(((void)keys.get_many({"/shared/a", "/secret"}, why), denied()));
  CHECK_ENDS(keys.watch({.keys = {"/shared/a", "/secret"}}, [](const auto&) {}).wait_until_begun().error(),
             errc::not_allowed);
  const result<partitioned_status> shown = keys.status();
  REQUIRE(shown);
  CHECK((!shown->shards.shards.empty() && !shown->shards.founders.at(0).incarnation));
  CHECK(c.metrics()->cluster);
  CHECK_ENDS(command_line::change_hosts(c, {}).error, errc::not_allowed);
  CHECK_ENDS(c.backup(ca / "backup"), errc::not_allowed);
  CHECK(hosts[1].list("/shared/", linearizable).entries.empty());
}

#endif

}  // namespace
}  // namespace confman::testing
