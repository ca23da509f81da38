// These tests count the round trips of a real client core and a real service, in virtual time.
#include "confman/detail/client/core.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "lib/check_failure.hpp"
#include "unit/service/world.hpp"

namespace service_test {

using confman_test::check_failure;

namespace {

constexpr std::chrono::milliseconds one_way{50}, round_trip = 2 * one_way;

// This is a client's end of a distant connection to the world's member.
class distant_stream final : public confman_test::client_stream {
 public:
  explicit distant_stream(served_world& to) : world_(to), peer_(to.peers.emplace_back(to.loop)) {}

  void async_connect(const host_port&, std::size_t, std::shared_ptr<security>, open_handler done) override {
    peer_.on_answer = [this, alive = std::weak_ptr(alive_)](const p::answer& answer) {
      if (alive.expired()) return;
      std::string bytes;
      p::append_answer(bytes, answer);
      after(one_way, [this, bytes] { arrived_ += bytes, deliver(); });
    };
    after(round_trip, [opened = std::move(done)] { opened({}); });
    after(round_trip + one_way, [this] { world_.front->accept(std::make_unique<memory_stream>(peer_)); });
  }
  void async_read_some(const read_buffers& into, read_handler done) override {
    into_ = into[0].empty() ? into[1] : into[0];
    reading_ = std::move(done);
    after({}, [this] { deliver(); });
  }
  void async_write(std::string_view bytes, handler done) override {
    after(one_way, [this, kept = std::string(bytes)] { peer_.send_bytes(kept); });
    after({}, [written = std::move(done)] { written({}); });
  }
  void close() noexcept override {
    alive_.reset();
    reading_ = nullptr;
  }
  host_port remote() override { return {"member", 1}; }
  failure explain(std::error_code error) const override { return {error, "lost"}; }

 private:
  void after(std::chrono::milliseconds delay, std::function<void()> work) {
    world_.loop.at(world_.loop.now() + delay, [alive = std::weak_ptr(alive_), due = std::move(work)] {
      if (!alive.expired()) due();
    });
  }
  void deliver() {
    if (!reading_ || arrived_.empty()) return;
    const std::size_t size = arrived_.copy(into_.data(), into_.size());
    arrived_.erase(0, size);
    std::exchange(reading_, nullptr)({}, size);
  }

  served_world& world_;
  test_peer& peer_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
  std::string arrived_;
  std::span<char> into_;
  read_handler reading_;
};

struct distant_world : client_owner {
  distant_world() {
    w.backend.shown.leader = node_id(1);
    w.backend.raft_round = round_trip;
    w.loop.streams = [this] { return std::make_unique<distant_stream>(w); };
  }
  distant_world(distant_world&&) = delete;
  virtual ~distant_world() { core->shut_down(); }

  // Makes a call, and returns how many whole round trips it has taken.
  std::int64_t round_trips_of(call_kind kind, p::request_body request) {
    const loop_time began = w.loop.now();
    loop_time ended = began;
    const auto done = [&](p::answer&& answer) { error = answer.error, ended = w.loop.now(); };
    core->submit(core->next_number(), std::make_shared<single_call>(kind, std::move(request), done), {});
    w.loop.pass(11s);
    return (ended - began) / round_trip;
  }
  std::int64_t round_trips_of_put() { return round_trips_of(call_kind::write, put_of("/a")); }
  [[nodiscard]] std::size_t sessions() const { return w.backend.map.sessions().size(); }
  void on_event(event) override {}

  served_world w;
  const std::shared_ptr<client_core> core =
      std::make_shared<client_core>(w.loop, *this, client_options{.addresses = {"member:1"}});
  failure error;
};

p::hello hello_for_session(timeline_id timeline = {}) {
  return {.session = {60'000, timeline}};
}

TEST_CASE_FIXTURE(distant_world, "round trips: a client's first write takes five, and a later one two") {
  std::int64_t expected = 5;
  SUBCASE("the client knows nothing of the cluster") {}
  SUBCASE("a reader has pinned the client") {
    core->pin("new", cluster_id(9), timeline_id(7));
  }
  SUBCASE("the member speaks version 1") {
    w.front->newest_version = 1;
    expected = 6;
  }
  CHECK(round_trips_of_put() == expected);
  CHECK_FALSE(error);
  CHECK(round_trips_of_put() == 2);
  CHECK((!error && sessions() == 1 && w.backend.written.size() == 2));
}

TEST_CASE_FIXTURE(distant_world, "round trips: a read opens no session") {
  CHECK(round_trips_of(call_kind::read, p::get{"/a"}) == 3);
  CHECK((!error && sessions() == 0));
}

TEST_CASE_FIXTURE(distant_world, "round trips: a first write leaves no trace in a wrong cluster") {
  SUBCASE("it has another timeline") {
    core->pin("new", cluster_id(9), timeline_id(8));
  }
  SUBCASE("it has another id, and the client knows no timeline") {
    core->pin("new", cluster_id(10));
  }
  const std::uint64_t before = w.backend.map.revision();
  (void)round_trips_of_put();
  CHECK(error.code == errc::wrong_cluster);
  CHECK((w.backend.map.revision() == before && w.backend.written.empty()));
}

TEST_CASE_FIXTURE(distant_world, "round trips: without a majority, a first write is certainly not applied") {
  w.backend.lacks_majority = true;
  (void)round_trips_of_put();
  CHECK((error.code == errc::no_leader && w.backend.written.empty()));
}

TEST_CASE_FIXTURE(distant_world, "early session: a member opens none unless it could serve the request") {
  w.settings.clients.roles["monitor"] = {{"/"}};
  std::string role = "writer";
  p::hello hello = hello_for_session();
  SUBCASE("the role may not write") {
    role = "monitor";
  }
  SUBCASE("the member has no leader") {
    w.backend.shown.leader = {};
  }
  SUBCASE("the time to live is invalid") {
    hello.session.time_to_live_ms = max_session_ttl_ms + 1;
  }
  test_peer& peer = w.connect(hello, role);
  w.loop.pass(1s);
  CHECK((sessions() == 0 && peer.answers.empty() && !peer.closed));
}

TEST_CASE_FIXTURE(distant_world, "early session: a hello for a cluster of another name opens none") {
  p::hello hello = hello_for_session();
  hello.cluster = "other";
  CHECK(w.dial(hello).await(0).value().error.code == errc::wrong_cluster);
  w.loop.pass(1s);
  CHECK(sessions() == 0);
}

TEST_CASE_FIXTURE(distant_world, "early session: it answers one matching request, and only soon") {
  test_peer& peer = w.connect(hello_for_session(timeline_id(7)));
  const std::uint64_t early = w.backend.map.revision() + 1;
  const auto open = [&](std::uint64_t time_to_live_ms) {
    return peer.must(p::open_session{time_to_live_ms}).session.id;
  };
  SUBCASE("it is still being opened") {
    const std::uint64_t first = peer.send(p::open_session{60'000});
    CHECK(open(60'000) == early + 1);
    CHECK(peer.next<p::session_answer>(first).session.id == early);
  }
  SUBCASE("it is open") {
    w.loop.pass(1s);
    CHECK((sessions() == 1 && peer.answers.empty()));
    CHECK(open(30'000) != early);
    CHECK(open(60'000) == early);
    CHECK(open(60'000) != early);
  }
  SUBCASE("it is old") {
    w.loop.pass(10s);
    CHECK(open(60'000) == early + 1);
  }
  SUBCASE("it has failed") {
    w.backend.lacks_majority = true;
    w.loop.pass(1s);
    CHECK(peer.answers.empty());
    w.backend.lacks_majority = false;
    CHECK(open(60'000) == early);
  }
}

TEST_CASE_FIXTURE(distant_world,
                  "round trips: an amendment ends a reader's long poll, and has no answer itself") {
  test_peer& peer = w.connect();
  readers::feed_request request, amendment;
  request.wait_ms = 200;
  amendment.amends = true;
  amendment.demand.ticket = 3;
  peer.send(77, p::feed{encode(amendment)});  // There is nothing to amend yet.
  request.revision = readers::decode_answer(peer.must(p::feed{encode(request)}).bytes)->revision;

  const std::uint64_t id = peer.send(p::feed{encode(request)});
  CHECK_FALSE(peer.await(id, 50ms));
  check_failure(peer.ask(p::feed{encode(request)}).error, errc::busy, "send one at a time");
  peer.send(id, p::feed{encode(amendment)});
  const p::answer answer = peer.await(id, 5ms).value();
  CHECK(readers::decode_answer(std::get<p::carried_answer>(answer.body).bytes)->page.proved == 3);
  w.loop.pass(1s);
  CHECK(peer.answers.empty());
  check_failure(peer.await(0, 10s).value().error, errc::timed_out, "the reader stopped requesting changes");
}

}  // namespace

TEST_CASE("service: it refuses a prefix that is no path, a backup without a directory, and a relay's reads") {
  served_world w;
  check_failure(w.connect().ask(p::list_leases{"locks"}).error, errc::key_not_a_path, "'locks'");
  check_failure(w.connect().ask(p::backup{}).error, errc::storage_failed, "no directory for a backup");
  w.front->end(), w.front->finish(), w.loop.pass(1s);
  w.front.emplace(w.loop, w.backend, std::shared_ptr<service::feed_server>(), w.settings, w.counters);
  check_failure(w.connect().ask(p::get{"/a"}).error, errc::not_allowed, "this is a relay");
}

TEST_CASE("service: a watch ends if its client stalls in the middle of a diff") {
  served_world w;
  for (const char* const key : {"/a", "/b"}) (void)w.backend.put(key, std::string(60'000, 'v'));
  test_peer& peer = w.connect();
  (void)peer.must(p::watch{{{}, {"/"}, 1, false, timeline_id(3)}});
  REQUIRE(peer.ask_more<p::watch_answer>(peer.last_id).batch.through == 0);
  check_failure(peer.await(peer.last_id, 35s).value().error, errc::watch_lagged, "the client was too slow");
}

TEST_CASE("service: a watch ends at a revision that is too large for an answer") {
  served_world w([](options& o) { o.watch_buffer_bytes = std::size_t{1} << 30; });
  const std::string value(1 << 20, 'v');
  for (std::size_t i = 0; i < p::max_answer_bytes >> 20; ++i)
    (void)w.backend.put("/d/" + std::to_string(i), value);
  test_peer& peer = w.connect();
  (void)peer.must(p::watch{{{}, {"/d/"}}});
  peer.send(peer.last_id, p::more{});
  transaction t;
  REQUIRE_FALSE(w.backend.apply_items(t.erase_below("/d/")).code);
  check_failure(peer.await(peer.last_id).value().error, errc::compacted, "exceed the maximum response size");
}

TEST_CASE("service: a client whose member stops is told to use another one") {
  served_world w;
  test_peer& peer = w.connect();
  const std::uint64_t id = peer.start(p::watch{{{"/a"}}});
  peer.send(id, p::more{});
  w.backend.map.watches().close();
  const failure why = peer.await(id).value().error;
  CHECK((why.code == errc::stopped && why.what == "this member has stopped: use another member"));
}

}  // namespace service_test
