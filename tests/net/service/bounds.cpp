// Clients that are broken, slow or greedy: each meets a bound, is told which, and harms nobody else.
#if !defined(_WIN32)
#include <fcntl.h>
#include <sys/resource.h>
#endif

#include <list>

#include "net/service/raw_client.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::uint64_t refused_as(config_map& map, std::string_view reason) {
  for (const refused_connections& each : map.metrics().connections_refused)
    if (each.reason == reason) return each.count;
  return 0;
}

bool has_clients(config_map& map, std::uint64_t count) {
  return eventually([&] { return map.metrics().client_connections == count; });
}

}  // namespace

TEST_CASE("bytes that are no requests end their connection with a reason") {
  raw_cluster c;
  greeted_client good(c.address());
  const std::string hello = raw_client::frame_of(0, p::hello{}), get = raw_client::frame_of(1, p::get{"/a"});
  const std::string watch = raw_client::frame_of(1, p::watch{{{"/a"}}});
  std::string damaged = get;
  damaged.back() ^= 1;
  const std::pair<std::string, const char*> cases[] = {
      {"GET / HTTP/1.1\r\n\r\n", "not a confman client request"},
      {get, "not a protocol handshake"},
      {raw_client::frame_of(0, put("/a", std::string(5000, 'x'))), "not a protocol handshake"},
      {hello + damaged, "checksum"},
      {hello + raw_client::frame_of(1, p::hello{}), "second protocol handshake"},
      {hello + raw_client::frame_of(0, p::ping{}), "not already in use"},
      {hello + watch + watch, "not already in use"},
  };
  for (const auto& each : cases) {
    raw_client bad(c.address());
    bad.send_bytes(each.first);
    p::answer last = bad.next();
    while (!last.error) last = bad.next();
    CHECK(says(last, errc::bad_frame, each.second));
    CHECK(bad.is_closed());
  }
  CHECK(says(raw_client(c.address()).greet(nullptr, {9, 9}), errc::protocol_mismatch, "upgrade"));
  CHECK(says(raw_client(c.address()).greet(nullptr, {1, 1, "other"}), errc::wrong_cluster, "other"));
  CHECK(raw_client::body_of<p::welcome>(raw_client(c.address()).greet(nullptr, {9, 1})).version == 2);
  CHECK(raw_client::body_of<p::welcome>(raw_client(c.address()).greet(nullptr, {1, 1})).version == 1);

  // A connection that is cut anywhere leaves nothing behind, and writes nothing.
  const std::string whole = hello + watch + raw_client::frame_of(2, put("/cut", "1"));
  for (std::size_t size = 0; size < whole.size(); size += 3)
    raw_client(c.address()).send_bytes(whole.substr(0, size));
  // A byte at a time is as good as all at once.
  for (const char byte : get) good.send_bytes({&byte, 1});
  CHECK(good.next().id == 1);
  CHECK(has_clients(c.map(), 1));
  CHECK(eventually([&] { return c.map().metrics().watches == 0; }));
  CHECK_FALSE(c.map().get("/cut"));
  CHECK(refused_as(c.map(), "protocol") >= 4);
  CHECK(c.logs(event_kind::client, "was disconnected"));
}

TEST_CASE("silent, stalled and idle clients are closed, each by its own deadline") {
  raw_cluster c([](options& o) {
    o.clients.hello_timeout = 1500ms;
    o.clients.stall_timeout = 500ms;
    o.clients.idle_timeout = 2s;
  });
  c.map().put("/a", std::string(250'000, 'x'));
  c.map().put("/b", std::string(250'000, 'x'));
  c.map().put("/c", "");
  raw_client silent(c.address());
  greeted_client idle(c.address()), stalled(c.address());
  bulk_client deaf(c.address()), lister(c.address());
  stalled.send_bytes(raw_client::frame_of(1, put("/never", std::string(100'000, 'x'))).substr(0, 50'000));
  for (int i = 0; i < 400; ++i) deaf.send(p::get{"/a"});
  CHECK_FALSE(lister.ask(p::list{}).last);

  CHECK(says(lister.next(), errc::timed_out, "next page"));
  CHECK(says(stalled.next(), errc::timed_out, "stall_timeout"));
  CHECK(says(idle.next(), errc::timed_out, "idle_timeout"));
  CHECK(silent.is_closed());
  CHECK(c.logs(event_kind::client, "it has not read its responses"));
  CHECK(c.logs(event_kind::client, "hello_timeout"));
  CHECK(has_clients(c.map(), 0));
  CHECK(refused_as(c.map(), "silent") == 1);
}

TEST_CASE("a client that never reads is not listened to, and gives way when others need the room") {
  raw_cluster c([](options& o) {
    o.clients.max_answer_bytes = 2 << 20;
    o.clients.stall_timeout = 10min;
  });
  c.map().put("/large", std::string(1 << 20, 'x'));
  std::list<bulk_client> deaf;
  for (int i = 0; i < 4; ++i) {
    greeted_client& one = deaf.emplace_back(c.address());
    for (int k = 0; k < 200; ++k) one.send(p::get{"/large"});
    one.send(put("/behind", "200 MiB of answers"));
  }
  bulk_client good(c.address());
  CHECK(c.logs(event_kind::bound, "max_answer_bytes"));
  CHECK(good.must(p::get{"/large"}).entry.value().size() == 1 << 20);
  (void)good.must(put("/good", ""));
  CHECK_FALSE(c.map().get("/behind"));
}

TEST_CASE("answers that wait for room don't take it themselves") {
  raw_cluster c([](options& o) { o.clients.max_answer_bytes = 4096; });
  const std::string value(20'000, 'x');
  c.map().put("/large", value);
  greeted_client client(c.address());
  constexpr std::uint64_t count = 200;
  std::string requests;
  for (std::uint64_t id = 1; id <= count; ++id)
    requests += raw_client::frame_of(id, p::get{"/large", {p::freshness::level::linearizable}});
  client.send_bytes(requests);
  for (std::uint64_t i = 0; i < count; ++i)
    CHECK(raw_client::body_of<p::value_answer>(client.next()).entry.value().size() == value.size());
}

TEST_CASE("requests that wait are bounded, and leave the host its share of the map's queues") {
  raw_cluster c([](options& o) {
    o.max_pending_requests = 24;
    o.clients.max_requests_per_connection = 4;
  });
  greeted_client greedy(c.address()), second(c.address());
  const p::get far_ahead{"/a", {p::freshness::level::at_least, {term_t(1), log_index(1'000'000)}}};
  for (int i = 0; i < 4; ++i) greedy.send(far_ahead);
  for (int i = 0; i < 100; ++i)
    CHECK(says(greedy.ask(far_ahead), errc::busy, "max_requests_per_connection (4)"));
  (void)greedy.must(p::ping{});
  for (int i = 0; i < 2; ++i) second.send(far_ahead);
  // They count until the map has answered, also when their client is gone.
  greedy.close();
  CHECK(has_clients(c.map(), 1));
  CHECK(says(second.ask(put("/a", "")), errc::busy, "max_requests (6)"));
  CHECK_FALSE(barrier_error(c.map()));
  CHECK(c.logs(event_kind::bound, "max_requests"));
  CHECK(c.events(event_kind::bound, "max_requests") <= 10);
}

TEST_CASE("watches, locks and listings are bounded, and come free with their connection") {
  raw_cluster c([](options& o) {
    client_access& a = o.clients;
    a.max_watches_per_connection = a.max_watches = 6;
    a.max_watch_combinations = a.max_locks = a.max_listings = 1;
  });
  for (const char* const key : {"/a", "/b", "/c"}) c.map().put(key, std::string(250'000, 'x'));
  bulk_client first(c.address()), second(c.address());
  (void)first.must(p::watch{{{"/a", "/b"}}});
  (void)second.must(p::watch{{{"/a", "/b"}}});
  CHECK(says(second.ask(p::watch{{{"/a", "/c"}}}), errc::busy, "max_watch_combinations"));
  (void)first.must(p::watch{{{"/a", "/b"}}});
  CHECK(says(second.ask(p::watch{{{"/a"}}}), errc::busy, "max_watches (6)"));
  (void)first.must(p::lock{"/one"});
  CHECK(says(second.ask(p::lock{"/two"}), errc::busy, "max_locks"));
  CHECK_FALSE(first.ask(p::list{}).last);
  CHECK(says(second.ask(p::list{}), errc::busy, "max_listings"));
  CHECK(second.must(p::list{"/a"}).entries.size() == 1);

  first.close();
  CHECK(has_clients(c.map(), 1));
  (void)second.must(p::watch{{{"/a"}}});
  (void)second.must(p::lock{"/one"});
  CHECK(second.pages(p::list{}).size() > 1);
}

TEST_CASE("a connection at its own bounds leaves the others theirs") {
  raw_cluster c([](options& o) {
    client_access& a = o.clients;
    a.max_watches_per_connection = 2;
    a.max_locks_per_connection = a.max_listings_per_connection = 1;
    a.max_request_bytes_per_connection = 10'000;
  });
  for (const char* const key : {"/a", "/b", "/c"}) c.map().put(key, std::string(250'000, 'x'));
  bulk_client greedy(c.address()), modest(c.address());
  CHECK(says(greedy.ask(p::lock{"/long", 0, 0, std::string(4097, 'x')}), errc::value_too_large, "`who`"));
  const std::pair<p::request_body, const char*> cases[] = {
      {p::watch{{{"/a"}, {"/b"}}}, "max_watches_per_connection (2)"},
      {p::lock{"/greedy", 600'000, 0}, "max_locks_per_connection (1)"},
      {p::list{}, "max_listings_per_connection (1)"}};
  for (const auto& each : cases) {
    CHECK_FALSE(greedy.ask(each.first).error);
    CHECK(says(greedy.ask(each.first), errc::busy, each.second));
  }
  (void)modest.must(p::watch{{{"/a"}, {"/b"}}});
  (void)modest.must(p::lock{"/modest"});
  (void)modest.must(p::list{});

  p::list waits{"/", {p::freshness::level::at_least, {term_t(1), log_index(1'000'000)}}};
  waits.start_after = "/" + std::string(6000, 'x');
  greedy.send(waits);
  const p::write medium = put("/medium", std::string(6000, 'x'));
  CHECK(says(greedy.ask(medium), errc::busy, "max_request_bytes_per_connection (10000)"));
  (void)modest.must(medium);
}

TEST_CASE("one connection too many is told so") {
  raw_cluster c([](options& o) { o.clients.max_connections = 2; });
  greeted_client first(c.address()), second(c.address());
  CHECK(says(raw_client(c.address()).greet(), errc::busy, "max_connections"));
  // Also when more come than the service would tell.
  std::list<raw_client> crowd;
  for (int i = 0; i < 40; ++i) crowd.emplace_back(c.address());
  CHECK(eventually([&] { return refused_as(c.map(), "busy") >= 9; }));
  for (raw_client& each : crowd) CHECK(says(each.greet(), errc::busy, "max_connections"));
  CHECK(c.map().metrics().client_connections == 2);
  first.close();
  CHECK(has_clients(c.map(), 1));
  CHECK_FALSE(raw_client(c.address()).greet().error);
}

#if !defined(_WIN32)  // which has no limit to lower
struct low_descriptor_limit {
  low_descriptor_limit() {
    ::getrlimit(RLIMIT_NOFILE, &before);
    const rlimit low{300, before.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &low);
  }
  ~low_descriptor_limit() { ::setrlimit(RLIMIT_NOFILE, &before); }
  rlimit before{};
};

TEST_CASE("a few clients reach a member whose server uses most descriptors") {
  raw_cluster c;
  const low_descriptor_limit limit;
  std::vector<posix_file_system::file> of_server;
  do of_server.emplace_back(::open("/dev/null", O_RDONLY | O_CLOEXEC), "");
  while (of_server.back().descriptor() >= 0 && of_server.back().descriptor() < 240);
  std::list<raw_client> few;
  for (int i = 0; i < 5; ++i) CHECK_FALSE(few.emplace_back(c.address()).greet().error);
  c.map().put("/a", "1");
  CHECK(c.map().take_snapshot());
}

TEST_CASE("clients leave the process descriptors of its own") {
  raw_cluster c;
  const low_descriptor_limit limit;
  std::list<raw_client> crowd;
  p::answer last;
  while (!last.error) last = crowd.emplace_back(c.address()).greet();
  CHECK(says(last, errc::busy, "ulimit -n"));
  CHECK(crowd.size() > 20);
  c.map().put("/a", "1");
  CHECK(c.map().take_snapshot());
}
#endif

TEST_CASE("a member may serve no clients, or plain ones in part") {
  SUBCASE("none") {
    raw_cluster c([](options& o) { o.clients.enabled = false; });
    CHECK(says(raw_client(c.address()).greet(), errc::not_allowed, "options.clients.enabled"));
    CHECK(refused_as(c.map(), "not_allowed") == 1);
  }
  SUBCASE("readers") {
    raw_cluster c([](options& o) { o.clients.plain = client_role{{"/"}}; });
    greeted_client client(c.address());
    CHECK_FALSE(client.must(p::get{"/a"}).entry);
    CHECK(says(client.ask(put("/a", "")), errc::not_allowed, "options.clients.plain"));
  }
}
