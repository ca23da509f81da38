// Maps, scopes, readers, clients and partitioned maps accept the same calls and report errors in the same
// ways.
#include <confman/client.hpp>
#include <confman/lock.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/reader.hpp>
#include <confman/scope.hpp>
#include <confman/setting.hpp>

#include <asio/use_future.hpp>
#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "../0.2.0/alone.hpp"

using confman::edit;
using confman::errc;
using confman::linearizable;
using namespace std::chrono_literals;

template <class Call>
static bool throws(errc code, Call call) {
  try {
    (void)call();
  } catch (const confman::failure_exception& thrown) {
    return thrown.code() == code;
  }
  return false;
}

static bool explains(const confman::failure& why, errc code, const std::string& text = {}) {
  return why.code == code && !why.what.empty() && why.what.find(text) != std::string::npos;
}

static edit increment(std::optional<std::string_view> now) {
  return edit::put(std::to_string(now ? std::stoi(std::string(*now)) + 1 : 1));
}

static const auto& entries(const confman::partitioned_list& list) {
  return list.entries;
}
template <class Entry>
static const auto& entries(const std::vector<Entry>& list) {
  return list;
}

// The same source must compile and work for every class.
template <class Map>
static void common_calls(Map& map, const std::string& name) {
  const auto expect = [&](bool good, const char* what) { job::expect(good, name + ": " + what); };
  const std::string below = "/" + name + "/", key = below + "k";
  const auto first = map.compare_exchange(key, 0, "1");
  expect(map.get(key, linearizable)->value() == "1", "get() does not see compare_exchange()");
  expect(throws(errc::compare_failed, [&] { return map.compare_exchange(key, 0, "2"); }),
         "compare_exchange() does not throw");
  expect(throws(errc::compare_failed, [&] { return map.compare_erase(key, 0); }),
         "compare_erase() does not throw");
  expect(map.compare_erase(key, first.revision).existed, "compare_erase() does not erase");
  const std::string too_long = below + std::string(70'000, 'k');
  expect(throws(errc::key_too_long, [&] { return map.get(too_long, linearizable); }), "get() does not throw");

  confman::failure why;
  const auto cleared = [&] { return !why && why.what.empty(); };
  map.put(too_long, "1", why);
  expect(explains(why, errc::key_too_long), "put() does not explain its error");
  const auto second = map.put(key, "1", why);
  expect(cleared(), "put() does not clear the failure");
  expect(map.compare_exchange(key, 0, "2", why).previous_revision == second.revision &&
             explains(why, errc::compare_failed),
         "compare_exchange() does not report the conflict");
  expect(map.update(key, increment, why).existed && cleared(), "update() fails");
  map.compare_erase(key, second.revision, why);
  expect(explains(why, errc::compare_failed), "compare_erase() does not report the conflict");
  expect(map.get(key, linearizable, why)->value() == "2" && cleared(), "get() does not see update()");
  confman::transaction stale, good;
  map.commit(stale.expect(key, second.revision).put(key, "3"), why);
  expect(explains(why, errc::compare_failed, key), "commit() does not name the key");
  map.commit(good.put(below + "other", "1"), why);
  expect(cleared(), "commit() does not clear the failure");
  map.update(too_long, increment, why);
  expect(explains(why, errc::key_too_long), "update() does not explain its error");

  std::error_code code = errc::busy;
  expect(entries(map.list(below, linearizable, why)).size() == 2 && cleared(),
         "list() with a failure is wrong");
  expect(entries(map.list(below, confman::local, code)).size() == 2 && !code, "list() with a code is wrong");
  expect(!map.get(too_long, linearizable, why) && explains(why, errc::key_too_long),
         "get() does not explain its error");
  expect(map.erase(below + "other", why).existed && cleared(), "erase() fails");
  expect(entries(map.list(below, linearizable)).size() == 1, "list() is wrong");
  const auto listed = map.async_list(below, linearizable, asio::use_future).get();
  expect(entries(listed).size() == 1 && entries(listed)[0].key() == key, "async_list() is wrong");
}

static void map_and_scope(confman::config_map& map) {
  const confman::map_scope scope = map.scope("/prod");
  const std::uint64_t before = scope.put("/w/a", "1").revision;
  const std::uint64_t after = scope.put("/w/b", "1").revision;
  static std::atomic<int> replayed{0}, seen{0};
  static std::atomic<confman::timeline_id> timeline;
  const auto past = scope.watch("/w/", before, [](const confman::scoped_batch& batch) {
    for (const auto& change : batch.changes) replayed += change.key() == "/w/b" ? 1 : 10;
  });
  const auto future = scope.watch("/w/", confman::across_snapshots, [](const confman::scoped_batch& batch) {
    for (const auto& change : batch.changes) seen += change.key() == "/w/c" ? 1 : 10;
  });
  scope.put("/w/c", "1");
  job::wait_for("a scope's watches do not start where they should",
                [] { return replayed == 11 && seen == 1; });
  const auto labelled = scope.watch({.prefixes = {"/w/"}, .after = before},
                                    [](const confman::scoped_batch& batch) { timeline = batch.timeline; });
  job::wait_for("a scope's batch has no timeline", [&] { return timeline.load() == map.timeline(); });

  job::expect(map.diff(before, std::nullopt, "/prod/")->size() == 2,
              "diff() does not end at the current revision");
  job::expect(map.diff(before, std::optional(after))->size() == 1, "diff() ignores an optional revision");
  const std::atomic<std::uint64_t> convertible{after};
  job::expect(map.diff(before, convertible)->size() == 1,
              "diff() rejects a type that converts to a revision");

  confman::failure why(errc::busy);
  confman::lock_options at_once;
  at_once.wait = 0ms;
  const confman::held_lock held = map.lock("/lock", {}, why);
  job::expect(held && !why, "lock() does not clear the failure");
  job::expect(!map.lock("/lock", at_once, why) && explains(why, errc::lock_taken, "/lock"),
              "lock() does not explain its error");
}

static void setting_writes(confman::config_map& map) {
  confman::settings all;
  const confman::setting<int> workers{all, "/workers", 4, {.min = 1}};
  job::expect(!map.attach(all), "the settings are not attached");
  confman::failure why;
  map.put(workers, 0, why);
  job::expect(explains(why, errc::bad_value, "/workers"), "put() of a setting does not explain its error");
  job::expect(map.put(workers, 2, why).revision != 0 && !why,
              "put() of a setting does not clear the failure");
  const auto halve = [](int& now) { now /= 2; };
  why = confman::failure(errc::busy);
  job::expect(map.update(workers, halve, why).existed && !why, "update() of a setting keeps the failure");
  map.update(workers, halve, why);
  job::expect(explains(why, errc::bad_value, "/workers"), "update() of a setting does not explain its error");
}

static void stopped_map(confman::config_map& map) {
  map.stop();
  job::expect(!map.wait(), "the map does not stop");
  confman::failure why;
  job::expect(map.list("/prod/", linearizable, why).empty() && explains(why, errc::stopped, "/prod/"),
              "list() does not wait for a majority");
  job::expect(!map.get("/prod/w/a", linearizable, why) && explains(why, errc::stopped, "/prod/w/a"),
              "get() does not wait for a majority");
  job::expect(throws(errc::stopped, [&] { return map.list("/", linearizable); }), "list() does not throw");
  job::expect(!map.list("/", confman::local).empty(), "a local list needs a running map");
  std::promise<bool> failed;
  map.async_list("/", linearizable, [&](std::error_code code, const std::vector<confman::map_entry>& all) {
    failed.set_value(code == errc::stopped && all.empty());
  });
  job::expect(failed.get_future().get(), "async_list() does not wait for a majority");
}

static void partitions() {
  const job::scratch files;
  confman::options o;
  o.self = 1;
  o.members = {{1, job::addresses(1)[0]}};
  o.cluster = "parts";
  o.directory = files / "data";
  o.request_timeout = 60s;
  o.segment_bytes = 1 << 20;
  confman::partitioned_map map(o, {.partitions = 2, .replicas = 1});
  job::expect(!map.start() && !map.wait_until_ready(60s), "the partitioned map does not start");
  common_calls(map, "partitioned");

  std::vector<std::future<confman::partitioned_write_result>> updates(5);
  for (auto& each : updates) each = map.async_update("/count", increment, asio::use_future);
  map.update("/count", increment);
  for (auto& each : updates) each.get();
  const auto count = map.get("/count", linearizable);
  job::expect(count->value() == "6", "concurrent updates lose an increment");
  std::error_code code;
  const auto kept = map.update(
      "/count", [](auto) { return edit::keep(); }, code);
  job::expect(!code && kept.revision == 0 && kept.previous_revision == count->modify_revision(),
              "edit::keep() writes");

  confman::failure why;
  job::expect(map.get_many({"/count", "count"}, why).entries.empty() && explains(why, errc::key_not_a_path),
              "get_many() does not explain its error");
  job::expect(map.list("/", {.limit = 1}, linearizable).more, "list() ignores the page");
  job::expect(map.list("/", {.start_after = "/count"}, linearizable, why).entries.size() == 1 && !why,
              "list() with a failure ignores the page");
  map.async_update(
         "/count", [](auto) { return edit::erase(); }, asio::use_future)
      .get();
  job::expect(!map.get("/count", linearizable), "edit::erase() does not erase");
}

int main() {
  job::within(300);
  alone member([](confman::options& o) { o.history_bytes = 1 << 20; });
  common_calls(member.map(), "map");
  const confman::map_scope scope = member.map().scope("/prod");
  common_calls(scope, "scope");
  map_and_scope(member.map());
  setting_writes(member.map());
  {
    confman::client_options o;
    o.addresses = {member.options.members[1]};
    o.request_timeout = 60s;
    confman::client client(o);
    common_calls(client, "client");
    job::expect(client.list("/client/", {}).size() == 1, "an empty error_out is ambiguous");

    confman::reader_options reading;
    reading.addresses = o.addresses;
    reading.cluster = "alone";
    reading.start_timeout = reading.request_timeout = 60s;
    confman::reader reader(reading);
    job::expect(!reader.start() && !reader.wait_until_ready(60s), "the reader does not start");
    common_calls(reader, "reader");
    job::wait_for("the reader has another timeline than the member",
                  [&] { return reader.timeline() == member.map().timeline(); });
  }
  stopped_map(member.map());
  partitions();
}
