// Tests how a client opens, renews and closes its leases, and when it asks a member to hold a lock instead.
#include "confman/detail/client/lock_router.hpp"
#include "confman/detail/node/reader/replica_locks.hpp"
#include "unit/client/script.hpp"

namespace confman::detail::scripted {
namespace {

struct with_leases : fixture {
  using turn = protocol::turn_answer::state;
  struct asked_lock {
    std::uint64_t number = 0;
    std::optional<failure> result{};
    lock_grant grant{};
    int warnings = 0;

    [[nodiscard]] bool failed_with(errc code, std::string_view words = {}) const {
      return result && result->code == code && result->what.find(words) != std::string::npos;
    }
  };

  ~with_leases() override { crash(); }

  lock_router& router() {
    if (!made)
      made = lock_router::make(core().shared_from_this(),
                               [this](const failure& why) { reports.push_back(why); });
    return *made;
  }
  // From now on ask() acts as a reader, whose replica the test advances through `barriers`.
  void use_reader() {
    reader = std::make_shared<replica_locks>(
        core().shared_from_this(), router().shared_from_this(),
        [this](std::optional<version> position, std::function<void(std::error_code)> done) {
          barriers.emplace_back(position, std::move(done));
        },
        [this](const failure& why) { reports.push_back(why); });
  }
  void end_barrier(std::error_code code = {}) {
    REQUIRE(barriers.size() == 1);
    std::exchange(barriers, {})[0].second(code);
    net.run();
  }
  asked_lock& ask(const std::string& key, lock_options how = {}) {
    asked_lock& one = locks.emplace_back(asked_lock{locks.size() + 1});
    how.at_risk = [&one] { ++one.warnings; };
    lock_backend& backend = reader ? static_cast<lock_backend&>(*reader) : router();
    backend.lock(one.number,
                 {key, std::move(how), lock_use::plain, 0, [&one](const failure& why, lock_grant got) {
                    one.result = why;
                    one.grant = std::move(got);
                  }});
    net.run();
    return one;
  }
  void open(const received& opening) {
    REQUIRE(std::holds_alternative<protocol::open_lease>(opening.body));
    net.answer(opening, protocol::lease_opened{++revision, 1000});
  }
  // Returns the request that waits for the turn.
  received enqueue() {
    open(only_request());
    apply(only_request());
    return only_request();
  }
  // Opens the lease of an announcement of "/here", and returns the request that puts the key.
  received announce(const std::string& value) {
    router().announce("/here", value, {});
    net.run();
    open(only_request());
    return only_request();
  }
  asked_lock& hold(const std::string& key, std::chrono::milliseconds time_to_live = {}) {
    asked_lock& one = ask(key, {.time_to_live = time_to_live});
    net.answer(enqueue(), protocol::turn_answer{turn::first});
    REQUIRE(holds(one));
    return one;
  }
  [[nodiscard]] bool holds(const asked_lock& one) const {
    return one.grant.lease && one.grant.lease->holds(net.boot_now());
  }
  // Confirms all renewals for this long, leaves other requests to the test, and returns the renewals.
  std::vector<received> serve(std::chrono::milliseconds time) {
    std::vector<received> renewals;
    for (; time > 0ms; time -= 10ms) {
      net.pass(10ms);
      const std::size_t before = renewals.size();
      for (auto& [host, m] : net.members)
        std::erase_if(m.asked, [&](const received& r) {
          return std::holds_alternative<protocol::renew_leases>(r.body) && (renewals.push_back(r), true);
        });
      for (std::size_t i = before; i < renewals.size(); ++i) confirm(renewals[i]);
    }
    return renewals;
  }
  void confirm(const received& renewal) {
    protocol::leases_renewed told;
    for (const protocol::lease_name& lease : renewal.as<protocol::renew_leases>().leases)
      told.alive.push_back(lease.id);
    net.answer(renewal, told);
  }
  fake_member& member_of(const received& r) { return net.members[r.on->reached.host]; }
  [[nodiscard]] bool is_quiet() const { return a.asked.empty() && b.asked.empty() && c.asked.empty(); }

  std::shared_ptr<lock_router> made;
  std::shared_ptr<replica_locks> reader;
  std::vector<std::pair<std::optional<version>, std::function<void(std::error_code)>>> barriers;
  std::list<asked_lock> locks;
  std::vector<failure> reports;
};

TEST_CASE_FIXTURE(with_leases, "client leases: one request renews all, at two members in turn") {
  const asked_lock &first = hold("/1"), &second = hold("/2");
  CHECK(first.grant.lease->fence_base() == 1000);
  const std::uint64_t timers = net.timers_fired();
  const std::vector<received> renewals = serve(100s);
  REQUIRE(renewals.size() == 40);
  for (std::size_t i = 1; i < renewals.size(); ++i) {
    const auto& names = renewals[i].as<protocol::renew_leases>().leases;
    CHECK((renewals[i].on != renewals[i - 1].on && names.size() == 2 && names[0].secret != names[1].secret));
  }
  CHECK((renewals[0].on->hello.holds_leases || renewals[1].on->hello.holds_leases));
  CHECK((holds(first) && holds(second) && first.warnings == 0 && is_quiet() && net.sessions == 0));
  CHECK(net.timers_fired() - timers < 100);
}

TEST_CASE_FIXTURE(with_leases, "client leases: a long lease is not renewed at the rate of a short one") {
  hold("/short", 1s), hold("/long", 60s);
  std::size_t both = 0;
  for (const received& r : serve(60s)) both += r.as<protocol::renew_leases>().leases.size() - 1;
  CHECK((both >= 4 && both <= 8));
}

TEST_CASE_FIXTURE(with_leases,
                  "client leases: an opening whose answer is lost is repeated with a new secret") {
  const asked_lock& one = ask("/l", {.wait = 0ms});
  const received lost = only_request();
  interrupt(member_of(lost));
  const received again = only_request();
  CHECK(again.as<protocol::open_lease>().secret != lost.as<protocol::open_lease>().secret);
  CHECK(!one.result);
}

TEST_CASE_FIXTURE(with_leases,
                  "client leases: trust counts from the request, and a late answer revives nothing") {
  const asked_lock& one = hold("/l");
  net.pass(2500ms);
  const boot_time sent = net.boot_now();
  const received first = only_request();
  net.pass(1s);
  const received repeated = only_request();
  CHECK(repeated.on != first.on);
  confirm(first);
  CHECK(one.grant.lease->until() == sent + 10s);
  net.pass(9s);
  CHECK((!holds(one) && one.warnings == 1));
  confirm(repeated);
  CHECK(!holds(one));
  serve(10ms);
  CHECK(serve(20s).empty());
}

TEST_CASE_FIXTURE(with_leases, "client leases: neither long timeouts nor open breakers outlast a lease") {
  o.silence_timeout = o.backoff_max = 1min;
  o.breaker_failures = 1;
  const asked_lock& one = hold("/l", 3s);
  serve(5s);
  SUBCASE("both connections hang") {
    for (auto& [host, m] : net.members)
      if (m.open_connections() != 0) m.is = state::hung;
  }
  SUBCASE("all members restart") {
    cut_all(state::down);
    net.pass(1s);
    cut_all();
  }
  serve(10s);
  CHECK(holds(one));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a lease that the cluster does not confirm is lost at once") {
  const asked_lock& one = hold("/l");
  bool working = false;
  SUBCASE("it is closed") {}
  SUBCASE("it expires, because work relies on it") {
    working = true;
    one.grant.lease->begin_work();
  }
  net.pass(2500ms);
  net.answer(only_request(), protocol::leases_renewed{});
  CHECK((!holds(one) && one.warnings == 1));
  CHECK((working ? is_quiet() : std::holds_alternative<protocol::close_lease>(only_request().body)));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a waiter keeps its place when it leaves its member") {
  for (auto& [host, m] : net.members) m.revision = 100;
  const asked_lock& one = ask("/l");
  const received waiting = enqueue();
  fake_member& first = member_of(waiting);
  serve(30s);
  REQUIRE(is_quiet());
  SUBCASE("the member fails") {
    net.cut(first, state::down);
  }
  SUBCASE("the member has no leader") {
    first.welcome.leader = {};
  }
  SUBCASE("the member lags") {
    for (auto& [host, m] : net.members) m.revision = &m == &first ? 100 : 101;
  }
  serve(20s);
  const received moved = only_request();
  CHECK((&member_of(moved) != &first &&
         moved.as<protocol::await_turn>().place == waiting.as<protocol::await_turn>().place));
  net.answer(moved, protocol::turn_answer{turn::first});
  CHECK(holds(one));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a read under a lock sees what the previous holder wrote") {
  const asked_lock& one = ask("/l");
  const version released{term_t(1), log_index(500)};
  net.answer(enqueue(), protocol::turn_answer{turn::first, "", released});
  REQUIRE(holds(one));
  get("/guarded");
  const protocol::freshness fresh = only_request().as<protocol::get>().fresh;
  CHECK((fresh.kind == protocol::freshness::level::at_least && fresh.token.index == released.index));
}

TEST_CASE_FIXTURE(with_leases, "client leases: no renewal waits behind a large announcement") {
  CHECK(announce(std::string(100'000, 'v')).on->hello.bulk);
  const std::vector<received> renewals = serve(4s);
  CHECK((renewals.size() == 1 && !renewals[0].on->hello.bulk));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a release goes before the calls that wait for room") {
  for (auto& [host, m] : net.members) m.welcome.max_requests = 1;
  o.max_pending_requests = 3;
  const asked_lock& one = hold("/l");
  get("/1"), get("/2"), get("/3");
  CHECK(get("/4").failed_with(errc::busy));
  router().release(one.number);
  net.answer(only_request(), protocol::value_answer{});
  CHECK(std::holds_alternative<protocol::commit>(only_request().body));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a cluster that has no room for a lease still serves calls") {
  o.breaker_failures = 1;
  const asked_lock& one = ask("/l", {.wait = 1s});
  for (int i = 0; i < 400; ++i, net.pass(10ms))
    while (!is_quiet()) refuse(only_request(), errc::busy);
  CHECK(one.failed_with(errc::busy));
  CHECK(events.empty());
}

TEST_CASE_FIXTURE(with_leases, "client leases: none continues on another timeline") {
  const asked_lock& one = hold("/l");
  const std::uint64_t id = one.grant.lease->id();
  apply(announce("1"));
  cut_all();
  found("shop", 2, {"a", "b", "c"});
  net.pass(1s);
  CHECK((!holds(one) && one.warnings == 1));
  revision = id - 1;  // The new timeline gives out the same id again.
  open(only_request());
  apply(only_request());
  router().release(one.number);
  CHECK((serve(20s).size() == 8 && is_quiet()));
}

TEST_CASE_FIXTURE(with_leases, "client leases: no request of an old lease reaches another timeline") {
  const auto port = std::make_shared<lease_port>(core().shared_from_this(), [] {});
  std::vector<std::shared_ptr<lease_state>> opened;
  const auto open_lease = [&] {
    port->open_lease(10s, lease_holder::client, [&](const failure&, std::shared_ptr<lease_state> lease) {
      opened.push_back(std::move(lease));
    });
    net.run();
    open(only_request());
  };
  open_lease();
  failure ended;
  const std::shared_ptr<void> waiting = port->await_turn(
      *opened.at(0), "/l", "/l/place", 1, true, [&](const lock_turns::answer& told) { ended = told.error; });
  net.run();
  (void)only_request();
  cut_all();
  found("shop", 2, {"a", "b", "c"});
  net.pass(1s);
  CHECK(ended.code == errc::session_expired);
  REQUIRE(is_quiet());

  port->abandon_leases();
  revision = opened.at(0)->id() - 1;
  open_lease();
  REQUIRE(opened.at(1)->id() == opened.at(0)->id());
  port->close_lease(*opened.at(0));
  port->commit(*opened.at(0), transaction(), [&](const failure& why, std::uint64_t) { ended = why; });
  ended = {};
  net.run();
  CHECK(is_quiet());
  CHECK((ended.code == errc::session_expired && ended.what.ends_with("restored or bootstrapped again")));
  CHECK(serve(10s).size() == 4);
}

TEST_CASE_FIXTURE(with_leases, "client leases: at its end the client closes those under which no work runs") {
  const asked_lock &plain = hold("/plain"), &working = hold("/working");
  working.grant.lease->begin_work();
  router().stop();
  core().close();
  net.run();
  CHECK(only_request().as<protocol::close_lease>().lease.id == plain.grant.lease->id());
  CHECK((!holds(plain) && !holds(working)));
  net.pass(o.close_timeout);
  CHECK(a.open_connections() + b.open_connections() + c.open_connections() == 0);
}

TEST_CASE_FIXTURE(with_leases, "client leases: a member holds the lock while the cluster is too old") {
  bool old_protocol = false;
  SUBCASE("the client's member is old") {
    use_release_0_2();
    old_protocol = true;
  }
  SUBCASE("another member is old") {}
  const asked_lock& one = ask("/l");
  if (!old_protocol) refuse(only_request(), errc::format_unsupported);
  const received asked = only_request();
  CHECK(asked.as<protocol::lock>().key == "/l");
  net.answer(asked, protocol::lock_answer{1020, "/l/place", 20, 10'000});
  const boot_time sent = net.boot_now();
  net.pass(1s);
  net.answer(only_request(), protocol::lease_answer{8000});
  REQUIRE(holds(one));
  CHECK(
      (one.grant.lease->fence_base() + one.grant.revision == 1020 && one.grant.lease->until() == sent + 8s));
  net.cut(member_of(asked));
  net.run();
  CHECK((holds(one) && one.warnings == 1));
  net.pass(7s);
  CHECK(!holds(one));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a single attempt is repeated if an old member's lease ends") {
  use_release_0_2();
  const asked_lock& one = ask("/l", {.wait = 0ms});
  refuse(only_request(), errc::session_expired);
  REQUIRE_FALSE(one.result);
  refuse(only_request(), errc::lock_taken);
  CHECK(one.failed_with(errc::lock_taken));
}

TEST_CASE_FIXTURE(with_leases, "client leases: an attempt is not repeated after request_timeout") {
  use_release_0_2();
  const asked_lock& one = ask("/l", {.wait = o.request_timeout});
  net.pass(o.request_timeout);
  net.answer(only_request(), {}, {errc::session_expired, "the member's lease has ended"});
  CHECK((one.failed_with(errc::timed_out, "the member's lease has ended") && is_quiet()));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a lock that an old member loses is asked for again, or ends") {
  use_release_0_2();
  const asked_lock& one = ask("/l");
  const protocol::lock_answer granted{1020, "/l/place", 20, 10'000};
  net.answer(only_request(), granted);
  refuse(only_request(), errc::session_expired);
  REQUIRE_FALSE(one.result);
  net.answer(only_request(), granted);
  net.answer(only_request(), protocol::lease_answer{8000});
  net.pass(2s);
  REQUIRE(holds(one));
  refuse(only_request(), errc::session_expired);
  CHECK((!holds(one) && one.warnings == 1));
}

TEST_CASE_FIXTURE(with_leases,
                  "client leases: a lock is refused if `who` is too long, or too many are held") {
  o.max_pending_requests = 1;
  CHECK(ask("/l", {.who = std::string(32'769, 'w')}).failed_with(errc::value_too_large, "at most 32768"));
  hold("/1");
  CHECK((ask("/2").failed_with(errc::busy, "raise client_options.max_pending_requests") && is_quiet()));
}

TEST_CASE_FIXTURE(with_leases, "client leases: a waiter from before the upgrade gets a lease after it") {
  const asked_lock& one = ask("/l");
  refuse(only_request(), errc::format_unsupported);
  const received waiting = only_request();
  REQUIRE(std::holds_alternative<protocol::lock>(waiting.body));
  interrupt(member_of(waiting));
  net.answer(enqueue(), protocol::turn_answer{turn::first});
  CHECK((holds(one) && one.grant.lease->id() != 0));
}

TEST_CASE_FIXTURE(with_leases, "client leases: an announcement changes although a member was downgraded") {
  o.learn_members = false;
  o.addresses = {"a:1", "b:1"};
  apply(announce("1"));
  // The first member becomes the client's main one again, and only the second one renews the lease.
  a.welcome.version = 1;
  net.cut(a);
  serve(3s);
  net.cut(b);
  serve(3s);
  router().announce("/here", "2", {});
  serve(1s);
  const received change = only_request();
  CHECK((&member_of(change) == &b && change.as<protocol::commit>().lease.id != 0 && reports.empty()));
}

TEST_CASE_FIXTURE(with_leases, "client leases: an announcement waits for the upgrade of the cluster") {
  use_release_0_2();
  router().announce("/here", "1", {});
  net.pass(1min);
  REQUIRE(reports.size() == 1);
  CHECK((reports[0].code == errc::format_unsupported && is_quiet()));
  for (auto& [host, m] : net.members) m.welcome.version = 2;
  cut_all();
  net.pass(3s);
  open(only_request());
  CHECK(only_request().as<protocol::commit>().lease.id == revision);
}

TEST_CASE_FIXTURE(with_leases, "reader's locks: a grant waits for the replica") {
  use_reader();
  const asked_lock& one = ask("/l");
  const version released{term_t(1), log_index(500)};
  net.answer(enqueue(), protocol::turn_answer{turn::first, "", released});
  REQUIRE((!one.result && barriers.size() == 1 && barriers[0].first == released));
  SUBCASE("the replica catches up") {
    end_barrier();
    CHECK((holds(one) && one.warnings == 0));
  }
  SUBCASE("the lease comes to be at risk meanwhile") {
    net.pass(8s);
    CHECK(one.warnings == 0);
    end_barrier();
    CHECK((holds(one) && one.warnings == 1));
  }
  SUBCASE("the lease is lost meanwhile") {
    net.pass(2500ms);
    net.answer(only_request(), protocol::leases_renewed{});
    net.answer(only_request(), protocol::write_answer{});
    end_barrier();
    CHECK((!one.result && std::holds_alternative<protocol::open_lease>(only_request().body)));
  }
  SUBCASE("the caller cancels") {
    reader->cancel(one.number, failure(errc::stopped));
    end_barrier();
    CHECK((one.result && !one.grant.lease && std::holds_alternative<protocol::commit>(only_request().body)));
  }
}

TEST_CASE_FIXTURE(with_leases, "reader's locks: a replica that lags lets the next waiter go first") {
  use_reader();
  const asked_lock& one = ask("/l", {.wait = 1s});
  const received first = enqueue();
  net.answer(first, protocol::turn_answer{turn::first});
  end_barrier(errc::timed_out);
  CHECK((!one.result && reports.size() == 1));
  const received erasure = a.take(), put = only_request();
  CHECK(erasure.as<protocol::commit>().items.find(first.as<protocol::await_turn>().place) !=
        std::string::npos);
  apply(erasure), apply(put);
  net.answer(only_request(), protocol::turn_answer{turn::first});
  net.pass(1s);
  end_barrier(errc::timed_out);
  CHECK(one.failed_with(errc::timed_out));
  CHECK(std::holds_alternative<protocol::commit>(only_request().body));
}

TEST_CASE_FIXTURE(with_leases, "reader's locks: one that a member holds waits for all completed writes") {
  use_release_0_2();
  use_reader();
  const asked_lock& one = ask("/l");
  net.answer(only_request(), protocol::lock_answer{1020, "/l/place", 20, 10'000});
  net.answer(only_request(), protocol::lease_answer{8000});
  REQUIRE((!one.result && barriers.size() == 1 && !barriers[0].first));
  end_barrier();
  CHECK(holds(one));
}

TEST_CASE_FIXTURE(with_leases, "reader's locks: one that is in use at a stop expires, and is not renewed") {
  bool member_held = false;
  SUBCASE("it has a lease") {}
  SUBCASE("a member holds it") {
    use_release_0_2();
    member_held = true;
  }
  use_reader();
  const asked_lock& one = ask("/l");
  if (member_held) {
    net.answer(only_request(), protocol::lock_answer{1020, "/l/place", 20, 10'000});
    net.answer(only_request(), protocol::lease_answer{10'000});
  } else {
    net.answer(enqueue(), protocol::turn_answer{turn::first});
  }
  end_barrier();
  one.grant.lease->begin_work();
  reader->stop();
  REQUIRE(reports.size() == 1);
  CHECK(reports[0].what.starts_with("a lock is still in use at the stop"));
  net.pass(9s);
  CHECK((holds(one) && one.warnings == 1 && is_quiet()));
  net.pass(1s);
  CHECK(!holds(one));
}

}  // namespace
}  // namespace confman::detail::scripted
