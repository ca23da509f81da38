// Tests which watches of members and readers resume after they lagged, and which end and raise an event.
#include "harness.hpp"

#include <asio/bind_executor.hpp>
#include <asio/use_future.hpp>
#include <map>

#include "confman/lock.hpp"
#include "confman/scope.hpp"

namespace confman::testing {
namespace {

using key_values = std::map<std::string, std::string>;

template <class Batch>
void update_copy(key_values& copy, const Batch& batch) {
  CHECK_MESSAGE(!batch.error, batch.error.what);
  if (batch.anew) copy.clear();
  for (const auto& c : batch.changes)
    if (c.kind == change_kind::put)
      copy[std::string(c.key())] = c.entry.value();
    else
      copy.erase(std::string(c.key()));
}

template <class Options>
void note_watch_events(Options& o, collected<event>& events) {
  o.on_log = [&events](const event& e) {
    if (e.what.find("has ended and delivers") != std::string::npos) events.add(e);
  };
}

// Overflows the buffer of each watch of /w/. The erase of /w/0 is among the changes that don't fit.
key_values overflow_buffers(config_map& map) {
  key_values all;
  for (int i = 0; i < 12; ++i) map.put("/w/" + std::to_string(i), "v"), all["/w/" + std::to_string(i)] = "v";
  map.erase("/w/0"), all.erase("/w/0");
  for (int i = 0; i < 6; ++i) map.put("/w/last", all["/w/last"] = std::to_string(i));
  return all;
}

template <class Map>
void wait_for_overflow(const Map& map) {
  REQUIRE(eventually([&] { return value_of(map.get("/w/last")) == "5"; }, 60s));
}

template <class Map>
void check_copies_catch_up(config_map& writer, Map& map) {
  asio::io_context stalled;
  key_values called, pulled, scoped;
  const watch_options what{.prefixes = {"/w/"}, .after = map.snapshot().revision()};
  const watch_handle calls =
      map.watch(what, asio::bind_executor(stalled, [&](const watch_batch& b) { update_copy(called, b); }));
  const watch_handle in_scope = map.scope("/w").watch(
      {.prefixes = {"/"}, .after = 0},
      asio::bind_executor(stalled, [&](const scoped_batch& b) { update_copy(scoped, b); }));
  watch_reader pulls = map.watch(what);
  key_values wanted = overflow_buffers(writer);
  wait_for_overflow(map);
  for (int round = 0; round < 2; ++round) {
    REQUIRE(run_until(stalled, [&] { return called == wanted && scoped.size() == wanted.size(); }));
    while (pulled != wanted) {
      auto next = pulls.next(asio::use_future);
      REQUIRE(next.wait_for(60s) == std::future_status::ready);
      update_copy(pulled, next.get());
    }
    if (round == 0) writer.put("/w/later", wanted["/w/later"] = "v");
  }
}

template <class Map>
void check_ends_are_reported(config_map& writer, Map& map, const collected<event>& events) {
  asio::io_context stalled;
  std::error_code ended;
  const watch_handle plain =
      map.watch("/w/", asio::bind_executor(stalled, [&](const change_batch& b) { ended = b.error.code; }));
  watch_reader audit =
      map.watch({.keys = {"/w/last"}, .after = map.snapshot().revision(), .every_change = true});
  (void)map.watch("/w/", [](const change_batch&) {});  // its cancellation raises no event
  (void)overflow_buffers(writer);
  wait_for_overflow(map);
  REQUIRE(run_until(stalled, [&] { return ended == errc::watch_lagged; }));
  REQUIRE(events.reaches(1));
  CHECK(audit.next(asio::use_future).get().changes.size() == 2);
  for (int i = 0; i < 2; ++i) CHECK_THROWS_AS(audit.next(asio::use_future).get(), std::system_error);
  const watch_handle refused = map.watch({.keys = {"no\npath"}}, [](const watch_batch&) {});
  REQUIRE(events.reaches(3));
  const std::vector<event> all = events.all();
  CHECK((all[0].severity == severity::warning && all[0].code == errc::watch_lagged));
  CHECK_HAS(all[0].what, detail::quoted("/w/"));
  CHECK_HAS(all[0].what, "start a new watch after revision");
  CHECK_HAS(all[1].what, detail::quoted("/w/last"));
  CHECK(all[2].code == errc::key_not_a_path);
  CHECK(all[2].what.find('\n') == std::string::npos);
}

TEST_CASE("a watch that names a revision resumes after it lagged, on a member and on a reader") {
  std::size_t changes = 1000, state_bytes = 0;
  SUBCASE("the history has each change") {}
  SUBCASE("the history has the earlier state") {
    changes = 4, state_bytes = 1 << 20;
  }
  SUBCASE("the history has neither") {
    changes = 4;
  }
  const auto limit = [&](auto& o) {
    o.watch_buffer_changes = 2;
    o.watch_history_changes = changes;
    o.history_bytes = state_bytes;
  };
  served_cluster alone(1, limit), source(1);
  check_copies_catch_up(alone[1], alone[1]);
  reader_options o = reading({source.address(1)});
  limit(o);
  ready_reader copy(o);
  check_copies_catch_up(source[1], copy);
}

TEST_CASE("watch_holder() reports the current holder after its thread was stalled") {
  served_cluster cluster(1, [](options& o) { o.watch_buffer_changes = 2, o.watch_history_changes = 4; });
  asio::io_context stalled;
  std::string holder;
  const watch_handle watch = cluster[1].watch_holder(
      "/job",
      asio::bind_executor(stalled, [&](const std::optional<map_entry>& who) { holder = value_of(who); }));
  for (int i = 0; i < 5; ++i) (void)cluster[1].lock("/job");
  for (const std::string who : {"first", "second"}) {
    const held_lock lock = cluster[1].lock("/job", {.who = who});
    CHECK(run_until(stalled, [&] { return holder == who; }));
  }
}

TEST_CASE("a watch that ends with an error raises one event, on a member and on a reader") {
  collected<event> of_member, of_reader;
  served_cluster alone(1, [&](options& o) { o.watch_buffer_changes = 2, note_watch_events(o, of_member); });
  check_ends_are_reported(alone[1], alone[1], of_member);

  served_cluster source(1);
  reader_options o = reading({source.address(1)});
  o.watch_buffer_changes = 2;
  note_watch_events(o, of_reader);
  ready_reader copy(o);
  check_ends_are_reported(source[1], copy, of_reader);
}

TEST_CASE("a watch raises an event when its map fails, but not when it stops in order") {
  for (const bool fails : {false, true}) {
    tcp_cluster cluster(1);
    options o = cluster.options_of(1);
    if (fails) o.heartbeat_interval = 0ms;
    std::string told;
    o.on_event = [&](const failure& f) { told += f.code == errc::stopped ? f.what : ""; };
    asio::io_context io;
    config_map map(io, o);
    std::error_code ended;
    const watch_handle watch = map.watch("/w/", [&](const change_batch& b) { ended = b.error.code; });
    map.async_run([](std::error_code) {});
    if (!fails) map.async_put("/k", "v", [&](std::error_code, const write_result&) { map.stop(); });
    REQUIRE(run_until(io, [&] { return ended == errc::stopped; }));
    io.restart(), io.poll();
    CHECK(told.empty() == !fails);
    if (fails) CHECK_HAS(told, "heartbeat_interval");
  }
}

}  // namespace
}  // namespace confman::testing
