// The client service negotiates its protocol, and serves leases, locks and ordered writes.
#include "unit/service/world.hpp"

namespace service_test {
namespace {

using place_state = p::turn_answer::state;

p::lease_name open_through(test_peer& peer, std::uint64_t seed) {
  return {peer.must(p::open_lease{{seed, 1}, 10'000}).id, {seed, 1}};
}

p::commit owned_put(const p::lease_name& lease, const std::string& key, const std::string& value = {}) {
  transaction t;
  return {t.owned_by(lease.id).put(key, value).encoded(), {}, 0, lease};
}

p::await_turn join_queue(test_peer& peer, const p::lease_name& lease, const std::string& who) {
  const std::string place = "/lock/" + name_place(lease.id, 1);
  return {lease, "/lock", place, peer.must(owned_put(lease, place, who)).result.revision};
}

}  // namespace

TEST_CASE("service: version 2 tells the timeline, the predecessor and the leases") {
  served_world w;
  (void)w.add_lease(1);
  const p::welcome welcome = w.dial().next<p::welcome>(0);
  CHECK(welcome.version == 2);
  CHECK(welcome.timeline == timeline_id(7));
  CHECK(welcome.replaces == "old");
  test_peer& peer = w.peers.back();
  const p::status_answer status = peer.must(p::status{});
  CHECK(status.timeline == timeline_id(7));
  CHECK(status.client_leases == 1);

  w.backend.shown.members.incoming = {{node_id(1), {}}};
  w.backend.shown.last = log_index(5);
  CHECK(peer.must(p::ping{}).members_at == log_index(5));
  w.backend.shown.last = log_index(8);
  CHECK(peer.must(p::ping{}).members_at == log_index(5));
  w.backend.shown.members.incoming[0].address = "moved:1";
  const p::pong pong = peer.must(p::ping{});
  CHECK(pong.members_at == log_index(8));
  CHECK(pong.timeline == timeline_id(7));

  const auto error_of = [&](const p::hello& hello) { return w.dial(hello).await(0).value().error.code; };
  CHECK_FALSE(error_of({2, 1, "old", false, false, true}));
  CHECK(error_of({2, 1, "old"}) == errc::wrong_cluster);
  CHECK(error_of({2, 1, "other", false, false, true}) == errc::wrong_cluster);
}

TEST_CASE("service: a status counts the holders that rely on another CA, if it is asked to") {
  served_world w;
  std::uint64_t seed = 0;
  for (const bool other : {false, true, true}) {
    test_peer& holder = w.connect();
    holder.uses_other_authority = other;
    CHECK(holder.must(p::renew_leases{{w.add_lease(++seed)}}).alive.size() == 1);
    CHECK(holder.must(p::renew_leases{{{999, {}}}}).alive.empty());
  }
  test_peer& asking = w.connect();
  asking.uses_other_authority = true;  // It holds no lease.
  CHECK(asking.must(p::status{.counts_holders = true}).holders_on_other_authority == 2);
  CHECK(asking.must(p::status{}).holders_on_other_authority == 0);
  w.loop.pass(11s);
  CHECK(asking.must(p::status{.counts_holders = true}).holders_on_other_authority == 0);
}

TEST_CASE("service: a pong of version 2 tells whether the member has replaced the connection's certificate") {
  served_world w;
  test_peer &peer = w.connect(), &later = w.connect(), &old = w.connect(old_hello);
  CHECK_FALSE(peer.must(p::ping{}).certificate_replaced);
  peer.has_old_certificate = old.has_old_certificate = true;
  CHECK(peer.must(p::ping{}).certificate_replaced);
  CHECK_FALSE(later.must(p::ping{}).certificate_replaced);
  CHECK_FALSE(old.must(p::ping{}).certificate_replaced);

  // The fields of version 2 have the documented order.
  std::string bytes;
  p::append_answer(bytes, {1, true, {}, p::pong{{}, 0, true, {}, timeline_id(7), log_index(5), true}});
  CHECK(bytes.ends_with(std::string("\x07\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x01\0\0\0\0", 21)));
}

TEST_CASE("service: a watch keeps the client's timeline until it has a position in the member's") {
  served_world w;
  test_peer& peer = w.connect();
  CHECK(peer.must(p::watch{{{"/a"}}}).batch.timeline == timeline_id(7));
  (void)w.backend.put("/a", "");
  CHECK(peer.ask_more<p::watch_answer>(peer.last_id).batch.timeline == timeline_id(7));
  const watch_batch first = peer.must(p::watch{{{"/a"}, {}, 1, false, timeline_id(3)}}).batch;
  CHECK(first.through == 1);
  CHECK(first.timeline == timeline_id(3));
  const std::uint64_t id = peer.last_id;
  const watch_batch resync = peer.ask_more<p::watch_answer>(id).batch;
  CHECK(resync.anew);
  CHECK(resync.timeline == timeline_id(7));

  // The member drops the watch of a slow client, and then continues it in its own timeline.
  const std::uint64_t later = w.backend.put("/a", "later");
  w.loop.pass(2s);
  const watch_batch next = peer.ask_more<p::watch_answer>(id).batch;
  CHECK_FALSE(next.anew);
  CHECK(next.changes.at(0).revision() == later);

  peer.send(peer.start(p::watch{{{"/a"}, {}, 1, true, timeline_id(3)}}), p::more{});
  CHECK(peer.await(peer.last_id).value().error.code == errc::compacted);
}

TEST_CASE("service: a member without a timeline names none, and checks only the watches that ask for it") {
  served_world w;
  w.backend.map.set_timeline({});
  w.backend.lacks_majority = true;
  test_peer& peer = w.connect();
  const std::uint64_t unchecked = peer.send(p::watch{{{"/a"}, {}, 1}}),
                      checked = peer.send(p::watch{{{"/a"}, {}, 1, false, no_timeline}});
  for (const std::uint64_t id : {unchecked, checked})
    CHECK_FALSE(peer.next<p::watch_answer>(id).batch.timeline);
  (void)w.backend.put("/a", "1");
  for (const std::uint64_t id : {unchecked, checked}) {
    const watch_batch batch = peer.ask_more<p::watch_answer>(id).batch;
    CHECK((batch.changes.size() == 1 && !batch.anew && !batch.timeline));
  }
  // The member drops the watches of a slow client, and learns its timeline before it continues them.
  (void)w.backend.put("/a", "2");
  w.loop.pass(2s);
  w.backend.map.set_timeline(timeline_id(7));
  CHECK_FALSE(peer.ask_more<p::watch_answer>(unchecked).batch.anew);
  CHECK(peer.ask_more<p::watch_answer>(checked).batch.anew);
}

TEST_CASE("service: a connection of version 1 refuses what version 2 adds") {
  const p::request_body additions[] = {p::open_lease{},
                                       p::renew_leases{},
                                       p::revoke_lock{},
                                       p::status{.counts_holders = true},
                                       p::write{command_kind::put, "/a", "", 0, {{1, 0}, 2, 1}, 1},
                                       p::commit{"", {}, 0, {1, {}}},
                                       p::watch{{{"/a"}, {}, 1, false, timeline_id(7)}}};
  for (const bool member_is_old : {true, false}) {
    served_world w;
    (void)w.backend.put("/large", std::string(70'000, 'x'));
    if (member_is_old) w.front->newest_version = 1;
    for (const p::request_body& asked : additions) {
      test_peer& peer = w.dial(member_is_old ? p::hello{} : old_hello);
      const p::welcome welcome = peer.next<p::welcome>(0);
      CHECK(welcome.version == 1);
      CHECK_FALSE(welcome.timeline);
      CHECK(peer.must(p::get{"/large"}).entry.value().size() == 70'000);
      peer.send(asked);
      CHECK(peer.await(0).value().error.code == errc::bad_frame);
      w.loop.pass(1ms);
      CHECK(peer.closed);
    }
    if (!member_is_old) continue;
    CHECK(w.dial({2, 2}).await(0).value().error.code == errc::protocol_mismatch);
    CHECK(w.dial({2, 1, "old", false, false, true}).await(0).value().error.code == errc::wrong_cluster);
  }
}

TEST_CASE("service: an ordered write names an earlier write of its session") {
  served_world w;
  test_peer& peer = w.connect();
  transaction t;
  const std::string items = t.put("/a", "").encoded();
  (void)peer.must(p::write{command_kind::put, "/a", "", 0, {{1, 0}, 5, 1}, 4});
  (void)peer.must(p::commit{items, {{1, 0}, 6, 1}, 5});
  (void)w.connect({}, "writer").must(p::write{command_kind::put, "/a", "", 0, {{1, 0}, 7, 1}, 6});
  CHECK(peer.ask(p::write{command_kind::put, "/a", "", 0, {}, 4}).error.code == errc::bad_option);
  CHECK(peer.ask(p::commit{items, {{1, 0}, 6, 1}, 6}).error.code == errc::bad_option);
  REQUIRE(w.backend.written.size() == 3);
  for (std::size_t i = 0; i < 3; ++i) CHECK(w.backend.written[i].second == 4 + i);
}

TEST_CASE("service: a lease obeys only its secret and its role, on any connection") {
  served_world w;
  const p::lease_name lease = open_through(w.connect(), 1), other = open_through(w.connect(), 2);
  const p::lease_name guessed{lease.id, other.secret};
  test_peer &peer = w.connect(), &stranger = w.connect({}, "writer");
  (void)peer.must(owned_put(lease, "/mine"));
  CHECK(w.backend.map.get("/mine").value().owner() == lease.id);

  // These share a batch, or would if their verifiers were equal.
  (void)peer.must(p::renew_leases{{other}});
  const std::uint64_t right = peer.send(p::renew_leases{{lease}});
  const std::uint64_t wrong = peer.send(p::renew_leases{{guessed, other}});
  CHECK(peer.next<p::leases_renewed>(right).alive == std::vector{lease.id});
  CHECK(peer.next<p::leases_renewed>(wrong).alive == std::vector{other.id});
  CHECK(stranger.must(p::renew_leases{{lease}}).alive.empty());

  CHECK(peer.ask(owned_put(guessed, "/mine")).error.code == errc::session_expired);
  CHECK(peer.ask(p::close_lease{guessed}).error.code == errc::session_expired);
  CHECK(stranger.ask(owned_put(lease, "/mine")).error.code == errc::session_expired);
  CHECK(stranger.ask(p::close_lease{lease}).error.code == errc::session_expired);
  CHECK(peer.ask(p::commit{owned_put(lease, "/mine").items, {}, 0, other}).error.code == errc::not_allowed);
  CHECK(peer.ask(p::commit{owned_put(lease, "/mine").items}).error.code == errc::not_allowed);
  CHECK(peer.ask(owned_put(other, "/mine")).error.code == errc::key_owned);
  transaction t, branch;
  t.owned_by(other.id).expect("/mine", 0).otherwise(branch.owned_by(lease.id).erase("/mine"));
  CHECK(peer.ask(p::commit{t.encoded(), {}, 0, other}).error.code == errc::not_allowed);

  w.backend.renewal_error = errc::no_leader;
  CHECK(peer.ask(p::renew_leases{{lease}}).error.code == errc::no_leader);
  w.backend.renewal_error = {};

  (void)peer.must(p::close_lease{lease});
  CHECK_FALSE(w.backend.map.get("/mine"));
  const std::uint64_t revision = w.backend.map.revision();
  (void)peer.must(p::close_lease{lease});
  CHECK(w.backend.map.revision() == revision);
  CHECK(peer.must(p::renew_leases{{lease}}).alive.empty());
  CHECK(peer.ask(owned_put(lease, "/mine")).error.code == errc::session_expired);
}

TEST_CASE("service: a role that may not read can compare its lease's keys, but can guess no other value") {
  served_world w;
  test_peer& writer = w.connect({}, "writer");
  const p::lease_name lease = open_through(writer, 1);
  (void)w.backend.put("/secret", "right");
  const auto error_of = [&](const std::string& key, const std::string& guess, const p::lease_name& named) {
    transaction t;
    return writer.ask(p::commit{t.expect_value(key, guess).put("/out", "").encoded(), {}, 0, named})
        .error.code;
  };
  transaction t;
  (void)writer.must(
      p::commit{t.owned_by(lease.id).expect("/own", 0).put("/own", "1").encoded(), {}, 0, lease});
  CHECK_FALSE(error_of("/own", "1", lease));
  CHECK(error_of("/own", "2", lease) == errc::compare_failed);
  CHECK(error_of("/own", "1", {}) == errc::not_allowed);
  CHECK(error_of("/secret", "right", lease) == errc::compare_failed);
  CHECK(error_of("/secret", "wrong", lease) == errc::compare_failed);
}

TEST_CASE("service: a lease is opened only within the limits, and if all members support it") {
  served_world w([](options& o) {
    o.clients.max_leases = 2;
    o.clients.roles["guest"] = {{"/"}};
  });
  test_peer& peer = w.connect();
  const p::open_lease asked{{1, 1}, 10'000};
  CHECK(w.connect({}, "guest").ask(asked).error.code == errc::not_allowed);
  CHECK(peer.ask(p::open_lease{{1, 1}, 0}).error.code == errc::bad_option);
  w.backend.has_leases = false;
  CHECK(peer.ask(asked).error.code == errc::format_unsupported);
  w.backend.has_leases = true;
  (void)peer.must(asked), (void)peer.must(asked);
  CHECK(peer.ask(asked).error.what.find("max_leases (2)") != std::string::npos);
  w.loop.pass(10ms);
  CHECK(w.backend.client_leases() == 2);
}

TEST_CASE("service: a member that lags waits for the lease and for the place") {
  served_world w;
  test_peer& peer = w.connect();
  const p::lease_name lease{w.backend.map.revision() + 1, {1, 1}};
  const std::string place = "/lock/" + name_place(lease.id, 1);
  const std::uint64_t turn = peer.send(p::await_turn{lease, "/lock", place, lease.id + 1, false});
  const std::uint64_t guess = peer.send(owned_put({lease.id, {2, 2}}, "/guess"));
  const std::uint64_t commit = peer.send(owned_put(lease, place));
  w.loop.pass(1s);
  CHECK(peer.answers.empty());
  REQUIRE(w.add_lease(1).id == lease.id);
  CHECK(peer.await(guess).value().error.code == errc::session_expired);
  CHECK(peer.next<p::commit_answer>(commit).result.revision == lease.id + 1);
  CHECK(peer.next<p::turn_answer>(turn).place == place_state::first);
}

TEST_CASE("service: a waiter hears of its turn, counts as a lock, and sees the holder only if it may read") {
  served_world w([](options& o) { o.clients.max_locks = 1; });
  test_peer &ann = w.connect(), &bob = w.connect(), &blind = w.connect({}, "writer");
  const p::await_turn first = join_queue(ann, open_through(ann, 1), "ann");
  const p::await_turn second = join_queue(bob, open_through(bob, 2), "bob");
  const p::await_turn third = join_queue(blind, open_through(blind, 3), "cy");
  const auto look = [](test_peer& peer, p::await_turn asked) { return asked.wait = false, peer.must(asked); };
  CHECK(look(bob, second).holder == "ann");
  CHECK(look(blind, third).place == place_state::waiting);
  CHECK(look(blind, third).holder.empty());
  CHECK(bob.must(p::await_turn{second.lease, "/lock", first.place, first.revision}).place ==
        place_state::gone);
  CHECK(blind.ask(first).error.code == errc::session_expired);

  const std::uint64_t cancelled = blind.send(third);
  CHECK_FALSE(blind.await(cancelled, 50ms));
  CHECK(bob.ask(second).error.code == errc::busy);
  CHECK(ann.must(first).place == place_state::first);
  blind.send(cancelled, p::cancel{});
  const std::uint64_t waiting = bob.send(second);
  CHECK_FALSE(bob.await(waiting, 50ms));
  (void)ann.must(p::close_lease{first.lease});
  const p::turn_answer granted = bob.next<p::turn_answer>(waiting);
  CHECK((granted.place == place_state::first && granted.at.index.value() == w.backend.map.revision()));
  CHECK(ann.must(first).place == place_state::gone);
  CHECK(w.backend.map.watches().size() == 0);
}

TEST_CASE("service: a lock is revoked only with the fencing token of its holder") {
  served_world w;
  test_peer& admin = w.connect();
  CHECK(admin.ask(p::revoke_lock{"/lock", 1}).error.code == errc::compare_failed);
  const p::await_turn first = join_queue(admin, open_through(admin, 1), "ann");
  const p::lease_opened opened = admin.must(p::open_lease{{2, 1}, 10'000});
  const p::await_turn second = join_queue(admin, {opened.id, {2, 1}}, "bob");
  const p::revoke_lock of_first{"/lock", opened.fence_base + first.revision};
  const p::revoke_lock of_second{"/lock", opened.fence_base + second.revision};
  CHECK(admin.ask(of_second).error.code == errc::compare_failed);
  (void)admin.must(p::close_lease{first.lease});
  CHECK(admin.ask(of_first).error.code == errc::compare_failed);
  CHECK(w.connect({}, "writer").ask(of_second).error.code == errc::not_allowed);
  w.backend.lacks_majority = true;
  CHECK(admin.ask(of_second).error.code == errc::busy);  // The client repeats the request after this error.
  w.backend.lacks_majority = false;
  w.backend.revocation_error = errc::session_expired;
  CHECK(admin.ask(of_second).error.what.find("its holder's lease has ended") != std::string::npos);
  w.backend.revocation_error.clear();
  CHECK(admin.must(p::renew_leases{{second.lease}}).alive.size() == 1);

  (void)admin.must(of_second);
  CHECK(w.backend.events.back().what.find("asks to revoke the lock '/lock'") != std::string::npos);
  CHECK(admin.must(p::renew_leases{{second.lease}}).alive.empty());
  const p::lease_entry listed = admin.must(p::list_leases{}).entries.at(0);
  CHECK(listed.key.value() == "bob");
  CHECK(listed.fence == of_second.fence);
  CHECK(listed.time_to_live_ms == 10'000);
  CHECK(listed.revoked);
}

TEST_CASE("service: a lock from before a restore is not listed with a token that its holder never had") {
  served_world w;
  test_peer& admin = w.connect();
  const p::lease_opened old = admin.must(p::open_lease{{1, 1}, 10'000});
  const std::uint64_t token = old.fence_base + join_queue(admin, {old.id, {1, 1}}, "ann").revision;
  CHECK(admin.must(p::list_leases{}).entries.at(0).fence == token);

  w.backend.map.skip_to(log_index(w.backend.map.revision() + (std::uint64_t{1} << 40)));
  const p::lease_opened fresh = admin.must(p::open_lease{{2, 1}, 10'000});
  const p::await_turn next = join_queue(admin, {fresh.id, {2, 1}}, "bob");
  const p::lease_page listed = admin.must(p::list_leases{});
  CHECK(listed.entries.at(0).fence == 0);
  CHECK(listed.entries.at(1).fence == fresh.fence_base + next.revision);
  CHECK(listed.entries.at(1).fence > token);
  CHECK(admin.ask(p::revoke_lock{"/lock", token}).error.what.find("before a restore") != std::string::npos);
  (void)admin.must(p::revoke_lock{"/lock", 0});
  CHECK(admin.must(p::list_leases{}).entries.at(0).revoked);
}

TEST_CASE("service: leases are listed in pages, however many other keys lie between them") {
  served_world w;
  const p::lease_name lease = w.add_lease(1);
  for (int part = 0; part < 5; ++part) {
    transaction plain;
    for (int i = 0; i < 4000; ++i) plain.put("/a/" + std::to_string(part * 4000 + i), "");
    REQUIRE_FALSE(w.backend.apply_items(plain).code);
  }
  transaction owned;
  owned.owned_by(lease.id);
  for (int i = 1000; i < 1200; ++i) owned.put("/b/" + std::to_string(i), std::string(1000, 'x'));
  REQUIRE_FALSE(w.backend.apply_items(owned).code);
  test_peer& admin = w.connect();
  int expected = 1000, pages = 0;
  for (p::list_leases asked; ++pages < 10;) {
    const p::lease_page page = admin.must(asked);
    for (const p::lease_entry& each : page.entries)
      REQUIRE(each.key.key() == "/b/" + std::to_string(expected++));
    if (!page.truncated) break;
    asked.start_after = page.entries.back().key.key();
  }
  CHECK(expected == 1200);
  CHECK(pages == 4);
  CHECK(admin.must(p::list_leases{"/a/"}).entries.empty());
  CHECK(w.connect({}, "writer").ask(p::list_leases{}).error.code == errc::not_allowed);
}

}  // namespace service_test
