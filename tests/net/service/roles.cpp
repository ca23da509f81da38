// Clients with certificates: their rights, their sessions, and their names in the history.
#if defined(MAKE_CERTIFICATES)

#include "net/service/raw_client.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

void with_roles(options& o) {
  o.tls = certificate_of("member-" + std::to_string(o.self));
  o.clients.roles["admin"] = client_role::everything();
  o.clients.roles["billing"] = {{"/billing", "/shared/"}, {"/billing"}};
}

}  // namespace

TEST_CASE("a certificate's role decides what its client may do") {
  raw_cluster c(
      [](options& o) {
        with_roles(o);
        o.election_timeout = std::max(o.election_timeout, 600ms);  // an election would raise the revision
      },
      3);
  CHECK(says(raw_client(c.address()).greet(), errc::tls_mismatch, "certificate"));
  CHECK(says(raw_client(c.address()).greet(certificate_of("client-guest").get()), errc::not_allowed,
             "'guest'"));
  CHECK(says(raw_client(c.address()).greet(certificate_of("member-2").get()), errc::not_allowed, "node 2"));
  greeted_client billing(c.address(), certificate_of("client-billing").get());
  CHECK(billing.welcome.role == "billing");

  c.map().put("/billing2/secret", "1");
  const std::uint64_t revision = billing.must(put("/billing/rate", "3")).result.revision;
  CHECK(billing.must(p::list{"/billing/"}).entries.size() == 1);
  CHECK(says(billing.ask(p::list{"/billing"}), errc::not_allowed, "end the prefix with '/'"));
  CHECK(says(billing.ask(put("/shared/a", "")), errc::not_allowed, "role 'billing' may not write"));
  CHECK(billing.error_of(p::watch{{{}, {"/"}}}) == errc::not_allowed);
  CHECK(billing.error_of(p::backup{}) == errc::not_allowed);
  transaction t;
  CHECK(billing.error_of(p::commit{t.put("/billing/a", "").erase("/billing2/secret").encoded()}) ==
        errc::not_allowed);
  CHECK(c.map().read().revision() == revision);
  CHECK(c.logs(event_kind::security, "(billing) was refused a request"));

  const p::status_answer status = billing.must(p::status{});
  CHECK(status.state_hash == 0);
  CHECK(status.certificate_issued > 0);
  CHECK(status.certificate_issued < status.metrics.certificate_expiry.count());
  CHECK(status.authority_issued > 0);
  CHECK(status.authority_issued < status.metrics.authority_expiry.count());
  for (const member& each : status.node.members.incoming) CHECK_FALSE(each.incarnation);
  for (const member& each : billing.welcome.members.incoming)
    CHECK(each.incarnation != c.map().members().find_member(each.id)->incarnation);
  for (const member& each : c.map().members().incoming) CHECK(each.incarnation);

  // A session is good at every member for its role, and at none for another.
  const p::session_name session = billing.must(p::open_session{60'000}).session;
  greeted_client again(c.members.address(2), certificate_of("client-billing").get());
  greeted_client admin(c.members.address(2), certificate_of("client-admin-ann").get());
  CHECK(says(admin.ask(p::close_session{session}), errc::session_expired, "another role"));
  CHECK(admin.error_of(put("/a", "", {session, 1, 1})) == errc::session_expired);
  CHECK(again.error_of(p::keep_session{{session.id, 0}}) == errc::session_expired);
  (void)again.must(put("/billing/a", "", {session, 1, 1}));
}

TEST_CASE(
    "what a client with a certificate changes bears its name, and its answers are those of plain writes") {
  raw_cluster c(with_roles);
  greeted_client ann(c.address(), certificate_of("client-admin-ann").get());
  const apply_result first = ann.must(put("/a", "1")).result;
  CHECK_FALSE(first.existed);
  CHECK(c.map().get("/a").value().actor() == "admin/ann");

  // Each of many at once names the one before it.
  std::map<std::uint64_t, std::uint64_t> previous;
  for (int i = 0; i < 60; ++i) ann.send(i % 7 == 2 ? p::write{command_kind::erase, "/a"} : put("/a", "2"));
  for (int i = 0; i < 60; ++i) {
    const apply_result done = raw_client::body_of<p::write_answer>(ann.next()).result;
    CHECK(done.existed == (done.previous_revision != 0));
    previous[done.revision] = done.previous_revision;
  }
  std::uint64_t last = 0;
  const result<std::vector<change>> history = c.map().history("/a");
  REQUIRE(history->size() == 61);
  for (const change& each : *history) {
    CHECK(each.actor() == "admin/ann");
    CHECK(previous[each.revision()] == last);
    last = each.kind == change_kind::put ? each.revision() : 0;
  }
  const p::answer lost = ann.ask(p::write{command_kind::compare_erase, "/a", "", first.revision});
  CHECK(lost.error.code == errc::compare_failed);
  CHECK(std::get<p::write_answer>(lost.body).result.previous_revision == last);
  CHECK(ann.must(p::write{command_kind::compare_erase, "/a", "", last}).result.existed);
  CHECK_FALSE(ann.must(p::write{command_kind::erase, "/a"}).result.existed);

  last = ann.must(put("/a", "3")).result.revision;
  const p::write twice = put("/a", "4", {ann.must(p::open_session{60'000}).session, 1, 1});
  const apply_result once = ann.must(twice).result;
  c.map().put("/a", "5");
  const apply_result repeated = ann.must(twice).result;
  CHECK(repeated.revision == once.revision);
  CHECK(repeated.previous_revision == last);
  CHECK(repeated.replayed);

  transaction forged, branch;
  forged.expect("/a", 0).otherwise(branch.note("bob", "why").put("/b", ""));
  CHECK(ann.must(p::commit{forged.encoded()}).result.branch == 1);
  CHECK(c.map().get("/b").value().actor() == "admin/ann");
  CHECK(c.map().get("/b").value().comment() == "why");

  (void)ann.must(put("/large", std::string(max_transaction_bytes, 'x')));
  CHECK(c.map().get("/large").value().actor().empty());
  CHECK(c.logs(event_kind::security, "can't be recorded as the actor"));
}

TEST_CASE("where not all members are known to support transactions, a write goes without its name") {
  raw_cluster c(with_roles, 3, 1);
  greeted_client ann(c.address(), certificate_of("client-admin-ann").get());
  (void)ann.must(put("/a", "1"));
  CHECK(c.map().get("/a").value().actor().empty());
  CHECK(c.logs(event_kind::security, "may not support transactions"));
}

TEST_CASE("a write has its name while a member is down whose release is remembered") {
  raw_cluster c(with_roles, 3);
  const std::uint64_t leader = c.members.leader(), follower = c.members.follower();
  // The new leader never hears from the third.
  REQUIRE_FALSE(c.members.stop(6 - leader - follower));
  REQUIRE_FALSE(c.members.stop(leader));
  REQUIRE_FALSE(c.members.stop(follower));
  REQUIRE_FALSE(c.members.start(leader));
  REQUIRE_FALSE(c.members.start(follower));
  REQUIRE_FALSE(c.members[leader].wait_until_ready(30s));
  greeted_client ann(c.members.address(leader), certificate_of("client-admin-ann").get());
  (void)ann.must(put("/a", "1"));
  CHECK_FALSE(c.members[leader].get("/a").value().actor().empty());
}

TEST_CASE("no request and no session of its own opens another role's session to a client") {
  raw_cluster c(with_roles, 3);
  greeted_client billing(c.address(), certificate_of("client-billing").get());
  greeted_client admin(c.address(), certificate_of("client-admin-ann").get());
  const p::session_name own = billing.must(p::open_session{60'000}).session;
  const p::session_name foreign = admin.must(p::open_session{60'000}).session;
  transaction t;
  CHECK(billing.error_of(p::commit{t.put("/billing/a", "").encoded(), {foreign, 1, 1}}) ==
        errc::session_expired);
  (void)billing.must(p::keep_session{own});
  CHECK(billing.error_of(p::keep_session{foreign}) == errc::session_expired);
  CHECK(billing.error_of(p::keep_session{{foreign.id, own.proof}}) == errc::session_expired);

  // A learner's incarnation is a key to all proofs, as a voter's is.
  const member_change demotion{member_change::action::add_learner, {node_id(c.members.follower()), {}}};
  REQUIRE(eventually([&] {
    (void)c.members[c.members.leader()].change_members({demotion});
    return !c.map().members().learners.empty();
  }));
  CHECK(admin.must(p::status{}).node.members.learners.at(0).incarnation);
  CHECK_FALSE(billing.must(p::status{}).node.members.learners.at(0).incarnation);
}

TEST_CASE("handshakes take turns, and a slow one gives way") {
  raw_cluster c([](options& o) {
    with_roles(o);
    o.clients.max_handshakes = 1;
    o.clients.hello_timeout = 6s;
  });
  raw_client silent(c.address()), slow(c.address());
  slow.send_bytes("\x16\x03\x01");
  std::this_thread::sleep_for(300ms);
  greeted_client good(c.address(), certificate_of("client-billing").get());
  CHECK(slow.is_closed());
  CHECK(c.logs(event_kind::client, "max_handshakes"));
}

TEST_CASE("a map whose transport would ignore options.tls doesn't start") {
  asio::io_context io;
  loopback_network network;
  options o = memory_options();
  with_roles(o);
  memory_map map(io.get_executor(), o, network);
  const failure refused = map.start();
  CHECK(refused.code == errc::bad_option);
  CHECK(refused.what.find("options.tls") != std::string::npos);
}

#endif
