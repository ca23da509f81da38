// Tests the order of a client's writes, its bulk connections, and the cost of its events.
#include "unit/client/script.hpp"

namespace confman::detail::scripted {
namespace {

const std::string bulky(protocol::bulk_bytes + 1, 'v');

std::uint64_t sequence_of(const received& r) {
  const auto* const write = std::get_if<protocol::write>(&r.body);
  return (write ? write->once : r.as<protocol::commit>().once).sequence;
}
std::uint64_t after_of(const received& r) {
  const auto* const write = std::get_if<protocol::write>(&r.body);
  return write ? write->after : r.as<protocol::commit>().after;
}
std::string value_in(const received& r) {
  return r.as<protocol::write>().value;
}

TEST_CASE_FIXTURE(fixture, "client core: a write names a predecessor only if their keys overlap") {
  put("/k", "1"), put("/other", "1"), put("/k", "2");
  const received first = a.take(), other = a.take(), second = a.take();
  CHECK((after_of(first) == 0 && after_of(other) == 0 && after_of(second) == sequence_of(first)));
  apply(first), apply(other), apply(second);

  transaction one, two, both, below;
  SUBCASE("expectations do not order each other, but precede a change of their key") {
    commit(one.expect("/lock", 1).put("/x", "")), commit(two.expect("/lock", 1).put("/y", ""));
    const received x = a.take(), y = a.take();
    CHECK((after_of(x) == 0 && after_of(y) == 0));
    put("/lock", "");
    CHECK(a.asked.empty());
    apply(x);
    CHECK(after_of(a.take()) == sequence_of(y));
  }
  SUBCASE("a transaction waits for all predecessors but one") {
    put("/x", ""), put("/y", ""), commit(both.put("/x", "").expect_present("/y")), put("/x", "later");
    const received x = a.take(), y = a.take();
    CHECK(a.asked.empty());
    apply(x);
    const received t = a.take();
    CHECK((after_of(t) == sequence_of(y) && after_of(a.take()) == sequence_of(t)));
  }
  SUBCASE("erasing a directory overlaps with the keys in it") {
    put("/d/x", ""), put("/dx", ""), commit(below.erase_below("/d/")), put("/d/e/y", "");
    const received inside = a.take(), outside = a.take(), t = a.take();
    CHECK((after_of(outside) == 0 && after_of(t) == sequence_of(inside)));
    CHECK(after_of(a.take()) == sequence_of(t));
  }
}

TEST_CASE_FIXTURE(only_a, "client core: after busy it resends in order, and the chain recovers") {
  put("/k", "1"), put("/k", "2"), put("/k", "3");
  const received one = a.take(), two = a.take(), three = a.take();
  refuse(one, errc::busy);
  refuse(three, errc::busy);
  put("/k", "4");
  net.pass(50ms);
  const received again = a.take();
  CHECK((value_in(again) == "1" && a.asked.empty()));
  refuse(two, errc::busy);
  apply(again);
  std::uint64_t previous = 0;
  for (const char* value : {"2", "3", "4"}) {
    const received next = a.take();
    CHECK((value_in(next) == value && after_of(next) == std::exchange(previous, sequence_of(next))));
  }
}

TEST_CASE_FIXTURE(fixture, "client core: a write waits for its predecessor if it cannot name it") {
  std::string first = "1", second = "2";
  bool refused = false;
  SUBCASE("the member speaks version 1") {
    use_release_0_2();
  }
  SUBCASE("the predecessor is bulk") {
    first = bulky;
  }
  SUBCASE("the write is bulk") {
    second = bulky;
  }
  SUBCASE("the leader is too old") {
    refused = true;
  }
  put("/k", first);
  const received one = a.take();
  const started_call& later = put("/k", second);
  if (refused) refuse(a.take(), errc::format_unsupported);
  put("/other", "3");
  CHECK(value_in(a.take()) == "3");
  net.pass(1s);
  CHECK(a.asked.empty());
  apply(one);
  const received two = a.take();
  CHECK((after_of(two) == 0 && value_in(two) == second));
  put("/k", "4");
  CHECK(a.asked.size() == (first == bulky ? 1 : 0));
  apply(two);
  CHECK(later.succeeded());
}

TEST_CASE_FIXTURE(fixture, "client core: a predecessor that is cancelled or times out is skipped") {
  const started_call& oldest = put("/k", "1");
  net.pass(5s);
  const started_call& middle = put("/k", "2");
  const received one = a.take();
  refuse(a.take(), errc::busy);
  put("/k", "3");
  core().cancel(middle.number);
  net.run();
  CHECK((middle.result->error.code == std::errc::operation_canceled && a.asked.empty()));
  net.pass(5s);
  CHECK(oldest.failed_with(errc::outcome_unknown));
  const received three = a.take();
  CHECK((value_in(three) == "3" && after_of(three) == 0));
  CHECK(three.as<protocol::write>().once.acknowledged > sequence_of(one));
}

TEST_CASE_FIXTURE(fixture, "client core: writes keep their order in a new session") {
  put("/k", "1"), put("/k", "2");
  const received one = a.take(), two = a.take();
  refuse(two, errc::session_expired);
  net.pass(1s);
  CHECK(a.asked.empty());
  refuse(one, errc::session_expired);
  net.pass(1s);
  const received first = a.take(), second = a.take();
  CHECK((value_in(first) == "1" && first.as<protocol::write>().once.session.id == 2));
  CHECK(after_of(second) == sequence_of(first));
}

// The members delay, drop, refuse and reorder writes. A request may arrive long after its connection broke.
struct unruly_cluster : fixture {
  void step() {
    for (auto& [host, m] : net.members)
      while (!m.asked.empty()) under_way.push_back(m.take());
    if (net.dice.below(40) == 0) net.cut(net.dice.below(2) == 0 ? a : b);
    if (under_way.empty() || net.dice.below(8) == 0) return net.pass(10ms);
    const std::uint64_t which = net.dice.below(4) == 0 ? net.dice.below(under_way.size()) : 0;
    const received r = under_way[which];
    under_way.erase(under_way.begin() + static_cast<std::ptrdiff_t>(which));
    const protocol::write& w = r.as<protocol::write>();
    if (net.members[r.on->reached.host].welcome.version == 1) REQUIRE(w.after == 0);
    if (net.dice.below(30) == 0 || (w.after != 0 && !applied.contains({w.once.session.id, w.after})))
      return refuse(r, errc::busy);
    if (applied.emplace(w.once.session.id, w.once.sequence).second)
      values[w.key].push_back(std::stoi(w.value));
    apply(r);
  }

  std::vector<received> under_way;
  std::set<std::pair<std::uint64_t, std::uint64_t>> applied;
  std::map<std::string, std::vector<int>> values;
};

TEST_CASE("client core: writes of a key are applied once and in call order, whatever the members do") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    CAPTURE(seed);
    unruly_cluster w;
    w.net.dice = random_source(seed);
    w.o.wait_for_cluster = true;
    w.o.request_timeout = 10min;
    if (seed % 2 == 0) w.b.welcome.version = 1;
    std::map<std::string, std::vector<int>> expected;
    for (int i = 0; i < 60; ++i) {
      const std::string key = "/" + std::to_string(w.net.dice.below(3));
      expected[key].push_back(i);
      w.put(key, std::to_string(i) + (w.net.dice.below(30) == 0 ? bulky : ""));
      w.step();
    }
    const auto all_done = [&] {
      return std::all_of(w.calls.begin(), w.calls.end(), [](const started_call& x) { return x.succeeded(); });
    };
    for (int i = 0; i < 5000 && !(all_done() && w.under_way.empty()); ++i) w.step();
    REQUIRE(all_done());
    REQUIRE((w.values == expected));
  }
}

TEST_CASE_FIXTURE(fixture,
                  "client core: a large value has a connection, an allowance and a session of its own") {
  SUBCASE("version 2") {}
  SUBCASE("version 1") {
    use_release_0_2();
  }
  o.max_pending_bytes = 1000;
  const started_call& large = put("/large", bulky);
  const received upload = a.take();
  CHECK((upload.on->hello.bulk && a.open_connections() == 2));
  CHECK(put("/second", bulky).failed_with(errc::busy));
  for (std::size_t i = 0; i < max_kept_answers + 10; ++i) {
    put("/small", "v");
    const received small = a.take();
    if (small.on == upload.on) FAIL("a small write uses the bulk connection");
    apply(small);
  }
  net.pass(8s);
  apply(upload);
  CHECK((large.succeeded() && a.open_connections() == 2));
  net.pass(unused_link_stays);
  CHECK((a.open_connections() == 1 && !upload.on->open));
}

TEST_CASE_FIXTURE(fixture, "client core: a refused bulk connection delays no small call") {
  a.takes_bulk = false;
  SUBCASE("another member takes the value") {
    put("/large", bulky);
    CHECK(only_request().on->reached.host != "a");
  }
  SUBCASE("there is no other") {
    o.learn_members = false;
    const started_call& large = put("/large", bulky);
    get("/k");
    net.answer(a.take(), protocol::value_answer{});
    net.pass(10s);
    CHECK((large.failed_with(errc::busy) && a.dials < 20 && events.empty()));
  }
}

TEST_CASE_FIXTURE(only_a, "client core: a bulk connection that reaches another cluster carries nothing") {
  status();
  found("shop", 2, {"a"});
  put("/large", bulky);
  CHECK((a.dials == 2 && a.asked.empty()));
}

TEST_CASE_FIXTURE(fixture,
                  "client core: a large control request is bulk traffic, with the same skipped checks") {
  core().skipped = control::skipped_checks::all;
  const started_call& asked = start(call_kind::read, protocol::control_call{std::string(100'000, 'c')});
  const received sent = a.take();
  CHECK((sent.on->hello.bulk && sent.on->hello.skipped == control::skipped_checks::all));
  net.answer(sent, protocol::control_answer{});
  CHECK(asked.succeeded());
}

TEST_CASE_FIXTURE(fixture,
                  "client core: a member of version 1 gets no control request, and must be upgraded") {
  use_release_0_2();
  const failure why = start(call_kind::read, protocol::control_call{}).result.value().error;
  CHECK(why.code == errc::format_unsupported);
  CHECK(why.what.find("upgrade all members") != std::string::npos);
  CHECK(a.asked.empty());
}

TEST_CASE_FIXTURE(only_a, "client core: a control request that comes too early does not open the breaker") {
  o.request_timeout = 10min;
  const started_call& asked = start(call_kind::read, protocol::control_call{});
  for (int i = 0; i < 10; ++i) {
    for (int waited = 0; a.asked.empty() && waited < 1000; ++waited) net.pass(10ms);
    refuse(a.take(), errc::busy);
  }
  CHECK_FALSE(asked.result);
}

TEST_CASE_FIXTURE(only_a, "client core: a control request's refusal counts only if no attempt is in doubt") {
  failure told;
  const auto call = std::make_shared<single_call>(call_kind::read, protocol::control_call{},
                                                  [&told](protocol::answer&& got) { told = got.error; });
  call->record.idempotent_change = true;
  core().submit(core().next_number(), call, {});
  net.run();
  const received first = a.take();
  errc expected = errc::outcome_unknown;
  SUBCASE("the answer is lost") {
    net.cut(a);
  }
  SUBCASE("the member does not know the outcome") {
    refuse(first, errc::outcome_unknown);
  }
  SUBCASE("the answer is too large") {
    net.answer(first, protocol::use_bulk{});
  }
  SUBCASE("the member has no leader") {
    refuse(first, errc::no_leader);
    expected = errc::state_full;
  }
  for (const errc refusal : {errc::busy, errc::state_full}) {
    for (int waited = 0; a.asked.empty() && waited < 500; ++waited) net.pass(10ms);
    refuse(a.take(), refusal);
  }
  CHECK(told.code == expected);
}

TEST_CASE_FIXTURE(fixture, "client core: use_bulk moves a read, and a watch until it has no more need") {
  const started_call& read = get("/k");
  net.answer(a.take(), protocol::use_bulk{});
  const received again = a.take();
  CHECK(again.on->hello.bulk);
  net.answer(again, protocol::value_answer{});
  CHECK(read.succeeded());

  const auto changes = watch({.keys = {"/k"}});
  const received first = a.take();
  tell(first, 20), tell(first, 24);
  net.answer(first, protocol::use_bulk{});
  const received moved = a.take();
  CHECK((moved.on->hello.bulk && moved.as<protocol::watch>().what.after == 24u));
  tell(moved, 24), tell(moved, 25, bulky);
  CHECK(changes->take_all().at(0).through == 25);
  net.pass(4s);
  SUBCASE("the cluster is idle") {
    net.pass(1s);
  }
  SUBCASE("other keys change") {
    tell(moved, 25);
    net.pass(1s);
    CHECK(a.asked.empty());
    tell(moved, 25);
  }
  const received back = a.take();
  CHECK((back.on == first.on && back.as<protocol::watch>().what.after == 25u));
  tell(back, 25);
  net.pass(6s);
  CHECK((a.open_connections() == 1 && events.empty()));
}

TEST_CASE_FIXTURE(fixture, "client core: writes do not wait for the bulk listing with which a watch begins") {
  put("/large", bulky);
  const received upload = a.take();
  const auto changes = std::make_shared<kept_watch>(core().shared_from_this());
  changes->begin({.prefixes = {"/d/"}}, true);
  put("/d/small", "v");
  net.answer(a.take(), protocol::use_bulk{});

  const received probe = only_request();
  REQUIRE(probe.on != upload.on);
  CHECK((probe.as<protocol::list>().keys_only && probe.as<protocol::list>().limit == 1));
  protocol::list_page page;
  page.at = {term_t(1), log_index(10)};
  net.answer(probe, page);
  REQUIRE(a.asked.size() == 2);
  if (a.asked.front().on == upload.on) std::swap(a.asked.front(), a.asked.back());
  apply(a.take());

  // The watch reports the write, although the listing includes it.
  const received values = a.take();
  CHECK((values.on == upload.on && !values.as<protocol::list>().keys_only));
  CHECK(values.as<protocol::list>().limit == 0);
  page.at = {term_t(1), log_index(11)};
  net.answer(values, page);
  CHECK(a.take().as<protocol::watch>().what.after == 10u);
}

TEST_CASE_FIXTURE(fixture, "client core: a watch says so while it waits behind the client's own upload") {
  a.welcome.max_value_bytes = 4 << 20;
  const auto changes = watch({.keys = {"/k"}, .after = 20});
  const received first = a.take();
  const auto upload = [this](const std::shared_ptr<connection>& on) {
    on->slow = true;
    put("/large", std::string(std::size_t{2} << 20, 'x'));
  };
  const auto send_chunks = [this](const std::shared_ptr<connection>& on, int count) {
    for (int i = 0; i < count; ++i) net.pass(900ms), net.take_chunk(on);
  };
  get("/k");
  net.answer(a.take(), protocol::use_bulk{});
  const received read = a.take();
  net.answer(read, protocol::value_answer{});

  std::optional<received> moved;
  SUBCASE("its request waits") {
    upload(read.on);
    net.answer(first, protocol::use_bulk{});
  }
  SUBCASE("its request for the next part of a resync waits") {
    net.answer(first, protocol::use_bulk{});
    moved = a.take();
    tell(*moved, 20);
    upload(read.on);
    send_chunks(read.on, 3);
    CHECK(events.empty());  // The member may still send one answer.
    tell(*moved, 0, "v", true);
  }
  send_chunks(read.on, 2);
  CHECK(events.empty());
  send_chunks(read.on, 2);
  CHECK((events.size() == 1 && events_with("behind an upload") == 1));

  read.on->slow = false;
  net.take_chunk(read.on);
  apply(a.take());
  if (!moved) tell(a.take(), 20);
  net.pass(2s);
  CHECK((events.size() == 2 && events_with("has resumed") == 1));
}

// It counts how often the core attends to it.
struct counting_call final : client_call {
  counting_call(call_kind kind, protocol::request_body body, unsigned& into)
      : client_call(kind, std::move(body)), looks(into) {}
  client_time look(client_core&, client_time) override { return ++looks, client_time::max(); }
  void take(client_core&, protocol::answer&&, client_time) override {}
  void fail(client_core&, failure) override {}
  unsigned& looks;
};

TEST_CASE_FIXTURE(fixture, "client core: an event does not visit the calls that it does not concern") {
  a.welcome.max_requests = 64;
  o.max_pending_requests = 10'000;
  for (int i = 0; i < 50; ++i) put("/first/" + std::to_string(i), "");
  unsigned looks = 0;
  for (int i = 0; i < 1000; ++i) {
    core().submit(core().next_number(),
                  std::make_shared<counting_call>(call_kind::watch, protocol::watch{}, looks), {});
    const protocol::write write{command_kind::put, "/" + std::to_string(i)};
    core().submit(core().next_number(), std::make_shared<counting_call>(call_kind::write, write, looks), {});
  }
  net.run();
  CHECK(a.asked.size() == 1064);
  looks = 0;
  for (int i = 0; i < 50; ++i) apply(a.take());
  CHECK(a.asked.size() == 1064);
  CHECK(looks <= 50 * 5);
}

}  // namespace
}  // namespace confman::detail::scripted
