// Settings on real members and readers: hung callbacks, concurrent transactions and imported structs.
#include <doctest/doctest.h>

#include <asio/post.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <cereal/cereal.hpp>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "confman/setting.hpp"
#include "net/reader/harness.hpp"

namespace confman::testing {
namespace {

struct imported_limits {
  int rate = 3, burst = 9;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

int count_of(const std::vector<std::string>& lines, const char* part) {
  int count = 0;
  for (const std::string& line : lines) count += line.find(part) != std::string::npos ? 1 : 0;
  return count;
}

struct reported_events {
  collected<failure> all;

  template <class Options>
  Options of(Options o) {
    o.on_event = all.sink();
    return o;
  }
  [[nodiscard]] bool has_once(const char* part) const {
    return eventually([&] { return all.count(mentioning(part)) == 1; }, 60s);
  }
};

// The callback of this setting blocks while its value is "dead", until `released` is set.
struct hanging_setting {
  setting<std::string> value;
  std::atomic<bool> hangs{false}, released{false}, recovered{false};
  subscription follows = value.follow([this](const std::string& now) {
    hangs = now == "dead";
    while (hangs && !released) std::this_thread::sleep_for(1ms);
    recovered = now == "alive";
  });

  hanging_setting(settings& of, const char* key) : value(of, setting_key::dynamic(key), "") {}
  hanging_setting(const hanging_setting&) = delete;
  hanging_setting& operator=(const hanging_setting&) = delete;
  ~hanging_setting() { released = true; }
  bool hang(any_config_map& map) {
    map.put(value, "dead");
    return eventually([this] { return hangs.load(); }, 60s);
  }
};

template <class Map>
void start_with(Map& map, settings& all) {
  REQUIRE_GOOD(map.attach(all));
  REQUIRE_GOOD(start_until_ready(map, 60s));
}

void check_hung_callbacks(any_config_map& map, settings& all, reported_events& events) {
  hanging_setting host(all, "/host"), backup(all, "/backup");
  const setting<bool> kill{all, "/kill", false};
  std::atomic<bool> killed{false};
  const subscription follows = kill.follow([&](bool now) { killed = now; });
  REQUIRE(host.hang(map));
  REQUIRE(backup.hang(map));
  map.put("/kill", "true");
  map.put("/host", "alive");
  CHECK(eventually([&] { return killed && *host.value == "alive"; }, 60s));
  CHECK(events.has_once("a callback for '/host' has not returned"));
  CHECK(events.has_once("a callback for '/backup' has not returned"));
  CHECK(count_of(all.problems(), "has not returned") == 2);
  host.released = true;
  CHECK(eventually([&] { return host.recovered && all.problems().size() == 1; }, 60s));
  backup.released = true;
  CHECK(eventually([&] { return all.problems().empty(); }, 60s));
}

TEST_CASE("settings: hung callbacks stop neither the values nor the callbacks of other settings") {
  served_cluster cluster(1);
  settings all;
  reported_events events;
  SUBCASE("on a member") {
    cluster.destroy(1);
    config_map map(events.of(cluster.options_of(1)));
    start_with(map, all);
    check_hung_callbacks(map, all, events);
  }
  SUBCASE("on a reader") {
    reader map(events.of(reading({cluster.address(1)})));
    start_with(map, all);
    check_hung_callbacks(map.as_map(), all, events);
  }
}

TEST_CASE("settings: callbacks stay on the application's thread, and values change while it hangs") {
  tcp_cluster cluster(1);
  settings all;
  reported_events events;
  running_context host;
  config_map map(host.io(), events.of(cluster.options_of(1)));
  start_with(map, all);
  hanging_setting slow(all, "/host");
  const setting<bool> kill{all, "/kill", false};
  std::atomic<bool> killed_on_executor{false};
  const subscription follows = kill.follow(
      [&](bool now) { killed_on_executor = now && host.io().get_executor().running_in_this_thread(); });
  REQUIRE(slow.hang(map));
  map.put("/kill", "true");
  CHECK(eventually([&] { return *kill; }, 60s));
  CHECK(count_of(all.problems(), "a callback for '/host' has not returned") == 1);
  slow.released = true;
  CHECK(eventually([&] { return killed_on_executor.load(); }, 60s));
  CHECK(events.has_once("has not returned"));
}

TEST_CASE("settings: the application's loop ends with the map, and does not wait for request_timeout") {
  tcp_cluster cluster(1);
  options o = cluster.options_of(1);
  o.request_timeout = 10min;
  settings all;
  asio::io_context io;
  config_map map(io, o);
  REQUIRE_GOOD(map.attach(all));
  map.async_run([](std::error_code) {});
  map.async_ready([&](std::error_code) { map.stop(); });
  io.run_for(60s);
  CHECK(io.stopped());
}

TEST_CASE("settings: a callback on a spare thread may destroy the map") {
  tcp_cluster cluster(1);
  settings all;
  auto map = std::make_unique<config_map>(cluster.options_of(1));
  start_with(*map, all);
  hanging_setting host(all, "/host");
  const setting<bool> quit{all, "/quit", false};
  std::promise<void> written;
  std::atomic<bool> destroyed{false};
  const subscription follows = quit.follow([&](bool now) {
    if (!now) return;
    written.get_future().wait();
    host.released = true;
    map.reset();
    destroyed = true;
  });
  REQUIRE(host.hang(*map));
  map->put("/quit", "true");
  written.set_value();
  CHECK(eventually([&] { return destroyed.load(); }, 60s));
}

TEST_CASE("settings: callbacks and read_together() never see half of a transaction") {
  tcp_cluster cluster(1);
  settings all;
  const setting<int> a{all, "/a", 0}, b{all, "/b", 0};
  config_map map(cluster.options_of(1));
  start_with(map, all);
  std::atomic<int> torn{0}, last{0};
  const subscription follows = a.follow([&](int now) {
    std::this_thread::sleep_for(2ms);
    torn += *b == now ? 0 : 1;
    last = now;
  });
  for (int i = 1; i <= 200; ++i) {
    transaction both;
    map.commit(both.put("/a", std::to_string(i)).put("/b", std::to_string(i)));
    if (i % 20 == 0) REQUIRE_GOOD(map.wait_until_ready(60s));
    const auto [first, second] = read_together(a, b);
    torn += first == second ? 0 : 1;
  }
  CHECK(eventually([&] { return last == 200; }, 60s));
  CHECK(torn == 0);
}

TEST_CASE("settings: writes of an imported struct change its keys, so that the next import applies") {
  served_cluster cluster(3);
  config_map& leader = cluster[cluster.leader()];
  settings here, there;
  const setting<imported_limits> quota{here, "/quota", {}}, remote{there, "/quota", {}};
  config_map& map = cluster[cluster.follower()];
  ready_reader replica(reading({cluster.address(1)}));
  REQUIRE_GOOD(map.attach(here));
  REQUIRE_GOOD(replica.attach(there));
  const auto stored = [&](const char* key) {
    std::error_code error;
    return value_of(leader.get(key, linearizable, error));
  };

  leader.put("/quota/rate", "50");
  const auto faster = [](imported_limits& now) { ++now.rate; };
  std::vector<std::future<write_result>> updates;
  for (int i = 0; i < 3; ++i) {
    updates.push_back(map.async_update(quota, faster, asio::use_future));
    replica.update(remote, faster);
  }
  for (std::future<write_result>& update : updates) update.get();
  CHECK(stored("/quota/rate") == "56");
  CHECK(leader.list("/quota").size() == 1);

  leader.put("/quota/rate", "fast");
  std::error_code error;
  map.update(quota, faster, error);
  CHECK(error == errc::bad_value);
  map.put(quota, {7, 8});
  CHECK((stored("/quota/rate") == "7" && stored("/quota/burst") == "8"));
  CHECK_FALSE(leader.get("/quota"));
  leader.put("/quota/burst", "90");
  CHECK(
      eventually([&] { return quota->burst == 90 && remote->burst == 90 && here.problems().empty(); }, 60s));
}

TEST_CASE("settings: a reader reports a setting outside its prefix") {
  served_cluster cluster(1);
  cluster[1].put("/quota/rate", "5");
  settings all;
  const setting<int> outside{all, "/search/rate", 1};
  const setting<imported_limits> quota{all, "/quota", {}};
  reported_events events;
  reader_options o = events.of(reading({cluster.address(1)}));
  o.prefix = "/quota/";
  reader map(o);
  start_with(map, all);
  CHECK(quota->rate == 5);
  CHECK(events.has_once("'/search/rate' can't receive a value, because this reader holds only"));
  CHECK(all.problems().size() == 1);
}

TEST_CASE("settings: a reader without the right to read reports its settings") {
  served_cluster closed(1, [](options& o) { o.clients.enabled = false; });
  settings all;
  const setting<int> rate{all, "/rate", 1};
  reported_events events;
  reader_options o = events.of(reading({closed.address(1)}));
  o.request_timeout = 2s;
  reader map(o);
  REQUIRE_GOOD(map.attach(all));
  REQUIRE_GOOD(map.start());
  CHECK(eventually([&] { return count_of(all.problems(), "this reader may not read '/'") == 1; }, 60s));
  CHECK(events.has_once("'/rate' can't receive a value"));
}

TEST_CASE("settings: a setting that is declared after the map is ready, and never attached, is reported") {
  tcp_cluster cluster(1);
  settings other;
  reported_events events;
  config_map map(events.of(cluster.options_of(1)));
  start_with(map, other);
  const setting<int> late{"/declared/too/late", 1};
  CHECK(events.has_once("is not attached to a map"));
  CHECK(count_of(settings::of_process().problems(), "'/declared/too/late' is not attached") == 1);
}

}  // namespace
}  // namespace confman::testing
