// Requests that come slowly, often or once more, and what they claim about who sends them.
#include "net/service/raw_client.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("bytes of a slow request count as they arrive, until it ends or gives way") {
  raw_cluster c([](options& o) {
    o.clients.max_request_bytes = 100'000;
    o.clients.stall_timeout = 10min;
  });
  greeted_client hog(c.address()), good(c.address());
  const std::string request = raw_client::frame_of(1, put("/hog", std::string(1 << 20, 'x')));
  const p::write medium = put("/good", std::string(90'000, 'x'));
  hog.send_bytes(request.substr(0, 100));
  (void)good.must(medium);
  hog.send_bytes(request.substr(100, 200'000));

  SUBCASE("its client leaves") {
    CHECK(eventually([&] { return good.error_of(medium) == errc::busy; }));
    (void)good.must(put("/good", std::string(p::bulk_bytes, 'x')));  // It has another quota.
    hog.close();
    CHECK(eventually([&] { return !good.error_of(medium); }));
  }
  SUBCASE("it may take its time as long as nobody needs the room") {
    std::this_thread::sleep_for(1300ms);
    (void)good.must(put("/good", "small"));
    CHECK(c.map().metrics().client_connections == 2);

    CHECK(eventually([&] { return good.error_of(medium) == errc::busy; }));
    CHECK(c.logs(event_kind::bound, "reached options.clients.max_request_bytes"));
    REQUIRE(eventually([&] { return !good.error_of(medium); }));
    CHECK(says(hog.next(), errc::busy, "need the buffer space"));
  }
  CHECK_FALSE(c.map().get("/hog"));
}

TEST_CASE("clients that may not write leave the writers room") {
  raw_cluster c([](options& o) {
    o.clients.plain = client_role{{"/"}};
    o.clients.max_request_bytes = 100'000;
  });
  greeted_client reader(c.address()), other(c.address());
  // The first bytes of a write are enough to refuse it.
  const std::string large(1 << 20, 'x');
  transaction t;
  for (const p::request_body& body :
       {p::request_body(put("/a", large)), {p::commit{t.put("/a", large).encoded()}}}) {
    const std::string request = raw_client::frame_of(1, body);
    reader.send_bytes(request.substr(0, 100));
    REQUIRE(says(reader.next(), errc::not_allowed, "has no write permission"));
    reader.send_bytes(request.substr(100));
  }
  p::list waits{"/", {p::freshness::level::at_least, {term_t(1), log_index(1'000'000)}}};
  waits.start_after = std::string(60'000, '/');
  reader.send(waits);
  (void)reader.must(p::ping{});
  CHECK(says(other.ask(waits), errc::busy, "half of options.clients.max_request_bytes"));
}

TEST_CASE("a ping overtakes the requests that wait for CPU time, and those are served afterwards") {
  raw_cluster c([](options& o) { o.clients.time_percent = 5; });
  greeted_client client(c.address());
  constexpr std::uint64_t gets = 60'000;
  const std::string get = raw_client::frame_of(1, p::get{"/a"});
  std::string requests;
  for (std::uint64_t i = 0; i < gets; ++i) requests += get;
  client.send_bytes(requests + raw_client::frame_of(2, p::ping{}));
  std::uint64_t before = 0;
  while (client.next().id == 1) ++before;
  CHECK(before < gets);
  CHECK(client.next().id == 1);
}

TEST_CASE("the log hears of every request of an administrator") {
  raw_cluster c;
  greeted_client admin(c.address());
  for (int i = 0; i < 8; ++i)
    CHECK(says(admin.ask(p::transfer_leadership{node_id(9)}), errc::not_a_member, "node 9"));
  p::change_members change;
  change.changes = {{member_change::action::remove, {node_id(7), {}, {}, 1}}};
  CHECK(admin.error_of(change));
  CHECK(c.logs(event_kind::client, "asks to change the members: remove node 7"));
  CHECK(c.events(event_kind::client, "asks to transfer leadership to node 9") == 8);
}

TEST_CASE("a session or sequence that can't be is named") {
  raw_cluster c;
  greeted_client client(c.address());
  for (const p::once_token& wrong : {p::once_token{{}, 1, 0}, {{5, 0}, 0, 0}, {{5, 0}, 1, 2}})
    CHECK(says(client.ask(put("/a", "", wrong)), errc::bad_option, "sequence"));
  CHECK(says(client.ask(p::keep_session{}), errc::bad_option, "open a session"));
}

TEST_CASE("a session of another cluster doesn't get the answers of one with its id") {
  raw_cluster c, other;
  greeted_client here(c.address()), there(other.address());
  const p::session_name mine = here.must(p::open_session{60'000}).session;
  const p::session_name foreign{mine.id, there.must(p::open_session{60'000}).session.proof};
  (void)here.must(put("/a", "", {mine, 1, 1}));
  CHECK(says(here.ask(put("/b", "", {foreign, 1, 1})), errc::session_expired, "role or cluster"));
}

TEST_CASE("a session outlasts the removal of the member with the lowest id, and a restart") {
  raw_cluster c({}, 3);
  auto& members = c.members;
  const p::session_name session = greeted_client(c.address()).must(p::open_session{60'000}).session;
  REQUIRE(eventually([&] {
    (void)members[members.leader()].change_members({{member_change::action::remove, {node_id(1), {}}}});
    return !members[2].members().contains(node_id(1));
  }));
  members.stop(2);
  REQUIRE_FALSE(members.start(2));
  REQUIRE_FALSE(members[2].wait_until_ready(30s));
  CHECK_FALSE(greeted_client(members.address(2)).error_of(put("/a", "", {session, 1, 1})));
}

TEST_CASE("any role can tell by the welcome whether the cluster is still the same") {
  const auto no_rights = [](options& o) { o.clients.plain = client_role{}; };
  raw_cluster c(no_rights), other(no_rights);
  const auto digest_of = [](raw_cluster& at) {
    REQUIRE(eventually([&] { return static_cast<bool>(at.map().members().incoming.at(0).incarnation); }));
    return greeted_client(at.address()).welcome.members.incoming.at(0).incarnation;
  };
  const incarnation_id first = digest_of(c);
  CHECK(first == digest_of(c));
  CHECK(first != digest_of(other));
  CHECK(first != c.map().members().incoming.at(0).incarnation);
}

#if defined(MAKE_CERTIFICATES)

namespace {

void with_ann(options& o) {
  o.tls = certificate_of("member-1");
  o.clients.roles["admin"] = client_role::everything();
}

}  // namespace

TEST_CASE("a write that is repeated late tells the revision that it replaced, or that nobody knows it") {
  for (const bool remembers : {true, false}) {
    CAPTURE(remembers);
    raw_cluster c([remembers](options& o) {
      with_ann(o);
      o.watch_history_changes = 4;
      if (!remembers) o.history_bytes = 0;
    });
    greeted_client ann(c.address(), certificate_of("client-admin-ann").get());
    const p::session_name session = ann.must(p::open_session{60'000}).session;
    const p::write writes[] = {put("/a", "1", {session, 1, 1}),
                               put("/a", "2", {session, 2, 1}),
                               put("/a", "3", {session, 3, 1}),
                               {command_kind::erase, "/a", "", 0, {session, 4, 1}},
                               {command_kind::erase, "/a", "", 0, {session, 5, 1}}};
    std::vector<apply_result> first;
    for (const p::write& each : writes) first.push_back(ann.must(each).result);
    for (std::size_t i = 1; i < 4; ++i) CHECK(first[i].previous_revision == first[i - 1].revision);
    CHECK_FALSE(first[4].existed);
    CHECK_FALSE(ann.must(writes[4]).result.existed);
    for (int i = 0; i < 8; ++i) c.map().put("/a", "later");
    for (std::size_t i = 0; i < first.size(); ++i) {
      const apply_result again = ann.must(writes[i]).result;
      CHECK(again.revision == first[i].revision);
      CHECK(again.previous_revision == (remembers ? first[i].previous_revision : ~std::uint64_t{0}));
    }
  }
}

TEST_CASE("a lock's holder is whom the certificate names") {
  raw_cluster c(with_ann);
  greeted_client ann(c.address(), certificate_of("client-admin-ann").get());
  const auto holder = [&](const std::string& key, const std::string& who) {
    p::lock asked{key};
    asked.who = who;
    (void)ann.must(asked);
    return std::string(ann.must(p::holder{key}).entry.value());
  };
  CHECK(holder("/a", "") == "admin/ann");
  CHECK(holder("/b", "admin/bob") == "admin/ann: admin/bob");
}

#endif
