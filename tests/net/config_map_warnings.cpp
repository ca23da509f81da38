// A map warns of mistakes in its setup and use that make no call fail.
#include <doctest/doctest.h>

#include <algorithm>
#include <mutex>
#include <string>
#include <vector>

#include "confman/partitioned_map.hpp"
#include "confman/setting.hpp"
#include "net/net_harness.hpp"

namespace confman::testing {
namespace {

class warning_log {
 public:
  [[nodiscard]] options logging(options o) {
    o.on_log = [this](const event& e) {
      if (e.severity == severity::warning) warnings_.add(e);
    };
    return o;
  }
  [[nodiscard]] std::size_t count(const std::string& part) const { return warnings_.count(mentioning(part)); }
  [[nodiscard]] bool gets(const std::string& part) const { return warnings_.gets(mentioning(part), 60s); }

 private:
  collected<event> warnings_;
};

struct custom_storage : memory_storage_for<custom_storage> {};

// Runs a member of the cluster `name`, which must log `expected` warnings about its storage.
template <class Storage>
void check_storage_warnings(const std::string& name, std::size_t expected) {
  CAPTURE(name);
  const std::string warning = "custom storage will refuse its directory";
  warning_log log;
  tcp_cluster c(1);
  options o = log.logging(c.options_of(1));
  o.cluster = name;
  {
    basic_config_map<tcp_transport, Storage> map(o);
    REQUIRE_FALSE(start_until_ready(map, 60s));
    CHECK(eventually([&] { return log.count(warning) == expected; }, 60s));
  }
  CHECK(log.count(warning) == expected);
}

}  // namespace

TEST_CASE("a member with auto_join warns until its list has all voters") {
  warning_log outdated, current;
  const auto automatic = [](options& o) { o.auto_join = true; };
  tcp_cluster c(2, automatic);
  options alone = outdated.logging(c.options_of(1));
  alone.members.erase(2);
  REQUIRE_FALSE(c.start_ready(alone, 60s));
  REQUIRE_FALSE(c.start(current.logging(c.options_of(2))));
  const std::string warning = "options.members lacks node 2 (" + c.address(2) + ")";
  REQUIRE(outdated.gets(warning));
  REQUIRE(eventually([&] { return c[2].members().is_voter(node_id(2)) && !c[2].members().joint(); }, 60s));
  c.destroy(1);
  CHECK(outdated.count(warning) == 1);

  REQUIRE_FALSE(c.start(alone));
  CHECK(eventually([&] { return outdated.count(warning) == 2; }, 60s));
  c.stop_all();
  CHECK(current.count("options.members lacks") == 0);
}

TEST_CASE("a member warns that a priority in its options has no effect after the bootstrap") {
  warning_log log;
  tcp_cluster c(1);
  options o = log.logging(c.options_of(1));
  o.priorities[1] = 5;
  REQUIRE_FALSE(c.start_ready(o, 60s));
  c.destroy(1);
  o.priorities[1] = 9;
  REQUIRE_FALSE(c.start(o));
  CHECK(log.gets("options.priorities gives this member 9, but its priority in the cluster is 5"));
  CHECK(log.count("options.priorities") == 1);
}

TEST_CASE("a member with a custom storage warns if its cluster has no name") {
  check_storage_warnings<custom_storage>("", 1);
  check_storage_warnings<custom_storage>("billing", 0);
  check_storage_warnings<file_storage>("", 0);
}

TEST_CASE("a member without a leader warns that its backup may be stale") {
  warning_log log;
  started_cluster c(2);
  c[1].put("/rate", "5");
  REQUIRE(c[1].take_snapshot());
  c.stop_all();
  REQUIRE_FALSE(c.start(log.logging(c.options_of(1))));
  REQUIRE_FALSE(c[1].backup(c.directory(1) + ".stale"));
  CHECK(log.gets("backup may lack recent writes"));
}

#if defined(__linux__)
TEST_CASE("members and hosts warn of a data directory in memory, unless their address is on loopback") {
  if (!std::filesystem::exists("/dev/shm")) return;
  const temporary_directory memory("/dev/shm");
  const std::string port = ":" + std::to_string(free_ports(1)[0]);
  // A member never dials its own address.
  for (const std::string host : {"192.0.2.1", "127.0.0.1", "localhost"}) {
    CAPTURE(host);
    warning_log log;
    options o = log.logging(quick_options(1, {{1, host + port}}, memory / host));
    o.listen = "127.0.0.1" + port;
    const std::size_t each = host == "192.0.2.1" ? 1 : 0;
    const std::string warning = "is on a file system in memory";
    {
      config_map member(o);
      REQUIRE_FALSE(member.start());
      CHECK(eventually([&] { return log.count(warning) == each; }, 60s));
    }
    o.directory += "-host";
    {
      partitioned_map map(o, {.partitions = 1, .replicas = 1});
      REQUIRE_FALSE(map.start());
      CHECK(eventually([&] { return log.count(warning) == 2 * each; }, 60s));
    }
    CHECK(log.count(warning) == 2 * each);
  }
}
#endif

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("settings that a forked child has inherited report that they no longer change") {
  settings all;
  const setting<int> rate{all, "/rate", 3};
  tcp_cluster c(1);
  config_map map(c.options_of(1));
  REQUIRE_FALSE(map.attach(all));
  CHECK(in_child([&] { return all.problems().empty() ? 0 : 1; }) == 0);  // The child could still start it.
  REQUIRE_FALSE(start_until_ready(map, 60s));
  const auto is_reported = [&] {
    const std::vector<std::string> problems = all.problems();
    return problems.size() == 1 && problems[0].find("before a fork()") != std::string::npos ? 0 : 1;
  };
  CHECK(in_child(is_reported) == 0);
  CHECK(all.problems().empty());
}
#endif

}  // namespace confman::testing
