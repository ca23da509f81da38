// The client service divides its CPU time among the classes of work, and keeps large answers apart.
#include "confman/detail/platform/timer_step.hpp"
#include "unit/service/world.hpp"

namespace service_test {
namespace {

// Where the CPU clock is coarse, as on Windows, each class of work begins with 31 ms more credit.
constexpr bool has_coarse_clock = confman::detail::timer_step.count() != 0;

// Keeps `in_flight` requests pending from now on.
test_peer& flood(served_world& w, const p::request_body& request, int in_flight, const p::hello& hello = {}) {
  test_peer& peer = w.connect(hello);
  peer.on_answer = [&peer, request](const p::answer&) { peer.send(request); };
  for (int i = 0; i < in_flight; ++i) peer.send(request);
  return peer;
}

double share_of_core(served_world& w, std::chrono::seconds time) {
  w.loop.pass(2s);  // This uses up the buckets.
  const std::chrono::nanoseconds before = w.loop.used;
  w.loop.pass(time);
  return std::chrono::duration<double>(w.loop.used - before) / time;
}

std::chrono::nanoseconds time_of(test_peer& peer, const p::request_body& request) {
  const loop_time asked = peer.loop.now();
  const p::answer got = peer.await(peer.send(request), 200s).value();
  CHECK_MESSAGE(!got.error, got.error.what);
  return peer.loop.now() - asked;
}

// Gives the peer ordinary requests that take about a minute while the hosts write.
void add_slow_writes(served_world& w, test_peer& peer) {
  w.backend.busy = true;
  w.backend.write_cost = 10ms;
  for (int i = 0; i < 200; ++i) peer.send(put_of("/" + std::to_string(i)));
  w.loop.pass(1s);
}

bool is_redirected(const p::answer& got) {
  return !got.error && got.last && std::holds_alternative<p::use_bulk>(got.body);
}

template <class Page>
std::vector<Page> all_pages(test_peer& peer, const p::request_body& request) {
  std::vector<Page> pages;
  for (const std::uint64_t id = peer.send(request);; peer.send(id, p::more{})) {
    const p::answer got = peer.await(id).value();
    pages.push_back(std::get<Page>(got.body));
    if (got.last) return pages;
  }
}

}  // namespace

TEST_CASE("service: clients get their share of a core, and the small one only while hosts write") {
  served_world w;
  w.backend.write_cost = 1ms;
  flood(w, put_of("/a"), 50);
  CHECK(share_of_core(w, 4s) == doctest::Approx(0.5).epsilon(0.02).scale(0));
  w.backend.busy = true;
  CHECK(share_of_core(w, 10s) == doctest::Approx(0.04).epsilon(0.05).scale(0));

  // A second class takes half of that share, and does not add to it.
  const std::size_t alone = w.peers.front().received;
  flood(w, put_of("/b", 70'000), 2, bulk_hello);
  CHECK(share_of_core(w, 8s) < 0.041);
  CHECK(w.peers.front().received - alone > 170);
  CHECK(w.peers.back().received > 90);
  w.backend.busy = false;
  CHECK(share_of_core(w, 1s) == doctest::Approx(0.5).epsilon(0.05).scale(0));
}

TEST_CASE("service: lasting throttling causes a warning that names the option, once in ten minutes") {
  served_world w;
  const std::vector<event>& events = w.backend.events;
  w.backend.write_cost = 50ms;
  test_peer& peer = flood(w, put_of("/a"), 4);
  w.loop.pass(2s);
  const auto keep_flooding = std::exchange(peer.on_answer, nullptr);
  w.loop.pass(30s);
  CHECK(events.empty());

  std::string option = "options.clients.time_percent is 50";
  SUBCASE("while no host writes") {}
  SUBCASE("while hosts write") {
    w.backend.busy = true;
    option = "options.clients.busy_time_percent is 4";
  }
  peer.on_answer = keep_flooding;
  for (int i = 0; i < 4; ++i) peer.send(put_of("/a"));
  w.loop.pass(9min);
  REQUIRE(events.size() == 1);
  CHECK((events[0].severity == severity::warning && events[0].kind == event_kind::bound));
  CHECK_MESSAGE(events[0].what.find(option) != std::string::npos, events[0].what);
  w.loop.pass(2min);
  CHECK(events.size() == 2);
}

TEST_CASE("service: small writes are not throttled while no host writes, and share their system calls") {
  served_world w;
  const test_peer& peer = flood(w, put_of("/a"), 64);
  w.loop.pass(300ms);
  CHECK(peer.received > 64 * 200);  // The fake member answers once a millisecond.
  CHECK(peer.reads + peer.writes < peer.received / 4);
  CHECK(w.loop.cpu_readings < peer.received / 20);
}

TEST_CASE("service: renewals and pings overtake the paused requests of their connection") {
  served_world w;
  const p::lease_name lease = w.add_lease(1);
  test_peer& peer = w.connect();
  const std::uint64_t lock = peer.start(p::lock{"/lock"});
  add_slow_writes(w, peer);
  for (int i = 0; i < 8; ++i) {
    for (int k = 0; k < 5; ++k, w.loop.pass(1ms)) peer.send(put_of("/later"));
    CHECK(time_of(peer, p::renew_leases{{lease}}) < 100ms);
    CHECK(time_of(peer, p::renew_lock{lock}) < 30ms);
    CHECK(time_of(peer, p::ping{}) < 30ms);
    w.loop.pass(2500ms);
  }
  CHECK(w.backend.written.size() < 100);

  // The others keep their order, and are served even if the client has left meanwhile.
  peer.hang_up();
  w.loop.pass(60s);
  REQUIRE(w.backend.written.size() == 240);
  for (std::size_t i = 0; i < 200; ++i) REQUIRE(w.backend.written[i].first == "/" + std::to_string(i));
  CHECK(peer.closed);
}

TEST_CASE("service: renewals and pings beyond their rate are ordinary work") {
  served_world w;
  const p::lease_name lease = w.add_lease(1);
  test_peer& peer = w.connect();
  add_slow_writes(w, peer);
  const auto answered_of = [&](const p::request_body& request) {
    const std::uint64_t first = peer.last_id + 1;
    for (int i = 0; i < 100; ++i) peer.send(request);
    w.loop.pass(2100ms);
    return std::count_if(peer.answers.begin(), peer.answers.end(), [&](auto& a) { return a.id >= first; });
  };
  CHECK(answered_of(p::ping{}) == 10);
  CHECK(answered_of(p::renew_leases{{lease}}) == 20);  // The lease has ten, and the connection has ten.
  CHECK(answered_of(p::renew_leases{{{lease.id, {5, 5}}}}) == 10);
  w.loop.pass(60s);
  CHECK(peer.answers.size() == 500);
}

TEST_CASE("service: the backlog of a paused connection is bounded, and so are its reads") {
  served_world w([](options& o) { o.clients.max_request_bytes_per_connection = 100'000; });
  test_peer &greedy = w.connect(), &dribbler = w.connect();
  add_slow_writes(w, greedy);
  for (int i = 0; i < 300; ++i) greedy.send(put_of("/a", 1000));
  for (int i = 0; i < 1000; ++i, w.loop.pass(1ms)) dribbler.send(p::get{"/a"});
  CHECK(greedy.taken < 110'000);
  CHECK(dribbler.reads < 100);
}

TEST_CASE("service: a full request quota does not stop renewals") {
  served_world w([](options& o) { o.clients.max_requests = 1; });
  const p::lease_name lease = w.add_lease(1);
  test_peer& peer = w.connect();
  peer.send(p::get{"/a", {p::freshness::level::at_least, {term_t(1), log_index(3)}}});
  CHECK(peer.ask(put_of("/a")).error.code == errc::busy);
  CHECK(peer.must(p::renew_leases{{lease}}).alive.size() == 1);
  (void)w.backend.put("/a", "");
}

TEST_CASE("service: the renewals of many holders are batched, and leave ordinary calls their share") {
  served_world w;
  std::vector<std::pair<test_peer*, p::lease_name>> holders;
  holders.reserve(2000);
  for (std::uint64_t i = 0; i < 2000; ++i) holders.emplace_back(&w.dial(), w.add_lease(i));
  test_peer& other = w.connect();
  w.loop.pass(1s);
  w.backend.busy = true;
  w.loop.cpu_readings = 0;
  const loop_time start = w.loop.now();
  for (std::size_t i = 0; i < 4000; ++i)
    w.loop.at(start + 250us * static_cast<int>(i),
              [holder = holders[i % 2000]] { holder.first->send(p::renew_leases{{holder.second}}); });
  w.loop.pass(900ms);
  CHECK(w.loop.cpu_readings < 5);
  CHECK(time_of(other, put_of("/a")) < 5ms);
  w.loop.pass(200ms);
  CHECK(w.backend.renewal_batches < 110);
  CHECK(std::all_of(holders.begin(), holders.end(), [](auto& each) { return each.first->received == 3; }));
  CHECK(other.must(p::status{.counts_holders = true}).renewed_here == 2000);
  w.loop.pass(10s);
  CHECK(other.must(p::status{.counts_holders = true}).renewed_here == 0);
}

TEST_CASE("service: a 100 MiB upload beside busy hosts meets its deadline, and delays no small call") {
  served_world w;
  w.backend.busy = true;
  test_peer &uploader = w.connect(bulk_hello), &peer = w.connect();
  const loop_time start = w.loop.now();
  const std::uint64_t upload = uploader.send(put_of("/large", std::size_t{100} << 20));
  while (uploader.answers.empty()) {
    CHECK(time_of(peer, put_of("/small", p::bulk_bytes)) < 5ms);
    REQUIRE(w.loop.now() - start < 20s);  // The client allows 110 s.
    w.loop.pass(500ms);
  }
  CHECK_FALSE(uploader.await(upload).value().error);
}

TEST_CASE("service: large answers to an old client are paced, but do not hold up its lock's renewal") {
  served_world w;
  (void)w.backend.put("/large", std::string(std::size_t{8} << 20, 'x'));
  w.backend.busy = true;
  test_peer &old = w.connect(old_hello), &peer = w.connect();
  const std::uint64_t lock = old.start(p::lock{"/lock"});
  for (int i = 0; i < 10; ++i) old.send(p::get{"/large"});
  w.loop.pass(300ms);
  CHECK(old.answers.size() < (has_coarse_clock ? 8 : 4));
  CHECK(time_of(peer, p::get{"/start"}) < 5ms);
  CHECK(time_of(old, p::renew_lock{lock}) < 30ms);
  w.loop.pass(3s);
  REQUIRE(old.answers.size() == 10);
  CHECK(std::holds_alternative<p::value_answer>(old.answers.back().body));
}

TEST_CASE("service: handshakes get the larger share while holders of leases arrive") {
  const auto greeted_in_two_seconds = [](int one_holder_in, bool cluster_has_leases) {
    served_world w([](options& o) { o.tls = std::make_shared<unused_security>(); });
    w.backend.busy = true;
    if (cluster_has_leases) (void)w.add_lease(1);
    for (int i = 1; i <= 400; ++i) w.dial({2, 1, {}, false, i % one_holder_in == 0}, "writer");
    w.loop.pass(2s);
    return std::count_if(w.peers.begin(), w.peers.end(), [](auto& each) { return each.received != 0; });
  };
  constexpr int few = has_coarse_clock ? 46 : 35;
  CHECK(greeted_in_two_seconds(1000, true) < few);
  CHECK(greeted_in_two_seconds(1, false) < few);
  for (const int one_holder_in : {1, 10}) {
    const auto greeted = greeted_in_two_seconds(one_holder_in, true);
    CHECK(greeted > 280);
    if (!has_coarse_clock) CHECK(greeted < 385);  // The extra credit suffices for all 400.
  }
}

TEST_CASE("service: the newest clients are greeted while more arrive than the share can accept") {
  served_world w([](options& o) { o.tls = std::make_shared<unused_security>(); });
  w.backend.busy = true;
  std::size_t arrived = 0, opened = 0, dropped = 0;
  for (int tick = 0; tick < 1200; ++tick, w.loop.pass(10ms))
    for (int i = 0; i < 20; ++i, ++arrived)
      w.front->admit([&, since = w.loop.now()](bool wanted) -> std::unique_ptr<byte_stream> {
        ++(wanted ? opened : dropped);
        if (!wanted) return nullptr;
        CHECK(w.loop.now() - since < 100ms);
        w.loop.compute(50us);
        test_peer& peer = w.peers.emplace_back(w.loop);
        peer.identity = tls_identity{"new", {}, "writer", {}};
        peer.send(0, p::hello{});
        return std::make_unique<memory_stream>(peer);
      });
  // The share pays for 160 handshakes in this time.
  CHECK(std::count_if(w.peers.begin(), w.peers.end(), [](auto& each) { return each.received != 0; }) > 120);
  CHECK(dropped > 2000);  // They have waited for hello_timeout.
  w.front->finish();
  CHECK(opened + dropped == arrived);
}

// --- use_bulk

TEST_CASE("service: a large answer is redirected before its first page, and small items never are") {
  served_world w;
  for (int i = 0; i < 20; ++i) (void)w.backend.put("/k/" + std::to_string(i), std::string(40'000, 'x'));
  for (int i = 0; i < 3; ++i) (void)w.backend.put("/h", std::string(40'000, 'x'));
  test_peer &peer = w.connect(), &bulk = w.connect(bulk_hello), &old = w.connect(old_hello);
  CHECK(all_pages<p::list_page>(peer, p::list{"/k/"}).size() == 20);
  CHECK(all_pages<p::diff_page>(peer, p::diff{1, {}, "/k/"}).size() == 20);
  CHECK(all_pages<p::history_page>(peer, p::history{"/h"}).size() == 3);

  (void)w.backend.put("/k/last", std::string(70'000, 'x'));
  (void)w.backend.put("/h", std::string(70'000, 'x'));
  const p::request_body reads[] = {p::get{"/h"}, p::list{"/k/"}, p::diff{1, {}, "/k/"}, p::history{"/h"}};
  for (const p::request_body& read : reads) {
    CHECK(is_redirected(peer.ask(read)));
    for (test_peer* const other : {&bulk, &old}) {
      const p::answer got = other->ask(read);
      CHECK_FALSE(got.error);
      CHECK_FALSE(is_redirected(got));
    }
  }
  p::list some{"/k/"};
  some.limit = 20;
  CHECK(all_pages<p::list_page>(peer, some).size() == 20);
  some.limit = 0, some.keys_only = true;
  CHECK(peer.must(some).entries.size() == 21);
  CHECK(peer.largest <= p::bulk_bytes);
}

TEST_CASE("service: a watch gets everything before a large change, and resumes on a bulk connection") {
  served_world w;
  test_peer& peer = w.connect();
  const std::uint64_t id = peer.start(p::watch{{{}, {"/w/"}, {}, true}});
  (void)w.backend.put("/w/a", std::string(50'000, 'x'));
  transaction t;
  (void)w.backend.apply_items(t.put("/w/b", "").put("/w/c", std::string(50'000, 'x')));
  (void)w.backend.put("/other", "");
  const std::uint64_t large = w.backend.put("/w/d", std::string(70'000, 'x'));
  peer.send(id, p::more{10});
  CHECK(peer.next<p::watch_answer>(id).batch.changes.size() == 1);
  CHECK(peer.next<p::watch_answer>(id).batch.changes.size() == 2);
  CHECK(peer.next<p::watch_answer>(id).batch.through == large - 1);
  CHECK(is_redirected(peer.await(id).value()));
  CHECK(peer.largest <= p::bulk_bytes);

  test_peer& bulk = w.connect(bulk_hello);
  (void)bulk.must(p::watch{{{}, {"/w/"}, large - 1, true}});
  CHECK(bulk.ask_more<p::watch_answer>(bulk.last_id).batch.changes.at(0).revision() == large);

  // The history would lose this change before a watch of every change could resume.
  (void)peer.must(p::watch{{{}, {"/w/"}, {}, true}});
  const std::uint64_t huge = w.backend.put("/w/e", std::string(2 << 20, 'x'));
  CHECK(peer.ask_more<p::watch_answer>(peer.last_id).batch.changes.at(0).revision() == huge);
}

TEST_CASE("service: a watch whose resync waits for room tells its client once") {
  served_world w([](options& o) { o.clients.max_listings = 1; });
  for (int i = 0; i < 10; ++i) (void)w.backend.put("/k/" + std::to_string(i), std::string(40'000, 'x'));
  test_peer &lister = w.connect(), &peer = w.connect();
  (void)lister.must(p::list{"/k/"});
  const std::uint64_t id = peer.start(p::watch{{{}, {"/k/"}, 1, false, timeline_id(8)}});
  peer.send(id, p::more{2});
  const watch_batch waits = peer.next<p::watch_answer>(id).batch;
  CHECK((waits.more && waits.changes.empty() && waits.through == 0 && !waits.anew && !waits.from_snapshot));
  CHECK_FALSE(peer.await(id));
  lister.send(lister.last_id, p::cancel{});
  CHECK(peer.next<p::watch_answer>(id).batch.anew);
}

TEST_CASE("service: a quiet watch's position stays in the history while other keys change quickly") {
  served_world w;
  test_peer& peer = w.connect();
  std::uint64_t through = peer.must(p::watch{{{"/quiet"}}}).batch.through;
  peer.on_answer = [&](const p::answer& got) {
    if (const auto* const notice = std::get_if<p::watch_answer>(&got.body)) through = notice->batch.through;
    peer.send(got.id, p::more{});
  };
  peer.send(peer.last_id, p::more{});
  for (int i = 0; i < 4000; ++i, w.loop.pass(400us)) {  // The history lasts for 400 ms.
    (void)w.backend.put("/other", "");
    REQUIRE(through >= w.backend.map.watches().floor());
  }
  CHECK(w.backend.map.watches().floor() > 2000);
}

}  // namespace service_test
