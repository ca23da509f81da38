// The client service validates writes, and carries control requests.
#include <doctest/doctest.h>

#include <functional>
#include <string>

#include "confman/detail/control/answer_to.hpp"
#include "confman/detail/control/forced_note.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/setting.hpp"
#include "unit/service/world.hpp"

namespace service_test {
namespace {

std::string catalog_of_billing(std::size_t further_settings = 0) {
  settings group;
  const setting<int> workers{group, "/billing/workers", 4};
  program_catalog all = *parse_catalog(group.catalog({.program = "billing", .closed = {"/billing/"}}));
  for (std::size_t i = 0; i < further_settings; ++i) {
    all.settings.push_back(setting_declaration(all.settings.front()));
    all.settings.back().key = "/billing/" + std::string(200, 'k') + std::to_string(i);
  }
  return catalog_json(all);
}

void raise_to_system_keys(served_world& w) {
  w.backend.raise_to_system_keys();
  w.backend.shown.id = w.backend.shown.leader = node_id(1);
  w.front->control->on_change();
}

struct upgraded_world : served_world {
  explicit upgraded_world(const std::function<void(options&)>& change = {}) : served_world(change) {
    raise_to_system_keys(*this);
  }
};

template <class Request>
result<typename Request::answer> ask_control(test_peer& peer, const Request& asked) {
  const p::answer got = peer.ask(p::control_call{control::encode(control::request(asked))});
  if (got.error) return got.error;
  return control::answer_to<Request>(control::decode_answer(std::get<p::control_answer>(got.body).bytes));
}

p::write workers_of(std::string value, p::once_token token = {}) {
  return {command_kind::put, "/billing/workers", std::move(value), 0, token};
}

void name_program(options& o) {
  o.process.program = "billing";
}

void publish_own_catalog(served_world& w, std::uint64_t sequence = 1) {
  const auto json = std::make_shared<const std::string>(catalog_of_billing());
  w.front->control->on_own_row(
      {.id = 1, .sequence = sequence, .member = 1, .catalog = hash_of_catalog(*json)}, json);
}

TEST_CASE("service: a bad write or commit is refused in every protocol version, unless it is forced") {
  upgraded_world w;
  REQUIRE(ask_control(w.connect(), control::add_catalog{catalog_of_billing()}));
  w.backend.written.clear();
  transaction t;
  t.note("ann", "more").put("/billing/workers", "5oo");
  for (const p::hello& hello : {p::hello{}, old_hello}) {
    test_peer& peer = w.connect(hello);
    const failure refused = peer.ask(workers_of("5oo")).error;
    CHECK(refused.code == errc::bad_value);
    CHECK(refused.what.find("/billing/workers") != std::string::npos);
    CHECK(peer.ask(p::commit{t.encoded()}).error.code == errc::bad_value);
    CHECK(peer.ask(put_of("/billing/wrokers")).error.code == errc::bad_value);
    CHECK(w.backend.written.empty());
    CHECK_FALSE(peer.ask(workers_of("500")).error);
    CHECK_FALSE(peer.ask(put_of("/search/anything")).error);
    w.backend.written.clear();
  }
  CHECK(w.connect({.skipped = control::skipped_checks::staging}).ask(workers_of("5oo")).error);

  test_peer& forcing = w.connect({.skipped = control::skipped_checks::all});
  CHECK_FALSE(forcing.ask(workers_of("5oo")).error);
  CHECK(w.backend.map.get("/billing/workers").value().comment() == "(forced)");
  CHECK_FALSE(forcing.ask(p::commit{t.encoded()}).error);
  CHECK(w.backend.map.get("/billing/workers").value().actor() == "ann");
  CHECK(w.backend.map.get("/billing/workers").value().comment() == "(forced) more");
}

TEST_CASE("service: a forced note marks every branch, and stays valid at the limit of comments") {
  std::string comment;
  while (comment.size() < max_comment_bytes) comment += "\xc3\xa4";
  transaction t, other;
  other.note("bob", comment).put("/b", "2");
  t.expect("/a", 1).put("/a", "1").otherwise(other);
  const std::string marked = control::mark_as_forced(t.encoded());
  CHECK(transaction::decoded(marked));
  std::size_t notes = 0;
  transaction_item item;
  for (transaction_reader reader(marked); reader.next(item);)
    if (item.kind == item_kind::note && item.value.starts_with("(forced)")) ++notes;
  CHECK(notes == 2);
  CHECK_FALSE(transaction::decoded(control::mark_as_forced(t.encoded() + "x")));
}

TEST_CASE("service: the retry of an applied write is not refused by a newer catalog") {
  upgraded_world w;
  const std::uint64_t session = w.backend.open_session();
  command_view first = map_test::command(command_kind::put, "/billing/workers", "5oo");
  first.session = session;
  first.sequence = 1;
  REQUIRE_FALSE(w.backend.apply(first).code);
  (void)w.backend.put("/billing/workers", "5");
  test_peer& peer = w.connect();
  REQUIRE(ask_control(peer, control::add_catalog{catalog_of_billing()}));
  CHECK_FALSE(peer.ask(workers_of("5oo", {{session, 0}, 1, 0})).error);
  CHECK(peer.ask(workers_of("5oo", {{session, 0}, 2, 0})).error.code == errc::bad_value);
}

TEST_CASE("service: a member that lags does not refuse a write that the cluster's state allows") {
  upgraded_world w;
  test_peer& peer = w.connect();
  REQUIRE(ask_control(peer, control::add_catalog{catalog_of_billing()}));
  p::once_token token{{w.backend.open_session(), 0}, 1, 0};
  SUBCASE("with a session") {}
  SUBCASE("without a session") {
    token = {};
  }
  // A closed directory accepts an undeclared key only if the key exists.
  const auto lack = [&w](std::string key) {
    w.backend.catch_up = [&w, key = std::move(key)] { (void)w.backend.put(key, "forced"); };
  };
  const p::write write{command_kind::put, "/billing/first", "new", 0, token};
  CHECK(peer.ask(write).error.code == errc::bad_value);

  w.backend.written.clear();
  w.backend.lacks_majority = true;
  CHECK(peer.ask(write).error.code == errc::no_leader);
  CHECK(w.backend.written.empty());
  w.backend.lacks_majority = false;

  lack("/billing/first");
  CHECK_FALSE(peer.ask(write).error);
  lack("/billing/second");
  transaction t;
  t.put("/billing/second", "new");
  CHECK_FALSE(peer.ask(p::commit{t.encoded(), token}).error);
  CHECK(w.backend.written.size() == 2);
}

TEST_CASE("service: the first writes wait in order for the member's own catalog") {
  upgraded_world w(name_program);
  test_peer& peer = w.connect();
  const std::uint64_t bad = peer.send(workers_of("5oo"));
  (void)peer.send(put_of("/a"));
  const std::uint64_t last = peer.send(put_of("/b"));
  CHECK_FALSE(peer.await(last, 500ms));
  publish_own_catalog(w);
  CHECK(peer.await(bad, 500ms).value().error.code == errc::bad_value);
  CHECK_FALSE(peer.await(last).value().error);
  REQUIRE(w.backend.written.size() == 3);
  CHECK(w.backend.written[1].first == "/a");
  CHECK(w.backend.written[2].first == "/b");
}

TEST_CASE("service: writes wait for a missing catalog only once, and never in a cluster of an older format") {
  for (const bool upgraded : {true, false}) {
    served_world w(name_program);
    if (upgraded) raise_to_system_keys(w);
    test_peer& peer = w.connect();
    const loop_time began = w.loop.now();
    CHECK_FALSE(peer.ask(put_of("/a")).error);
    CHECK_FALSE(peer.ask(put_of("/b")).error);
    CHECK(w.loop.now() - began < (upgraded ? service::control_host::longest_hold : 0s) + 50ms);
  }
}

TEST_CASE("service: a member that is not ready lets no write pass without validation") {
  upgraded_world w(name_program);
  w.backend.is_ready = false;
  test_peer& peer = w.connect();
  CHECK(peer.ask(workers_of("5oo")).error.code == errc::no_leader);

  const std::uint64_t bad = peer.send(workers_of("5oo"));
  w.loop.pass(service::control_host::longest_hold - 100ms);
  w.backend.is_ready = true;
  CHECK_FALSE(peer.await(bad, 500ms));
  CHECK(w.backend.written.empty());
  publish_own_catalog(w);
  CHECK(peer.await(bad, 500ms).value().error.code == errc::bad_value);
}

TEST_CASE("service: the list of catalogs waits for the member's own, and an early request is not logged") {
  upgraded_world w(name_program);
  test_peer& peer = w.connect();
  const std::uint64_t asked = peer.send(p::control_call{control::encode(control::list_catalogs{})});
  CHECK_FALSE(peer.await(asked, 500ms));
  publish_own_catalog(w);
  const auto list = control::decode_answer(peer.next<p::control_answer>(asked).bytes);
  CHECK(control::answer_to<control::list_catalogs>(list)->catalogs.size() == 1);

  w.backend.events.clear();
  CHECK(ask_control(peer, control::summarize_fleet{.revision = 1}).error().code == errc::busy);
  CHECK(w.backend.events.empty());
}

TEST_CASE("service: a follower reports a catalog that stays unstored") {
  upgraded_world w(name_program);
  w.backend.shown.leader = node_id(2);
  w.front->control->on_own_row({.id = 1, .sequence = 1, .name = "host-7", .member = 1, .catalog = 5},
                               nullptr);
  w.loop.pass(5s);
  CHECK(ask_control(w.connect(), control::summarize_fleet{})->problems.empty());
  w.loop.pass(control::missing_catalogs::grace_period);
  const control::fleet_summary late = *ask_control(w.connect(), control::summarize_fleet{});
  REQUIRE(late.problems.size() == 1);
  CHECK(late.problems[0].find("'host-7' is not stored") != std::string::npos);
  publish_own_catalog(w, 2);
  CHECK(ask_control(w.connect(), control::summarize_fleet{})->problems.empty());
}

TEST_CASE("service: the control's work continues while clients have used up their share") {
  upgraded_world w(name_program);
  w.backend.busy = true;
  w.front->share.enter(service::work_class::ordinary);
  w.front->share.charge_always(10s);
  REQUIRE_FALSE(w.front->share.allows(service::work_class::ordinary));
  publish_own_catalog(w);
  w.loop.pass(300ms);
  CHECK(system_hash(w.backend.map.read(), key_tag::catalog) != 0);
  w.loop.pass(1100ms);
  CHECK(w.backend.shown_figures.live == 1);
  CHECK(w.backend.shown_figures.catalogs == 1);
}

TEST_CASE("service: control requests have the role's permissions, and follow the rules of bulk traffic") {
  upgraded_world w([](options& o) { o.clients.roles["search"] = {{"/search"}, {"/search"}}; });
  const std::string json = catalog_of_billing(400);
  REQUIRE(json.size() > p::bulk_bytes);
  test_peer& limited = w.connect(bulk_hello, "search");
  CHECK(ask_control(limited, control::add_catalog{json}).error().code == errc::not_allowed);
  CHECK(ask_control(limited, control::upgrade{}).error().what.starts_with("role 'search' may not"));
  CHECK(ask_control(limited, control::upgrade{}).error().code == errc::not_allowed);
  REQUIRE(ask_control(w.connect(bulk_hello), control::add_catalog{json}));

  const control::get_catalog get{hash_of_catalog(json)};
  CHECK(std::holds_alternative<p::use_bulk>(w.connect().ask(p::control_call{control::encode(get)}).body));
  CHECK(ask_control(w.connect(bulk_hello), get)->json.size() > p::bulk_bytes);
  const auto hidden = ask_control(limited, get);
  CHECK((!hidden || hidden->json.find("/billing/workers") == std::string::npos));

  CHECK(w.connect().ask(p::control_call{"\xff no request"}).error.code == errc::bad_frame);
  test_peer& old = w.connect(old_hello);
  (void)old.send(p::control_call{control::encode(get)});
  CHECK(old.await(0).value().error.code == errc::bad_frame);
}

}  // namespace
}  // namespace service_test
