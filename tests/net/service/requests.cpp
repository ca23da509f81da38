// What real members answer to each kind of request.

#include <future>

#include "confman/lock.hpp"
#include "net/service/raw_client.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a client reads and writes at any member, and a session's write happens once") {
  // The leader must stay, and a transfer must end within one election timeout.
  raw_cluster c([](options& o) { o.election_timeout = std::max(o.election_timeout, 600ms); }, 3);
  const std::uint64_t leader = c.members.leader(), follower = c.members.follower();
  greeted_client one(c.members.address(follower)), other(c.members.address(leader));
  CHECK(one.welcome.member == node_id(follower));
  CHECK(one.welcome.cluster == "test");
  CHECK(one.welcome.members.incoming.size() == 3);

  const apply_result first = one.must(put("/a", "1")).result;
  CHECK(other.must(p::get{"/a", {p::freshness::level::linearizable}}).entry.value() == "1");
  CHECK(other.must(p::get{"/a", {p::freshness::level::at_least, first.at}}).entry.at() == first.at);
  CHECK_FALSE(one.must(p::get{"/none"}).entry);
  CHECK(says(one.ask(p::get{"a"}), errc::key_not_a_path, "a"));
  const p::answer lost = one.ask(p::write{command_kind::compare_exchange, "/a", "2", 0});
  CHECK(lost.error.code == errc::compare_failed);
  CHECK(std::get<p::write_answer>(lost.body).result.previous_revision == first.revision);

  const p::session_name session = one.must(p::open_session{60'000}).session;
  const p::write twice = put("/a", "2", {session, 1, 1});
  const std::uint64_t revision = one.must(twice).result.revision;
  CHECK(other.must(twice).result.revision == revision);
  CHECK(one.must(p::get{"/a", {}, first.revision}).entry.value() == "1");
  (void)other.must(p::keep_session{session});
  (void)other.must(p::close_session{session});
  CHECK(one.error_of(put("/a", "3", {session, 2, 2})) == errc::session_expired);

  transaction t;
  t.note("ann", "why").expect("/a", 1).put("/b", "no");
  const p::answer refused = one.ask(p::commit{t.encoded()});
  CHECK(says(refused, errc::compare_failed, "/a"));
  CHECK(std::get<p::commit_answer>(refused.body).result.failed_key == "/a");
  transaction good;
  (void)one.must(p::commit{good.note("ann", "why").expect("/a", revision).put("/b", "yes").encoded()});
  CHECK(one.must(p::get{"/b"}).entry.actor() == "ann");
  CHECK(one.error_of(p::commit{"garbage"}) == errc::bad_command);

  const p::status_answer here = one.must(p::status{revision}), there = other.must(p::status{revision});
  CHECK(here.state_hash != 0);
  CHECK(here.state_hash == there.state_hash);
  CHECK(here.metrics.client_connections == 1);
  CHECK(here.metrics.count(write_outcome::compare_failed) == 2);

  const p::answer elsewhere = one.ask(p::transfer_leadership{node_id(follower)});
  CHECK(elsewhere.error.code == errc::not_leader);
  CHECK(std::get<p::cluster_answer>(elsewhere.body).leader_address == c.members.address(leader));
  CHECK(says(other.ask(p::change_members{{{member_change::action::remove, {node_id(9), {}}}}}),
             errc::not_a_member, "9"));
  (void)other.must(p::transfer_leadership{node_id(follower)});
  CHECK(eventually([&] { return one.must(p::ping{}).leader == node_id(follower); }));
}

TEST_CASE("a member without a majority answers no kind of linearizable read") {
  raw_cluster c([](options& o) { o.request_timeout = 3 * o.election_timeout; }, 3);
  greeted_client client(c.address());
  const std::uint64_t revision = c.map().read().revision();
  REQUIRE_FALSE(c.members.stop(2));
  REQUIRE_FALSE(c.members.stop(3));
  const p::freshness fresh{p::freshness::level::linearizable};
  const p::request_body reads[] = {p::get{"/a", fresh},
                                   p::list{"/", fresh},
                                   p::holder{"/a", fresh},
                                   p::history{"/a", fresh},
                                   p::diff{revision, {}, "/", fresh},
                                   p::revert{"/a", revision, fresh}};
  for (const p::request_body& read : reads) client.send(read);
  for (std::size_t i = 0; i < std::size(reads); ++i) {
    const p::answer got = client.next();
    CHECK_MESSAGE((got.error.code == errc::timed_out || got.error.code == errc::no_leader),
                  "request " << got.id << ": " << got.error.what);
  }
  CHECK_FALSE(client.must(p::get{"/a"}).entry);
}

TEST_CASE("a list's pages are of one revision, and a tree is told level by level") {
  raw_cluster c;
  greeted_client client(c.address());
  transaction t;
  for (int i = 1000; i < 3000; ++i) t.put("/many/" + std::to_string(i), std::string(500, 'x'));
  t.put("/d/a", "1").put("/d/b/1", "22").put("/d/b/\xFF\xFF", "").put("/d/b0", "333").put("/d/c/", "");
  const std::uint64_t revision = c.map().commit(t).revision;

  p::answer got = client.ask(p::list{"/many/"});
  REQUIRE_FALSE(got.last);
  transaction gone;
  c.map().commit(gone.erase_below("/many/"));
  int expected = 1000;
  for (;; client.send(got.id, p::more{}), got = client.next()) {
    const auto page = raw_client::body_of<p::list_page>(got);
    CHECK(page.at.index.value() == revision);
    for (const map_entry& e : page.entries) REQUIRE(e.key() == "/many/" + std::to_string(expected++));
    if (got.last) break;
  }
  CHECK(expected == 3000);

  p::list level{"/d/"};
  level.one_level = level.keys_only = true;
  p::list_page page = client.must(level);
  CHECK(page.directories == std::vector<std::string>{"/d/b/", "/d/c/"});
  CHECK(page.value_bytes == std::vector<std::uint64_t>{1, 3});
  CHECK(page.entries.at(1).value().empty());
  CHECK(page.entries.at(1).modify_revision() == revision);
  CHECK_FALSE(page.truncated);
  level.start_after = "/d/b/";
  level.limit = 1;
  page = client.must(level);
  CHECK(page.entries.at(0).key() == "/d/b0");
  CHECK(page.directories.empty());
  CHECK(page.truncated);

  CHECK(client.pages(p::list{"/many/", {}, revision}).size() > 2);
  CHECK(client.error_of(p::list{"/", {}, revision + 100}) == errc::revision_in_future);
  std::size_t differences = 0;
  for (const p::diff_page& each : client.pages(p::diff{revision})) differences += each.differences.size();
  CHECK(differences == 2000);
  const std::vector<change> past = client.must(p::history{"/many/1000"}).changes;
  REQUIRE(past.size() == 2);
  CHECK(past[1].kind == change_kind::erase);
  const p::revert undo{"/many/", revision};
  CHECK(std::holds_alternative<p::use_bulk>(client.ask(undo).body));
  (void)client.must(p::commit{bulk_client(c.address()).must(undo).items});
  CHECK(c.map().list("/many/").size() == 2000);
}

TEST_CASE("a watch misses nothing and repeats nothing, however slowly its client asks") {
  raw_cluster c([](options& o) { o.watch_buffer_changes = 8; });
  greeted_client client(c.address());
  const std::uint64_t start = c.map().put("/w/0", "before").revision;
  CHECK(client.must(p::watch{{{"/key"}, {"/w/"}}}).batch.through == start);
  const std::uint64_t id = client.last_id();

  // Far more than the map's watch holds, and than one answer does.
  std::vector<std::uint64_t> written, told;
  for (int i = 0; i < 40; ++i) written.push_back(c.map().put("/w/0", std::string(30'000, 'x')).revision);
  written.push_back(c.map().erase("/w/0").revision);
  while (told.size() < written.size()) {
    const watch_batch batch = client.next_batch(id);
    if (told.empty() && !batch.changes.empty()) CHECK(batch.before.at(0).value() == "before");
    for (const change& each : batch.changes) told.push_back(each.revision());
    if (!told.empty()) CHECK(batch.through == told.back());
  }
  CHECK(told == written);

  const std::uint64_t other = c.map().put("/other", "").revision;
  const watch_batch notice = client.next_batch(id);
  CHECK(notice.changes.empty());
  CHECK(notice.through == other);

  client.send(id, p::cancel{});
  (void)client.must(p::ping{});
  CHECK(c.map().metrics().watches == 0);
  (void)client.must(p::watch{{{}, {"/"}, written.back()}});
  CHECK(client.next_batch(client.last_id()).changes.at(0).key() == "/other");
}

TEST_CASE("a watch whose changes are forgotten begins anew in parts, or ends if it wants each") {
  raw_cluster c([](options& o) {
    o.watch_history_changes = 4;
    o.history_bytes = 0;
    o.clients.max_listings = 1;
  });
  greeted_client client(c.address()), second(c.address());
  transaction t;
  for (int i = 0; i < 600; ++i) t.put("/k/" + std::to_string(i), std::string(3000, 'x'));
  c.map().commit(t);
  const std::uint64_t now = c.map().put("/last", "").revision;
  CHECK(client.error_of(p::watch{{{}, {"/k/"}, 1, true}}) == errc::compacted);

  // The second waits until the first has given its place up. Its revision is of another cluster.
  (void)client.must(p::watch{{{}, {"/k/"}, 1}});
  (void)second.must(p::watch{{{}, {"/k/"}, now + 1000}});
  watch_batch batch = client.next_batch(client.last_id());
  const watch_batch waits = second.next_batch(second.last_id());
  CHECK((waits.more && !waits.anew && waits.changes.empty()));
  second.send(second.last_id(), p::more{});
  CHECK(second.next(300ms).error.code == errc::unreachable);
  for (greeted_client* const each : {&client, &second}) {
    if (each == &second) batch = raw_client::body_of<p::watch_answer>(second.next()).batch;
    CHECK(batch.anew);
    std::size_t keys = batch.changes.size();
    while (batch.through == 0) {
      batch = each->next_batch(each->last_id());
      CHECK_FALSE(batch.anew);
      keys += batch.changes.size();
    }
    CHECK(keys == 600);
    CHECK(batch.through == now);
  }
}

TEST_CASE("a value larger than all bounds of bytes passes alone, and a backup comes in pieces") {
  raw_cluster c([](options& o) {
    o.max_value_bytes = 3 << 20;
    o.clients.max_request_bytes = o.clients.max_request_bytes_per_connection = 1 << 16;
    o.clients.max_answer_bytes = o.clients.max_answer_bytes_per_connection = 1 << 20;
  });
  const std::string leftover = c.members.directory(1) + "/client-backup";
  std::filesystem::create_directory(leftover);
  std::ofstream(leftover + "/backup.1.new") << "of a crash";
  bulk_client client(c.address()), second(c.address());
  CHECK_FALSE(std::filesystem::exists(leftover));
  const std::string value(3 << 20, 'v');
  (void)client.must(put("/large", value));
  for (int i = 0; i < 3; ++i) client.send(p::get{"/large", {p::freshness::level::linearizable}});
  for (int i = 0; i < 3; ++i)
    CHECK((raw_client::body_of<p::value_answer>(client.next()).entry.value() == value));
  CHECK(says(client.ask(put("/large", value + "!")), errc::value_too_large, "/large"));
  CHECK(says(client.ask(put("/large", value + value)), errc::value_too_large, "max_value_bytes"));

  p::answer got = client.ask(p::backup{});
  CHECK(says(second.ask(p::backup{}), errc::busy, "backup"));
#if !defined(_WIN32)  // where an open file may keep its name, and so its folder, until it is closed
  CHECK_FALSE(std::filesystem::exists(leftover));
#endif
  const temporary_directory folder;
  std::ofstream file(folder / "backup", std::ios::binary);
  for (;; client.send(got.id, p::more{}), got = client.next()) {
    const auto piece = raw_client::body_of<p::backup_piece>(got);
    REQUIRE(piece.offset == static_cast<std::uint64_t>(file.tellp()));
    file << piece.bytes;
    CHECK(got.last == (piece.offset + piece.bytes.size() == piece.total_bytes));
    if (got.last) break;
  }
  file.close();
  CHECK(eventually([&] { return !std::filesystem::exists(leftover); }));
  tcp_cluster restored(1, [](options& o) { o.cluster = "restored"; });
  REQUIRE_FALSE(restore(folder / "backup", restored.options_of(1)));
  REQUIRE_FALSE(restored.start_ready(1, 30s));
  CHECK((restored[1].get("/large").value().value() == value));
  CHECK(second.must(p::take_snapshot{}).at.index);
#if defined(__linux__)  // where a file without a name can be reached through its descriptor
  REQUIRE(eventually([&] { return !(got = second.ask(p::backup{})).error; }));
  for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd"))
    if (std::error_code closed;
        read_symlink(descriptor, closed).string().find("/client-backup/") != std::string::npos)
      resize_file(descriptor, 0);
  second.send(got.id, p::more{});
  CHECK(says(second.next(), errc::storage_failed, "was truncated while it was being sent"));
#endif
}

TEST_CASE("nobody gets a client's lock before its lease is over, whatever becomes of connection and member") {
  raw_cluster c(
      [](options& o) {
        o.heartbeat_interval = 40ms;
        o.election_timeout = 300ms;
      },
      3);
  const std::uint64_t at = c.members.follower(), leader = c.members.leader();
  greeted_client client(c.members.address(at)), rival(c.members.address(leader));
  const p::lock wanted{"/lock", 3000, std::nullopt, "ann"};
  const std::uint64_t first = client.must(wanted).fence;
  std::uint64_t held = client.last_id();
  CHECK(rival.must(p::holder{"/lock", {p::freshness::level::linearizable}}).entry.value() == "ann");
  CHECK(rival.error_of(p::lock{"/lock", 3000, 0}) == errc::lock_taken);
  CHECK(rival.error_of(p::renew_lock{held}) == errc::session_expired);
  CHECK(says(rival.ask(p::lock{"/lock", 1}), errc::bad_option, "time to live"));

  // A wait that is cancelled leaves the queue, and a release is at once.
  rival.send(rival.send(wanted), p::cancel{});
  (void)rival.must(p::ping{});
  client.send(held, p::cancel{});
  CHECK(client.must(wanted).fence > first);
  held = client.last_id();

  const auto asked = std::chrono::steady_clock::now();
  const std::chrono::milliseconds lease(client.must(p::renew_lock{held}).lease_ms);
  CHECK(lease < 3s);
  SUBCASE("the connection breaks") {
    client.close();
  }
  SUBCASE("the client falls silent") {}
  SUBCASE("the member is destroyed") {
    c.members.destroy(at);
  }
  CHECK(rival.must(wanted).fence > first);
  CHECK(std::chrono::steady_clock::now() >= asked + lease);
}

TEST_CASE("a member that stops takes its own keys along at once, and leaves a client its lease") {
  // A member that stops has one election timeout to remove its keys.
  raw_cluster c([](options& o) { o.election_timeout = std::max(o.election_timeout, 500ms); }, 3);
  const std::uint64_t at = c.members.follower();
  config_map& stays = c.members[at % 3 + 1];
  CHECK_FALSE(c.members[at].announce("/here", "1", 10min));
  REQUIRE(eventually([&] { return stays.get("/here").has_value(); }));
  greeted_client client(c.members.address(at));
  (void)client.must(p::lock{"/lock", 600'000});  // the same time to live
  (void)client.must(p::renew_lock{client.last_id()});
  REQUIRE_FALSE(c.members.stop(at));
  CHECK(eventually([&] { return !stays.get("/here"); }));
  CHECK(stays.holder("/lock"));
}

TEST_CASE("clients are served while the host's executor stands still") {
  const temporary_directory folder;
  const std::string address = free_address();
  asio::io_context never_run;
  config_map map(never_run, quick_options(1, {{1, address}}, folder.path()));
  REQUIRE_FALSE(start_until_ready(map, 30s));
  greeted_client client(address);
  (void)client.must(p::watch{{{"/a"}, {}, 1000}});
  const std::uint64_t watch = client.last_id();
  (void)client.must(put("/a", "1"));
  (void)client.must(p::lock{"/lock"});
  watch_batch batch;
  while (batch.changes.empty()) batch = client.next_batch(watch);
  CHECK(batch.changes[0].entry.value() == "1");
}

TEST_CASE("a map ends under its clients, and tells them") {
  raw_cluster c;
  greeted_client idle(c.address()), busy(c.address());
  raw_client silent(c.address());
  (void)busy.must(p::lock{"/lock"});
  busy.send(p::lock{"/lock"});
  busy.send(busy.send(p::watch{{{}, {"/"}}}), p::more{1000});
  for (int i = 0; i < 200; ++i) busy.send(put("/a", "1"));
  busy.send(p::backup{});

  SUBCASE("by stop()") {
    c.map().stop();
  }
  SUBCASE("by its destructor") {
    c.members.destroy(1);
  }
  SUBCASE("by its destructor within a callback") {
    std::promise<void> returned, destroyed;
    const std::future<void> has_returned = returned.get_future();
    c.map().async_put("/b", "", [&](std::error_code, const write_result&) {
      has_returned.wait();
      c.members.destroy(1);
      destroyed.set_value();
    });
    returned.set_value();
    destroyed.get_future().wait();
  }
  CHECK(says(idle.next(), errc::stopped, "another"));
  CHECK(busy.is_closed());
  CHECK(silent.is_closed());
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("a child of a fork drops its map, and the parent's clients go on") {
  raw_cluster c;
  greeted_client client(c.address());
  (void)client.must(put("/a", "1"));
  const int status = in_child([&] {
    ::alarm(20);
    c.members.destroy(1);
    return 0;
  });
  CHECK(status == 0);
  CHECK(client.must(put("/a", "2")).result.existed);
}
#endif
