// Ordinary use at its edges: empty values, odd keys, locks among other keys, a full map, a client's own
// limits.
#include "net/client/shorthands.hpp"

#if defined(__linux__)
#include <sys/prctl.h>
#endif

#include <asio/read.hpp>
#include <asio/use_future.hpp>
#include <cstdlib>
#include <new>

#include "confman/detail/client/command_line.hpp"
#include "confman/detail/platform/this_thread.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/stream.hpp"
#include "confman/lock.hpp"
#include "confman/partitioned_client.hpp"
#include "confman/setting.hpp"
#include "lib/check_failure.hpp"
#include "lib/no_threads_left.hpp"

// The sanitizers have an operator new of their own. Linux tells the name of a thread without memory.
#if !CONFMAN_SLOWED_DOWN && defined(__linux__)
namespace {
std::atomic<int> allocations_to_fail{0};  // on the thread that does a client's work
}
[[gnu::noinline]] void* operator new(std::size_t size) {
  if (std::array<char, 16> thread{}; allocations_to_fail > 0 && ::prctl(PR_GET_NAME, thread.data()) == 0 &&
                                     std::string_view(thread.data()) == "confman client") {
    --allocations_to_fail;
    throw std::bad_alloc();
  }
  if (void* const memory = std::malloc(size + 1)) return memory;
  throw std::bad_alloc();
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}
#endif

namespace confman::testing {

using namespace confman::detail;
using confman_test::check_failure;
namespace {

TEST_CASE("client: an empty value is not a missing key, for a transaction, a watch or a setting") {
  served_cluster cluster(1);
  settings own;
  const setting<std::string> banner{own, "/banner", "default"};
  REQUIRE_GOOD(cluster[1].attach(own));
  client c(patient({cluster.address(1)}));
  collected<change_kind> kinds;
  const client_watch watch = c.watch("/banner", [&](const change_batch& b) {
    for (const change& one : b.changes) kinds.add(one.kind);
  });
  transaction if_empty;
  if_empty.expect_value("/banner", "").put("/was/empty", "yes");
  failure why;
  c.commit(if_empty, why);
  CHECK_ENDS(why, errc::compare_failed);

  c.put("/banner", "");
  c.commit(if_empty);
  CHECK((value_of(c.get("/banner")).empty() && eventually([&] { return (*banner).empty(); })));
  c.erase("/banner");
  CHECK(eventually([&] { return *banner == "default"; }));
  c.put("/banner", "");  // the same value again is news, too
  CHECK(once_reached(kinds, 3) == std::vector{change_kind::put, change_kind::erase, change_kind::put});
}

TEST_CASE_FIXTURE(
    member_and_client,
    "client: a list that goes on after its last key misses none, whatever bytes the keys have") {
  const std::string longest = "/d/a/" + std::string(max_key_bytes - 5, '\xff');
  const std::vector<std::string> keys{"/d/a",  "/d/a-",     "/d/a/b",      longest,
                                      "/d/a0", "/d/\xff/x", "/d/\xff\xff", "/d0"};
  for (const std::string& key : keys) c.put(key, "v");
  const auto one_by_one = [&](const char* prefix, bool one_level) {
    std::vector<std::string> found;
    list_options what{.prefix = prefix, .limit = 1, .one_level = one_level};
    for (bool more = true; more && found.size() < 20;) {
      const listing part = c.list(what);
      what.start_after = part.entries.empty() ? part.directories.at(0) : std::string(part.entries[0].key());
      found.push_back(what.start_after);
      more = part.truncated;
    }
    return found;
  };
  CHECK(one_by_one("/", false) == keys);
  CHECK(one_by_one("/d/\xff", false) == std::vector{keys[5], keys[6]});
  CHECK(one_by_one("/d/", true) ==
        std::vector<std::string>{"/d/a", "/d/a-", "/d/a/", "/d/a0", "/d/\xff/", "/d/\xff\xff"});
}

TEST_CASE_FIXTURE(member_and_client,
                  "client: going back to a key's first revision keeps it, and going back can be taken back") {
  const std::uint64_t first = c.put("/k", "1").revision, second = c.put("/k", "2").revision;
  c.erase("/k");
  for (const auto& [to, value] : {std::pair{first, "1"}, {first - 1, "(none)"}, {second, "2"}}) {
    c.commit(*c.revert("/k", to));
    CHECK(value_of(c.get("/k")) == value);
  }
  CHECK(c.history("/k")->size() == 6);
}

TEST_CASE_FIXTURE(member_and_client, "client: a lock isn't held up by keys or locks below its own") {
  c.put("/jobs/1", "an ordinary key");
  const client_lock inner = c.lock("/jobs/1", {.who = "inner"});
  CHECK(!c.holder("/jobs"));
  const client_lock outer = c.lock("/jobs", {.wait = 0ms, .who = "outer"});
  CHECK((value_of(c.holder("/jobs")) == "outer" && value_of(c.holder("/jobs/1")) == "inner"));
}

TEST_CASE("client: on_log hears of a wildcard in a watch, and once of a margin that can never hold") {
  served_cluster cluster(1);
  collected<std::string> told;
  client_options o = patient({cluster.address(1)});
  o.on_log = [&](const event& e) {
    if (e.code == errc::bad_option) told.add(e.what);
  };
  client c(o);
  const client_lock lock = c.lock("/lock", {.time_to_live = 1min});
  (void)lock.still_held(59'999ms);
  for (int i = 0; i < 2; ++i) CHECK(!lock.still_held(1min));
  const client_watch usual = c.watch("/a/", [](const change_batch&) {});
  const client_watch wild = c.watch("/a/*", [](const change_batch&) {});
  const std::vector<std::string> all = once_reached(told, 2);
  CHECK_HAS(all[0], "margin of 60000 ms");
  CHECK_HAS(all[1], "not a wildcard");
}

TEST_CASE_FIXTURE(member_and_client,
                  "client: erasing a directory, or going back in it, takes no lock from its holder") {
  const std::uint64_t then = c.put("/app/rate", "1").revision;
  const client_lock lock = c.lock("/app/lock");
  c.put("/app/rate", "2");
  failure why;
  transaction t;
  c.commit(t.erase_below("/app/"), why);
  CHECK_ENDS(why, errc::key_owned);
  CHECK_HAS(why.what, "lock");
  CHECK(value_of(c.get("/app/rate")) == "2");
  c.commit(c.revert("/app/", then)->expect(lock));
  CHECK((value_of(c.get("/app/rate")) == "1" && c.holder("/app/lock")));
}

TEST_CASE("client: a map that is full lets a new client erase, and a holder release its lock") {
  served_cluster cluster(1, [](options& o) { o.max_state_bytes = 1 << 20; });
  client holds(patient({cluster.address(1)}));
  client_lock lock = holds.lock("/lock");
  int keys = 0;
  for (const std::size_t size : {100'000u, 5000u, 200u, 0u})
    for (std::error_code full; !full; ++keys)
      cluster[1].put("/k/" + std::to_string(keys), std::string(size, 'v'), full);

  client c(patient({cluster.address(1)}));
  failure why;
  c.put("/more", std::string(1000, 'v'), why);
  CHECK_ENDS(why, errc::state_full);
  CHECK(!c.lock("/another", {.who = std::string(1000, 'w')}, why));
  CHECK_ENDS(why, errc::state_full);
  REQUIRE_GOOD(lock.release_and_wait());
  c.erase("/k/0");
  transaction t;
  c.commit(t.note("ann", "to make room").erase_below("/k/"));
  c.put("/more", "v");
}

TEST_CASE("client: a wait for a lock ends in its time when the majority is gone, and leaves no place") {
  served_cluster cluster(2);
  client_options o = patient({cluster.address(1)});
  client c(o);
  REQUIRE_GOOD(c.lock("/lock").release_and_wait());
  cluster.destroy(2);
  o.request_timeout = o.silence_timeout = 600ms;
  client hurried(o);
  auto of_client = hurried.async_lock("/lock", {.wait = 300ms}, asio::use_future);
  std::error_code code;
  CHECK(!cluster[1].lock("/lock", {.wait = 300ms}, code));
  CHECK_THROWS_AS(of_client.get(), std::system_error);

  REQUIRE_GOOD(cluster.start(2));
  CHECK(c.lock("/lock", {.wait = 30s}).still_held());
}

TEST_CASE("client: a watch that nobody reads holds up neither another nor a lock, and misses nothing") {
  served_cluster cluster(1, [](options& o) { o.watch_buffer_changes = 4; });
  client c(patient({cluster.address(1)}));
  collected<std::uint64_t> quick;
  watch_reader slow = c.watch(watch_options{.keys = {"/k"}});
  const client_watch watch = c.watch("/k", [&](const change_batch& b) {
    for (const change& one : b.changes) quick.add(one.revision());
  });
  for (int i = 0; i < 40; ++i) c.put("/k", std::string(100'000, 'v'));
  CHECK((quick.reaches(40) && c.lock("/lock").still_held()));
  std::vector<std::uint64_t> late;
  while (late.size() < 40) {
    const watch_batch batch = slow.next(asio::use_future).get();
    for (const change& one : batch.changes) late.push_back(one.revision());
  }
  CHECK(late == quick.all());
}

TEST_CASE("client: watches that end before they begin, or with their connection, leave nothing behind") {
  served_cluster cluster(1, [](options& o) { o.clients.max_watches = 8; });
  faulty_relay relay(cluster.address(1));
  client c(behind(relay));
  (void)c.get("/k");
  for (int i = 0; i < 300; ++i) c.watch("/k", [](const change_batch&) {}).cancel();
  std::vector<client_watch> watches;
  for (int i = 0; i < 8; ++i) {
    watches.push_back(c.watch("/k", [](const change_batch&) {}));
    REQUIRE_GOOD(watches.back().wait_until_begun().error());
  }
  CHECK(eventually([&] { return cluster[1].metrics().watches == 8; }));
  relay.cut(fault::hang_up);
  CHECK(eventually([&] {
    const metrics now = cluster[1].metrics();
    return now.watches == 0 && now.client_connections == 0;
  }));
}

TEST_CASE("client: with nothing but a quiet watch it isn't taken for idle") {
  served_cluster cluster(1, [](options& o) { o.clients.idle_timeout = 2100ms; });
  faulty_relay relay(cluster.address(1));
  client c(behind(relay));
  watch_reader reader = c.watch(watch_options{.keys = {"/k"}});
  auto next = reader.next(asio::use_future);
  CHECK(next.wait_for(2700ms) == std::future_status::timeout);
  c.put("/k", "1");
  CHECK((next.get().changes.size() == 1 && relay.connections() == 1));
}

protocol::welcome welcome_in(std::uint16_t speaks = 2, std::uint64_t timeline = 0,
                             std::uint32_t partitions = 0) {
  return {.version = speaks,
          .member = node_id(1),
          .leader = node_id(1),
          .ready = true,
          .max_value_bytes = 100,
          .max_requests = 100,
          .max_request_bytes = 1 << 20,
          .idle_timeout_ms = 60'000,
          .timeline = timeline_id(timeline),
          .partitioned = partitions != 0,
          .partitions = partitions};
}

// It answers pings, and gives the other requests the script's answers in turn, of which the last repeats. A
// pong stands for no answer. Each welcome begins a new connection, which is a bulk one if two are adjacent.
class scripted_member {
 public:
  explicit scripted_member(std::vector<protocol::answer_body> script) : script_(std::move(script)) {
    o.learn_members = false;
    o.close_timeout = 1ms;
    o.addresses = {"127.0.0.1:" + std::to_string(entrance_.local_endpoint().port())};
    thread_ = std::jthread([this] {
      while (serve()) continue;
      entrance_.close();
    });
  }
  void join() { thread_.join(); }

  client_options o = patient({});

 private:
  // Returns whether the script continues on another connection.
  bool serve() {
    asio::ip::tcp::socket socket = entrance_.accept();
    const protocol::pong pong{.leader = node_id(1),
                              .ready = true,
                              .partitions = std::get<protocol::welcome>(script_[next_]).partitions};
    const auto welcomes = [this] { return std::holds_alternative<protocol::welcome>(script_[next_]); };
    std::error_code ended;
    std::array<char, detail::client_preamble.size()> preamble{};
    asio::read(socket, asio::buffer(preamble), ended);
    frame_reader reader(4096, 4096);
    for (int answers = 0; !ended && answers < 100;) {
      const std::array<std::span<char>, 2> room = reader.prepare();
      reader.commit(socket.read_some(std::array{asio::buffer(room[0].data(), room[0].size()),
                                                asio::buffer(room[1].data(), room[1].size())},
                                     ended));
      for (frame f; reader.next(f); ++answers) {
        const protocol::request asked = *protocol::decode_request(f);
        protocol::answer answer{asked.id, false, {}, pong};
        if (!std::holds_alternative<protocol::ping>(asked.body)) {
          answer.body = script_[next_];
          if (asked.id != 0 && welcomes()) return true;
          next_ = std::min(next_ + 1, script_.size() - 1);
          if (std::holds_alternative<protocol::pong>(answer.body)) continue;
        }
        std::string bytes;
        protocol::append_answer(bytes, answer);
        asio::write(socket, asio::buffer(bytes), ended);
        if (asked.id == 0 && welcomes()) {
          ordinary_ = std::move(socket);
          return true;
        }
      }
    }
    return false;
  }

  const std::vector<protocol::answer_body> script_;
  std::size_t next_ = 0;
  asio::io_context io_;
  asio::ip::tcp::acceptor entrance_{io_, {asio::ip::address_v4::loopback(), 0}};
  asio::ip::tcp::socket ordinary_{io_};  // It stays open beside the bulk connection.
  std::jthread thread_;
};

TEST_CASE("client: what a broken member sends again and again is told once") {
  served_cluster cluster(1);
  cluster[1].put("/k", "1");
  std::atomic<int> told{0};
  SUBCASE("a page of a list") {
    scripted_member member({welcome_in(), protocol::list_page{cluster[1].list("/")}});
    member.o.breaker_failures = 1;
    failure why;
    client(member.o).list_pages(
        {}, [&](const listing&) { return ++told != 0; }, why);
    CHECK_ENDS(why, errc::unreachable);
  }
  SUBCASE("changes") {
    protocol::watch_answer same;
    same.batch.changes = *cluster[1].history("/k");
    same.batch.before.resize(1);
    same.batch.through = same.batch.changes.at(0).revision();
    scripted_member member({welcome_in(), same});
    client c(member.o);
    const client_watch watch = c.watch("/k", 0, [&](const change_batch& b) { told += b.error ? 0 : 1; });
    member.join();
    CHECK(eventually([&] { return told != 0; }));
  }
  CHECK(told == 1);
}

TEST_CASE("client: it names a member that opens no session, or speaks a later protocol") {
  const auto put_at = [](std::uint16_t speaks, std::chrono::milliseconds time) {
    scripted_member member({welcome_in(speaks), protocol::pong{}});
    member.o.request_timeout = time;
    member.o.backoff_max = 1h;
    failure why;
    client(member.o).put("/k", "1", why);
    return why;
  };
  CHECK_HAS(put_at(2, 1900ms).what, "could not open a session");
  CHECK_ENDS(put_at(9, 40s), errc::protocol_mismatch);
}

TEST_CASE("client: a call fails if its answer is malformed, or its member is too old") {
  const scripted_member reverts({welcome_in(), protocol::revert_answer{"nonsense"}});
  check_failure(client(reverts.o).revert("/k", 1).error(), errc::bad_command, "not a valid transaction");

  const scripted_member skips({welcome_in(), welcome_in(), protocol::backup_piece{{}, 10, 5, "later"}});
  temporary_directory files;
  check_failure(client(skips.o).backup(files / "backup"), errc::snapshot_damaged, "are inconsistent");
  CHECK(std::filesystem::is_empty(files.path()));

  const scripted_member host({welcome_in(2, 1, 4), protocol::many_values{}}),
      old({welcome_in(1), protocol::pong{}});
  client of_host(host.o), of_old(old.o);
  failure why;
  (void)partitioned_client(of_host).get_many({"/k"}, why);
  check_failure(why, errc::bad_frame, "wrong number of entries");
  check_failure(command_line::ask(of_old, control::list_catalogs{}).error(), errc::format_unsupported,
                "too old for catalogs");
}

map_entry entry_named(std::string_view key) {
  return map_entry::adopt(record::create(key, "v", {1, {term_t(1), log_index(1)}, 1, 0, node_id(1)}, 1));
}

TEST_CASE("client: a list of leases starts over on another timeline, and has a limit") {
  const protocol::lease_page part{{{entry_named("/old")}}, {}, true}, whole{{{entry_named("/new")}}};
  const scripted_member restored({welcome_in(2, 1), part, welcome_in(2, 2), whole});
  const std::vector<lease_info> found = *client(restored.o).leases();
  CHECK((found.size() == 1 && found[0].entry.key() == "/new"));
  scripted_member member({welcome_in(), whole});
  member.o.max_result_bytes = 1;
  check_failure(client(member.o).leases().error(), errc::value_too_large, "pass a longer prefix");
}

TEST_CASE("client: the wait for a release that has no effect ends after request_timeout") {
  // On a loaded machine, a single read may time out first.
  CHECK(eventually([] {
    scripted_member member({welcome_in(1), protocol::lock_answer{1020, "/l/place", 20, 3'600'000},
                            protocol::lease_answer{3'600'000},
                            protocol::value_answer{entry_named("/l/place")}});
    member.o.request_timeout = 200ms;
    client c(member.o);
    failure why;
    client_lock lock = c.lock("/l", {}, why);
    why = lock.release_and_wait();
    return why.code == errc::timed_out && why.what.find("hasn't confirmed the release") != std::string::npos;
  }));
}

TEST_CASE("client: invalid arguments and options are refused before anything is sent") {
  client_options o = patient({free_address()});
  client c(o);
  check_failure(c.backup(""), errc::bad_option, "specify a file name");
  failure why;
  (void)partitioned_client(c).get_many(std::vector<std::string>(4001, "/k"), why);
  check_failure(why, errc::bad_option, "exceeds the limit of 4000");
  version_vector foreign;
  foreign.raise(max_partitions, 1);
  (void)partitioned_client(c).get("/k", at_least(foreign), why);
  check_failure(why, errc::bad_option, "names partition 1024, which no cluster has");
  o.members_file = std::string("a\0b", 3);
  check_failure(validate(o), errc::bad_option, "members_file contains a NUL");
  o.learn_members = false;
  check_failure(validate(o), errc::bad_option, "members_file is set, but learn_members is false");
}

#if defined(CONFMAN_TESTS_LIMIT_THREADS)
TEST_CASE("client: an election that cannot start the client's thread throws") {
  client c(patient({free_address()}));
  const confman_test::no_threads_left now;
  CHECK_THROWS_WITH_AS((void)elected(c, "/job", 10s, [](const term_of_office&) {}),
                       doctest::Contains("can create no more threads"), failure_exception);
}
#endif

TEST_CASE("client: a call that is dropped without an answer reports that") {
  const auto call = make_blocking<blocking_completion<completion<version>>>();
  (void)owned_reply<version>(*call);
  check_failure(call->wait().error, errc::stopped, "the client abandoned the call");
}

TEST_CASE("client: its end doesn't wait until a backup is verified") {
  served_cluster cluster(1);
  temporary_directory files;
  auto c = std::make_unique<client>(patient({cluster.address(1)}));
  const failure why = c->backup(files / "backup", [&](std::uint64_t done, std::uint64_t total) {
    if (done == total) c.reset();
  });
  CHECK_ENDS(why, errc::stopped);
  CHECK(std::filesystem::is_empty(files.path()));
}

#if !CONFMAN_SLOWED_DOWN && defined(__linux__)
TEST_CASE_FIXTURE(
    relayed_member,
    "client: a lack of memory that lasts ends its calls, and neither the client nor the process") {
  o.max_pending_requests = 2;
  client c(o);
  for (const int times : {1, 2, 3, 8}) {
    c.put("/k", "1");
    relay.set(fault::lose_answers);
    std::promise<std::error_code> ends;
    c.async_put("/k", "2", [&](std::error_code code, const write_result&) { ends.set_value(code); });
    REQUIRE(eventually([&] { return value_of(cluster[1].get("/k")) == "2"; }));
    allocations_to_fail = times;
    failure why;
    std::thread reads([&] { (void)c.get("/k", why); });
    CHECK(ends.get_future().get() == errc::outcome_unknown);
    allocations_to_fail = 0;
    relay.cut();
    reads.join();
    CHECK_MESSAGE((!why || why.code == std::errc::not_enough_memory), why.what);
  }
  c.put("/k", "3");
}

TEST_CASE("client: a call that is dropped without memory for the message still ends") {
  const auto call = make_blocking<blocking_completion<completion<version>>>();
  std::thread([&] {
    name_this_thread("confman client");
    const owned_reply<version> dropped(*call);
    allocations_to_fail = 1;
  }).join();
  check_failure(call->wait().error, errc::stopped, "out of memory");
}
#endif

}  // namespace
}  // namespace confman::testing
