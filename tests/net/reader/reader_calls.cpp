// One reader and its member: reads, watches, settings, writes, and its life.
#include "net/reader/harness.hpp"

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>

#include "confman/lock.hpp"
#include "confman/scope.hpp"
#include "confman/setting.hpp"

namespace confman::testing {
namespace {

// As a host has written it for its member.
std::string rate_in(any_config_map& map) {
  return std::string(map.scope("/billing").get("/rate")->value());
}

TEST_CASE("reader: it has the member's entries, past and changes") {
  served_cluster cluster(1);
  transaction noted;
  cluster[1].commit(noted.put("/billing/rate", "1").note("ann", "why"));
  reader_options o = reading({cluster.address(1)});
  o.history_bytes = 1 << 20;
  ready_reader map(o);
  const map_entry own = *cluster[1].get("/billing/rate"), fed = *map.get("/billing/rate");
  CHECK(fed.at() == own.at());
  CHECK(fed.timestamp() == own.timestamp());
  CHECK(fed.actor() == "ann");
  CHECK(rate_in(map.as_map()) == rate_in(cluster[1]));

  watch_reader changes = map.watch({.prefixes = {"/billing/"}});
  const write_result second = cluster[1].put("/billing/rate", "2");
  const watch_batch batch = changes.next(asio::use_future).get();
  REQUIRE(batch.changes.size() == 1);
  CHECK(batch.changes[0].at == second.at);
  CHECK(batch.before[0].value() == "1");
  CHECK(map.at(second.revision - 1)->get("/billing/rate")->value() == "1");

  std::error_code code;
  cluster[1].put("/billing/rate", "3");
  CHECK(value_of(map.get("/billing/rate", linearizable, code)) == "3");
  const version fourth = cluster[1].put("/billing/rate", "4").at;
  CHECK(value_of(map.get("/billing/rate", at_least(fourth), code)) == "4");
  CHECK(hash_of(map) == cluster[1].read().state_hash());
  const reader_status now = map.status();
  CHECK((now.running && now.ready && !now.from_disk && !now.problem && now.age));
  CHECK(now.source == cluster.address(1));
  CHECK(now.depth == 1);
}

TEST_CASE("reader: with a prefix it holds, follows and compares only those keys") {
  served_cluster cluster(1);
  cluster[1].put("/billing/rate", "5");
  cluster[1].put("/search/rate", "9");
  settings mine, other;
  const setting<int> rate(mine, "/rate", 1);
  reader_options o = reading({cluster.address(1)});
  o.prefix = "/billing/";
  reader map(o);
  CHECK_ENDS(map.attach(other, "/search/"), errc::bad_option);
  REQUIRE_GOOD(map.attach(mine, "/billing/"));
  REQUIRE_GOOD(start_until_ready(map, 60s));
  CHECK(*rate == 5);
  CHECK(map.list("/").size() == 1);
  map.put(rate, 6);
  CHECK(value_of(cluster[1].get("/billing/rate")) == "6");
  CHECK(eventually([&] { return *rate == 6; }));

  std::error_code code;
  map.read_barrier(at_least(map.put("/search/rate", "10").at), code);
  CHECK_FALSE(code);
  CHECK_FALSE(map.get("/search/rate"));
  CHECK(value_of(map.client().get("/search/rate")) == "10");
  map.update("/search/rate", one_more, code);
  CHECK(code == errc::bad_option);
}

TEST_CASE("reader: a write ends when the reader has it, and says what a member's says") {
  served_cluster cluster(1);
  ready_reader map(reading({cluster.address(1)}));
  for (int i = 0; i < 30; ++i) {
    map.put("/n", std::to_string(i));
    REQUIRE(value_of(map.get("/n")) == std::to_string(i));
  }
  std::thread rival([&] {
    for (int i = 0; i < 10; ++i) cluster[1].update("/n", one_more);
  });
  for (int i = 0; i < 10; ++i) map.update("/n", one_more);
  rival.join();
  CHECK(value_of(cluster[1].get("/n")) == "49");

  std::error_code code;
  const std::uint64_t current = cluster[1].put("/n", "50").revision;
  CHECK(map.compare_exchange("/n", 1, "x", code).previous_revision == current);
  CHECK(code == errc::compare_failed);
  CHECK(value_of(map.get("/n")) == "50");
  transaction t;
  const commit_result refused = map.commit(t.expect("/n", current).expect("/m", 7).put("/m", "1"), code);
  CHECK(refused.failed == 1);
  CHECK(refused.what == cluster[1].commit(t, code).what);
  CHECK(map.compare_erase("/n", current, code).existed);
  CHECK_FALSE(map.get("/n"));

  std::string large(700'000, 'v');
  large[400'000] = 'w';
  map.put("/large", large);
  CHECK((value_of(map.get("/large")) == large));
  CHECK(map.erase("/large").existed);
  transaction of_large;
  map.commit(of_large.put("/large", large));
  CHECK((value_of(map.get("/large")) == large));

  map.put("/n", "1", once{1, 1, 0}, code);
  CHECK(code == errc::not_a_member);
  CHECK_ENDS(map.as_map().transfer_leadership(0), errc::not_a_member);
  CHECK(map.client().lock("/lock").still_held());
}

TEST_CASE("reader: on the host's executor, operations can be cancelled, and its end completes the rest") {
  served_cluster cluster(1);
  faulty_relay wire(cluster.address(1), fault::swallow);
  asio::io_context io;
  std::map<std::string, std::error_code> codes;
  const auto note = [&](const char* name) {
    return [&codes, name](std::error_code code) { codes[name] = code; };
  };
  auto map = std::make_unique<reader>(io, reading({wire.address()}));
  map->async_run(note("run"));
  asio::cancellation_signal cancel;
  map->async_fresh(1h, asio::bind_cancellation_slot(cancel.slot(), note("cancelled")));
  map->async_fresh(1h, note("fresh"));
  map->async_ready(note("ready"));
  map->async_read_barrier(linearizable, note("read"));
  map->async_put("/a", "1", [&](std::error_code code, const write_result&) { codes["put"] = code; });
  const watch_handle watch =
      map->watch("/", [&](const change_batch& batch) { codes["watch"] = batch.error.code; });
  cancel.emit(asio::cancellation_type::total);
  REQUIRE(run_until(io, [&] { return wire.connections() >= 2 && !codes.empty(); }));
  CHECK(codes == decltype(codes){{"cancelled", asio::error::operation_aborted}});
  CHECK_ENDS(map->wait_until_ready(1ms), errc::timed_out);

  map.reset();
  io.restart();
  io.run();  // nothing keeps it busy any more
  CHECK(codes.size() == 7);
  CHECK_FALSE(codes["run"]);
  CHECK(codes["put"] == errc::outcome_unknown);
  for (const char* name : {"fresh", "ready", "read", "watch"})
    CHECK_MESSAGE(codes[name] == errc::stopped, name);
}

TEST_CASE("reader: a callback may destroy it") {
  served_cluster cluster(1);
  std::promise<void> gone;
  auto map = std::make_unique<ready_reader>(relaying({cluster.address(1)}));
  const watch_handle watch = map->watch("/", [&](const change_batch& batch) {
    if (batch.error) return;
    map.reset();
    gone.set_value();
  });
  cluster[1].put("/a", "1");
  CHECK(gone.get_future().wait_for(60s) == std::future_status::ready);
}

TEST_CASE("reader: a mistake in its options fails the start, and names the option") {
  const temporary_directory files;
  const auto start_with = [](const std::function<void(reader_options&)>& change) {
    reader_options o = reading({free_address()});
    change(o);
    return reader(o).start();
  };
  const std::pair<std::function<void(reader_options&)>, const char*> mistakes[] = {
      {[](auto& o) { o.addresses.clear(); }, "reader_options.addresses is empty"},
      {[](auto& o) { o.addresses = {"127.0.0.1"}; }, "reader_options.addresses: "},
      {[](auto& o) { o.prefix = "billing/"; }, "reader_options.prefix"},
      {[](auto& o) { o.prefix = "/billing/*"; }, "not a wildcard"},
      {[](auto& o) { o.request_timeout = 0ms; }, "reader_options.request_timeout"},
      {[](auto& o) { o.history_bytes = 100; }, "reader_options.history_bytes"},
      {[](auto& o) { o.max_state_bytes = 0; }, "reader_options.max_state_bytes is 0"},
      {[](auto& o) { o.listen = "127.0.0.1:0", o.advertise = "a,b:7402"; }, "specify only host:port"},
      {[](auto& o) { o.listen = "7402"; }, "reader_options.listen"},
      {[](auto& o) { o.listen = "0.0.0.0:0"; }, "reader_options.advertise"},
      {[](auto& o) { o.listen = o.addresses[0]; }, "could only connect to itself"},
      {[](auto& o) { o.advertise = "127.0.0.1:7402"; }, "listen is not"},
      {[](auto& o) { o.clients.max_readers = 0; }, "reader_options.clients.max_readers"},
      {[](auto& o) { o.clients.roles["a"] = {}; }, "reader_options.tls is not"},
  };
  for (const auto& [change, words] : mistakes) {
    const std::string said = start_with(change).what, wanted = words;
    CHECK_HAS(said, wanted);
  }

  reader_options o = relaying({free_address()});
  o.directory = files / "reader";
  reader first(o);
  REQUIRE_GOOD(first.start());
  CHECK_ENDS(start_with([&](auto& own) { own.directory = o.directory; }), errc::directory_in_use);
  CHECK_ENDS(start_with([&](auto& own) { own.listen = first.status().address; }), errc::address_in_use);
  const failure foreign = start_with([](auto& own) { own.listen = "192.0.2.1:7402"; });
  CHECK_ENDS(foreign, errc::bad_address);
  CHECK_HAS(foreign.what, "no interface of this machine has that address; listen on 0.0.0.0");
  CHECK_ENDS(first.start(), errc::stopped);
  first.stop();
  REQUIRE_GOOD(first.wait());
  o.listen = first.status().address;
  REQUIRE_GOOD(reader(o).start());
}

TEST_CASE("reader: it takes nothing from another cluster, or from a member that serves no clients") {
  served_cluster cluster(1), closed(1, [](options&o) { o.clients.enabled = false; });
  reader_options o = reading({cluster.address(1)});
  o.cluster = "another";
  CHECK_ENDS(refusal_of(o), errc::wrong_cluster);
  CHECK_ENDS(refusal_of(reading({closed.address(1)})), errc::not_allowed);
}

}  // namespace
}  // namespace confman::testing
