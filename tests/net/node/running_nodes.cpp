// Real nodes that share one configuration.
#include <optional>

#include "confman/client.hpp"
#include "confman/reader.hpp"
#include "harness.hpp"

namespace confman::testing {
namespace {

const variables development{{"CONFMAN_DEV", "1"}, {"CONFMAN_LISTEN", "127.0.0.1:0"}};

TEST_CASE("node: in development it logs an address at which a client changes its settings") {
  node_log log;
  settings own;
  auto workers = std::make_optional<setting<int>>(own, setting_key("/workers"), 4);
  option_sources from = log.sources(development, {"--confman-settings-prefix=/prod"});
  from.process.closed = {"/prod/"};
  const node dev(*read_node_config(from), own);
  CHECK(dev.kind() == node_kind::development);
  CHECK(dev.ready());
  CHECK(dev.as_reader() == nullptr);
  const std::string address = dev.map().members().incoming.at(0).address;
  CHECK(eventually([&] { return log.text().find("CONFMAN_ADDRESS=" + address) != std::string::npos; }));
  client remote(*read_client_options(log.sources({{"CONFMAN_ADDRESS", address}})));
  remote.put("/prod/workers", "8");
  CHECK(eventually([&] { return **workers == 8; }));
  failure refused;
  remote.put("/prod/wrokers", "8", refused);
  CHECK(refused.code == errc::bad_value);
  workers.reset();  // A setting may end before the node.
  dev.map().put("/prod/workers", "9");
}

TEST_CASE("node: both forms report a failure in the terms of the options") {
  node_log log;
  settings own;
  check_says(node::start(read_node_config(log.sources({})), own).error().what, "CONFMAN_DEV=1");
  CHECK_THROWS_AS(node(log.sources({})), failure_exception);
  node_config at_default_port = *read_node_config(log.sources({{"CONFMAN_DEV", "1"}}));
  at_default_port.settings_prefix = "prod";  // The node refuses this before it listens.
  const failure bad_prefix = node::start(at_default_port, own).error();
  CHECK(bad_prefix.code == errc::bad_option);
  check_says(bad_prefix.what, "'prod' is not a valid prefix");
  const temporary_directory place;
  variables alone{{"CONFMAN_MEMBERS", free_address()},
                  {"CONFMAN_DIRECTORY", place / "data"},
                  {"CONFMAN_SNAPSHOT_ON_STOP", "true"}};
  node::start(read_node_config(log.sources(alone)), own)->map().put("/a", "1");
  CHECK(node::start(read_node_config(log.sources(alone)), own)->map().status().snapshot != log_index());
  {
    const node first(*read_node_config(log.sources(alone)), own);
    settings others;
    const auto second = read_node_config(
        log.sources(alone, {"--confman-directory", place / "second", "--confman-kind=member"}));
    check_says(node::start(second, others).error().what, "CONFMAN_KIND=reader");
  }
  alone["CONFMAN_CLUSTER"] = "other";
  const failure refused = node::start(read_node_config(log.sources(alone)), own).error();
  CHECK(refused.code == errc::wrong_cluster);
  check_says(refused.what, "Correct CONFMAN_CLUSTER");
}

TEST_CASE("node: it names the settings whose defaults the program has read instead of the cluster's values") {
  node_log log;
  const temporary_directory place;
  const variables alone{{"CONFMAN_MEMBERS", free_address()}, {"CONFMAN_DIRECTORY", place / "data"}};
  settings none, own;
  {
    const node first(*read_node_config(log.sources(alone)), none);
    for (const char* const key : {"/early", "/equal", "/followed", "/late"})
      put_surely(first.map(), key, "8");
  }
  const setting<int> early{own, "/early", 4}, equal{own, "/equal", 8}, followed{own, "/followed", 4},
      late{own, "/late", 4}, unset{own, "/unset", 4};
  const subscription follows = followed.follow([](int) {});
  CHECK(*early + *equal + *followed + *unset == 20);
  CHECK(late.explain().value == "4");
  const node second(*read_node_config(log.sources(alone)), own);
  CHECK(*late == 8);
  CHECK(eventually([&] { return log.text().find("read the setting '/early' before") != std::string::npos; }));
  for (const std::string key : {"/equal", "/followed", "/late", "/unset"})
    CHECK(log.text().find(key) == std::string::npos);
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("node: a forked child can read and destroy it, and the parent continues") {
  node_log log;
  settings own;
  std::optional<node> dev(std::in_place, *read_node_config(log.sources(development)), own);
  dev->map().put("/a", "1");
  CHECK(in_child([&] {
          const bool as_documented = !dev->ready() && dev->map().get("/a");
          dev.reset();
          return as_documented ? 0 : 1;
        }) == 0);
  dev->map().put("/a", "2");
  CHECK(dev->ready());
}
#endif

// Only Linux has all of 127.0.0.0/8, which gives each machine its own address.
#if defined(__linux__)

TEST_CASE("node: one configuration gives three members and a reader") {
  billing_fleet fleet;
  fleet.shared["CONFMAN_READY_TIMEOUT"] = "20ms";
  fleet.start(4);
  fleet.start(1);
  CHECK(!fleet[1].ready());
  CHECK(eventually(
      [&] { return fleet.log.text().find("node 1 is not ready after 20 ms") != std::string::npos; }));
  fleet.start(2);
  fleet.start(3);
  CHECK_MESSAGE(fleet.agree_on(8), fleet.log.text());
  for (const int i : {1, 2, 3}) CHECK(fleet[i].map().status().id == node_id(i));
  CHECK(fleet[4].kind() == node_kind::reader);
  CHECK(fleet[4].as_reader() != nullptr);
  check_says(fleet.log.text(), "so this process is a reader");
}

TEST_CASE("node: a directory passes from a reader to a member, but not silently back") {
  billing_fleet fleet;
  for (const int i : {1, 2, 3, 4}) fleet.start(i);
  REQUIRE(fleet.agree_on(8));
  REQUIRE(eventually([&] { return std::filesystem::exists(fleet.directory(4) + "/reader.state"); }));
  fleet.list(4);
  fleet.shared["CONFMAN_JOIN"] = "true";
  {
    settings unused;  // The reader is still running.
    const node second(*fleet.config(4), unused);
    CHECK(eventually([&] { return std::filesystem::exists(fleet.directory(4) + "/identity"); }));
  }
  fleet.start(4);
  CHECK(fleet[4].kind() == node_kind::member);
  CHECK_MESSAGE(fleet.agree_on(9), fleet.log.text());
  fleet.stop(4);
  fleet.list(3);
  CHECK(fleet.config(4)->kind == node_kind::member);  // The others may need its vote until its removal.
  fleet.shared["CONFMAN_KIND"] = "reader";
  CHECK(fleet.config(4)->kind == node_kind::reader);
}

TEST_CASE("node: one configuration serves a restart, a replaced disk and a scale-up") {
  billing_fleet fleet;
  const auto votes = [&](int i) {
    return eventually([&] { return fleet[1].map().members().is_voter(node_id(i)); }, 60s);
  };
  for (const int i : {1, 2, 3, 4}) fleet.start(i);
  REQUIRE(fleet.agree_on(5));
  put_surely(fleet[1].map(), "/kept", "yes");

  for (const int i : {1, 2, 3, 4}) fleet.stop(i);
  for (const int i : {4, 3, 2, 1}) fleet.start(i);
  REQUIRE_MESSAGE(fleet.agree_on(6), fleet.log.text());

  fleet.stop(3);
  std::filesystem::remove_all(fleet.directory(3));
  fleet.start(3);
  REQUIRE_MESSAGE(fleet.agree_on(7), fleet.log.text());
  REQUIRE(votes(3));

  fleet.list(5);
  for (const int i : {5, 4, 3, 2, 1}) {
    fleet.start(i);
    REQUIRE_MESSAGE(fleet.agree_on(10 + i), fleet.log.text());
  }
  for (const int i : {1, 2, 3, 4, 5}) {
    CHECK(votes(i));
    CHECK(receives(fleet[i].map(), "/kept", "yes"));
  }
}

TEST_CASE("node: without its cluster it starts with the stored values, even after a short ready-timeout") {
  billing_fleet fleet;
  fleet.shared["CONFMAN_SNAPSHOT_ON_STOP"] = "true";
  for (const int i : {1, 2, 3, 4}) fleet.start(i);
  REQUIRE(fleet.agree_on(5));
  for (const int i : {4, 3, 2, 1}) fleet.stop(i);

  for (const int i : {1, 2, 4}) {
    CAPTURE(i);
    node_config config = *fleet.config(i);
    config.ready_timeout = i == 2 ? 0s : i == 4 ? 4s : 1s;
    config.member.request_timeout = config.reader.request_timeout = config.reader.start_timeout = 1min;
    billing_fleet::machine alone;
    alone.running.emplace(std::move(config), alone.own);
    CHECK(alone.running->ready());
    CHECK(alone.running->has_values());
    CHECK(alone.running->map().ready() == (i == 4));  // A member's map is ready only when it is current.
    CHECK(*alone.workers == 5);
  }
}

TEST_CASE("node: keep-format keeps the old format, and the member still names its program") {
  for (const bool keeps : {false, true}) {
    billing_fleet fleet;
    fleet.list(1);
    fleet.shared["CONFMAN_KEEP_FORMAT"] = keeps ? "true" : "false";
    CHECK(fleet.config(1)->member.process.program == "billing");
    fleet.start(1);
    REQUIRE(fleet.agree_on(5));
    CHECK(eventually([&] { return fleet[1].map().metrics().awaits_upgrade == keeps; }));
    CHECK((fleet[1].map().metrics().format < 3) == keeps);
    CHECK(fleet.log.text().find("confman upgrade") == std::string::npos);
  }
}

#if defined(MAKE_CERTIFICATES)
TEST_CASE("node: one configuration gives each member its certificate, and a reader that of a client") {
  billing_fleet fleet;
  const std::string certs = fleet.place / "certs";
  const std::string command = "'" MAKE_CERTIFICATES "' '" + certs + "' billing 1 2 3 app >/dev/null";
  REQUIRE(std::system(command.c_str()) == 0);
  fleet.shared.insert({{"CONFMAN_TLS_CERTIFICATE", certs + "/member-{id}.crt"},
                       {"CONFMAN_TLS_KEY", certs + "/member-{id}.key"},
                       {"CONFMAN_TLS_CA", certs + "/ca.crt"},
                       {"CONFMAN_ROLE", "admin=administer; app=read:/,declare"}});
  check_says(fleet.config(4).error().what, "give it a client certificate with CONFMAN_CERT");
  fleet.shared.insert(
      {{"CONFMAN_CERT", certs + "/client-app.crt"}, {"CONFMAN_KEY", certs + "/client-app.key"}});
  for (const int i : {1, 2, 3, 4}) fleet.start(i);
  CHECK_MESSAGE(fleet.agree_on(8), fleet.log.text());
  CHECK(fleet.config(2)->member.tls->self().member == node_id(2));
  fleet.shared["CONFMAN_CLUSTER"] = "other";
  check_says(fleet.config(2).error().what, "CONFMAN_TLS_CERTIFICATE belongs to node 2 of cluster 'billing'");
}
#endif

#endif

}  // namespace
}  // namespace confman::testing
