// The errors that a user can cause: each says what, where and what to do, changes nothing on disk, and leaves
// the process able to run another map.
#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/lock.hpp"
#include "confman/setting.hpp"
#include "lib/check_failure.hpp"
#include "lib/no_threads_left.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using confman_test::check_failure;

namespace {

bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// One member with data on disk, stopped.
struct prepared {
  prepared() {
    run_once(o, [](config_map& map) {
      for (int i = 0; i < 50; ++i) map.put("/k/" + std::to_string(i), "value " + std::to_string(i));
    });
  }

  // Starts a map with these options: it must fail, touch nothing, and the good options must work afterwards.
  failure refused(const options& bad) {
    const auto before = image_of(directory.path());
    failure f;
    {
      config_map map(bad);
      f = map.start();
      CHECK(f);
      CHECK_FALSE(f.what.empty());
      CHECK(map.last_failure().code == f.code);
      CHECK_FALSE(map.status().running);
      CHECK(map.wait().code == f.code);
      std::error_code error;
      (void)map.put("/a", "1", error);
      CHECK(error == errc::stopped);
    }
    CHECK(image_of(directory.path()) == before);
    return f;
  }
  // The process lives on and can run a map.
  void still_works() const {
    run_once(o, [](config_map& map) {
      CHECK(map.put("/again", "1").revision > 0);
      CHECK(map.get("/k/7")->value() == "value 7");
    });
  }

  temporary_directory directory;
  options o = lone_options(directory / "data", 5ms);
  std::uint16_t spare_port = free_ports(1)[0];
  std::string spare_address = "127.0.0.1:" + std::to_string(spare_port);
};

// Changes the first byte of `value` where the log holds it: the segment, and where in it.
std::pair<std::string, std::size_t> flip_value(const std::string& directory, const std::string& value) {
  std::string segment;
  for (const auto& [name, content] : image_of(directory))
    if (contains(name, "log-") && contains(content, value)) segment = directory + "/" + name;
  REQUIRE_FALSE(segment.empty());
  std::fstream file(segment, std::ios::in | std::ios::out | std::ios::binary);
  const std::string content((std::istreambuf_iterator<char>(file)), {});
  const std::size_t at = content.find(value);
  file.clear();
  file.seekp(static_cast<std::streamoff>(at));
  file.put(static_cast<char>(value.front() ^ 0x20));
  return {segment, at};
}

// The member answers no call until a test lets this storage open.
struct gated_storage : memory_storage_for<gated_storage> {
  static inline std::atomic<bool> may_open{false};
  static result<std::unique_ptr<gated_storage>> open(const std::string& directory, const log_options& o,
                                                     recovered_log& found) {
    (void)eventually([] { return may_open.load(); });
    return memory_storage_for::open(directory, o, found);
  }
};

}  // namespace

TEST_CASE("each bad option ends the start with its name, and nothing is touched") {
  prepared p;
  const auto bad = [&](auto spoil, errc code, const std::string& name) {
    CAPTURE(name);
    options o = p.o;
    spoil(o);
    check_failure(p.refused(o), code, name);
  };
  bad([](options& o) { o.members.clear(); }, errc::bad_option, "options.members");
  bad([](options& o) { o.self = 7; }, errc::bad_option, "options.self is 7");
  bad([](options& o) { o.members[2] = "nowhere"; }, errc::bad_address, "node 2 is 'nowhere'");
  bad([](options& o) { o.members[2] = o.members[1]; }, errc::bad_option, p.o.members[1]);
  bad([](options& o) { o.directory.clear(); }, errc::bad_option, "options.directory");
  bad([](options& o) { o.heartbeat_interval = 0ms; }, errc::bad_option, "options.heartbeat_interval is 0 ms");
  bad([](options& o) { o.election_timeout = 1ms; }, errc::bad_option, "options.election_timeout is 1 ms");
  bad([](options& o) { o.request_timeout = 0ms; }, errc::bad_option, "options.request_timeout is 0 ms");
  bad([](options& o) { o.segment_bytes = 1; }, errc::bad_option, "options.segment_bytes is 1");
  bad([](options& o) { o.segment_bytes = (1 << 30) + 8; }, errc::bad_option,
      "options.segment_bytes is 1073741832");
  bad([](options& o) { o.max_value_bytes = 1 << 30; }, errc::bad_option,
      "options.max_value_bytes is 1073741824");
  bad([](options& o) { o.max_pending_requests = 0; }, errc::bad_option, "options.max_pending_requests is 0");
  p.still_works();
}

TEST_CASE("a bad option reaches async_run and on_event, and the context's run returns") {
  options o = memory_options();
  o.self = 9;
  std::vector<failure> events;
  o.on_event = [&](const failure& f) { events.push_back(f); };
  loopback_network network;
  asio::io_context io;
  memory_map map(io.get_executor(), o, network);
  std::error_code ended;
  map.async_run([&](std::error_code code) { ended = code; });
  CHECK_FALSE(ended);
  io.run();
  CHECK(ended == errc::bad_option);
  CHECK(contains(map.last_failure().what, "options.self is 9"));
  REQUIRE(events.size() == 1);
  CHECK(events[0].code == errc::bad_option);
  CHECK(events[0].what == map.last_failure().what);
}

TEST_CASE("a port in use is named, before the directory is made") {
  prepared p;
  asio::io_context io;
  const asio::ip::tcp::endpoint taken(asio::ip::address_v4::loopback(), p.spare_port);
  asio::ip::tcp::acceptor holder(io, taken);
  options o = p.o;
  o.members[1] = p.spare_address;
  const failure f = p.refused(o);
  check_failure(f, errc::address_in_use, o.members[1]);
  CHECK(contains(f.what, "choose another port"));
  o.directory = p.directory / "new";
  CHECK(p.refused(o).code == errc::address_in_use);
  p.still_works();
}

TEST_CASE("an address that is not of this machine is named") {
  prepared p;
  options o = p.o;
  o.members[1] = "192.0.2.1:7401";
  check_failure(p.refused(o), errc::bad_address, "192.0.2.1:7401");
  p.still_works();
}

TEST_CASE("a directory of another cluster or another node is refused") {
  prepared p;
  options o = p.o;
  o.cluster = "another";
  failure f = p.refused(o);
  check_failure(f, errc::wrong_cluster, o.directory);
  CHECK(contains(f.what, "options.cluster"));
  CHECK(contains(f.what, "options.members"));
  CHECK(contains(f.what, "hoose another directory"));
  o = p.o;
  o.members[2] = p.spare_address;
  o.self = 2;
  f = p.refused(o);
  check_failure(f, errc::wrong_node, o.directory);
  CHECK(contains(f.what, "node 1"));
  CHECK(contains(f.what, "node 2"));
  CHECK(contains(f.what, "options.self"));
  p.still_works();
}

TEST_CASE("a directory that holds something else is refused") {
  prepared p;
  options o = p.o;
  o.directory = p.directory / "home";
  std::filesystem::create_directory(o.directory);
  std::ofstream(o.directory + "/letter.txt") << "dear";
  const failure f = p.refused(o);
  check_failure(f, errc::bad_option, o.directory);
  CHECK(contains(f.what, "letter.txt"));
  p.still_works();
}

TEST_CASE("a directory in use by another map of this process is refused, and that map goes on") {
  prepared p;
  config_map first(p.o);
  REQUIRE_FALSE(first.start());
  (void)first.put("/first", "1");
  options o = p.o;
  o.members[1] = p.spare_address;
  config_map second(o);
  check_failure(second.start(), errc::directory_in_use, o.directory);
  CHECK(first.put("/first", "2").existed);
}

#if CONFMAN_THREADS_AFTER_FORK  // tests/storage has the lock between processes of Windows
TEST_CASE("a directory in use by another process is refused, and free once that process was killed") {
  prepared p;
  int ready[2];
  REQUIRE(::pipe(ready) == 0);
  const pid_t child = fork_when_quiet();
  if (child == 0) {
    config_map map(p.o);
    const char answer = map.start() ? 'f' : 's';
    (void)!::write(ready[1], &answer, 1);
    for (;;) ::pause();
  }
  ::close(ready[1]);  // the read must end if the child dies
  char answer = 0;
  REQUIRE(::read(ready[0], &answer, 1) == 1);
  CHECK(answer == 's');
  options o = p.o;
  o.members[1] = p.spare_address;
  config_map second(o);
  const failure f = second.start();
  check_failure(f, errc::directory_in_use, "another process");
  CHECK(contains(f.what, o.directory));
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  ::close(ready[0]);
  p.still_works();
}
#endif

TEST_CASE("a flipped byte in an acknowledged part of the log is refused with file and offset") {
  prepared p;
  const auto [segment, at] = flip_value(p.o.directory, "value 20");
  const failure f = p.refused(p.o);
  check_failure(f, errc::log_damaged, segment);
  CHECK(contains(f.what, "offset"));
  // The byte comes back: so does everything else.
  std::fstream repair(segment, std::ios::in | std::ios::out | std::ios::binary);
  repair.seekp(static_cast<std::streamoff>(at));
  repair.put('v');
  repair.close();
  p.still_works();
}

TEST_CASE("damage to the very last acknowledged write is refused after an orderly stop") {
  prepared p;
  const std::string segment = flip_value(p.o.directory, "value 49").first;
  check_failure(p.refused(p.o), errc::log_damaged, segment);
}

TEST_CASE("damage to the very last acknowledged write is refused after a crash, if the log was idle before") {
  prepared p;
  config_map map(p.o);
  REQUIRE_FALSE(map.start());
  map.put("/last", "the last value");
  // A copy of the directory is what a crash at this moment leaves (the page cache survives a killed process).
  options crashed = p.o;
  crashed.directory = p.directory / "crashed";
  crashed.listen = p.spare_address;
  const bool refused = eventually([&] {
    std::filesystem::remove_all(crashed.directory);
    std::filesystem::copy(p.o.directory, crashed.directory, std::filesystem::copy_options::recursive);
    flip_value(crashed.directory, "the last value");
    config_map copy(crashed);
    return copy.start().code == errc::log_damaged;
  });
  CHECK(refused);
  map.stop();
  CHECK_FALSE(map.wait());
}

TEST_CASE("a missing segment or a damaged identity is refused") {
  prepared p;
  std::string identity, segment;
  for (const auto& [name, content] : image_of(p.o.directory)) {
    if (contains(name, "log-") && contains(content, "value 20")) segment = p.o.directory + "/" + name;
    if (contains(name, "identity") && identity.empty()) identity = p.o.directory + "/" + name;
  }
  REQUIRE_FALSE(segment.empty());
  std::filesystem::rename(segment, p.directory / "kept");
  check_failure(p.refused(p.o), errc::log_damaged, p.o.directory);
  std::filesystem::rename(p.directory / "kept", segment);
  REQUIRE_FALSE(identity.empty());
  std::filesystem::copy_file(identity, p.directory / "identity-kept");
  std::filesystem::resize_file(identity, 5);
  check_failure(p.refused(p.o), errc::log_damaged, identity);
  std::filesystem::remove(identity);
  std::filesystem::rename(p.directory / "identity-kept", identity);
  p.still_works();
}

TEST_CASE("a directory that can't be read or made is named with the system's reason") {
  prepared p;
  options o = p.o;
  std::ofstream(p.directory / "file") << "in the way";
  o.directory = p.directory / "file/data";
  check_failure(p.refused(o), errc::storage_failed, p.directory / "file");
  o.directory = p.directory / "file";
  CHECK(p.refused(o).code == errc::storage_failed);
#if !defined(_WIN32)  // which has lists of rights instead
  if (::geteuid() == 0) {
    MESSAGE("skipped: root may read and write everything, so permissions can't be tested");
  } else {
    std::filesystem::permissions(p.o.directory, std::filesystem::perms::none);
    config_map map(p.o);
    check_failure(map.start(), errc::storage_failed, p.o.directory);
    std::filesystem::permissions(p.o.directory, std::filesystem::perms::owner_all);
  }
#endif
  p.still_works();
}

TEST_CASE(
    "a peer that is not in the options, or of another cluster, is refused and reported, and nothing is "
    "lost") {
  const auto addresses = free_members(3);
  temporary_directory directory;
  collected<failure> events;
  options mine = quick_options(1, {{1, addresses.at(1)}}, directory / "1");
  mine.on_event = events.sink();
  config_map map(mine);
  REQUIRE_FALSE(map.start());
  const auto reported = [&](errc code) {
    return events.gets([&](const failure& f) { return f.code == code && !f.what.empty(); });
  };
  {
    config_map stranger(quick_options(2, {{1, addresses.at(1)}, {2, addresses.at(2)}}, directory / "2"));
    REQUIRE_FALSE(stranger.start());
    CHECK(reported(errc::unknown_peer));
  }
  {
    options o = quick_options(3, {{1, addresses.at(1)}, {3, addresses.at(3)}}, directory / "3");
    o.cluster = "another";
    config_map foreign(o);
    REQUIRE_FALSE(foreign.start());
    CHECK(reported(errc::wrong_cluster));
    CHECK(std::ranges::all_of(events.all(), [](const failure& f) {
      return f.code != errc::wrong_cluster || contains(f.what, "options.cluster");
    }));
  }
  CHECK(map.put("/a", "1").revision > 0);
}

TEST_CASE("a process that was started with the id of a member doesn't disturb that member") {
  // Patient: a busy machine must not look like a disturbance.
  const auto patient = [](options& o) {
    o.election_timeout = 2s;
    o.request_timeout = 30s;
  };
  started_cluster c(3, patient, 1);
  c[1].put("/a", "1");
  for (const std::uint64_t victim : {c.follower(), c.leader()}) {
    const auto term = c[1].status().term;
    for (const bool joins : {false, true}) {
      CAPTURE(joins);
      collected<failure> told;
      options o = c.options_of(victim);  // a start line was copied, and the id forgotten
      o.members[victim] = c.address(4);
      o.directory = c.directory(4) + std::to_string(victim) + (joins ? "joins" : "");
      o.join = joins;
      o.on_event = told.sink();
      config_map stray(o);
      const failure started = stray.start();
      REQUIRE_MESSAGE(!started, started.what);
      CHECK(told.gets(mentioning("is already running at " + c.address(victim))));
      for (int i = 0; i < 50; ++i) {
        std::error_code error;
        (void)c[victim].put("/a", "2", error);
        CHECK_FALSE(error);
        std::this_thread::sleep_for(2ms);
      }
      CHECK_FALSE(stray.ready());
    }
    CHECK(c[1].status().term == term);
  }
}

// Whichever comes first: a member that refuses it, or a leader that knows what it had acknowledged.
TEST_CASE("a wiped data directory under an old id is not trusted, and says so") {
  started_cluster c(3);
  const std::uint64_t victim = c.follower();
  c[victim].put("/a", "1");
  for (std::uint64_t id = 1; id <= 3; ++id) REQUIRE_FALSE(barrier_error(c[id]));
  REQUIRE_FALSE(c.stop(victim));
  std::filesystem::remove_all(c.directory(victim));
  collected<failure> events;
  options o = c.options_of(victim);
  o.on_event = events.sink();
  config_map wiped(o);
  REQUIRE_FALSE(wiped.start());
  const bool told = events.gets([&](const failure& f) {
    return (f.code == errc::wrong_incarnation || f.code == errc::log_damaged) &&
           contains(f.what, c.directory(victim));
  });
  std::string all;
  for (const failure& f : events.all()) all += f.code.message() + ": " + f.what + "\n";
  INFO(all);
  CHECK(told);
  CHECK(eventually([&] { return wiped.status().refused_by != node_id(0) || wiped.last_failure(); }));
  CHECK_FALSE(wiped.get("/a"));
  CHECK(c[victim % 3 + 1].put("/b", "1").revision > 0);
}

TEST_CASE("bad keys and values are refused with exact codes, in every form, and change nothing") {
  prepared p;
  options o = p.o;
  o.max_value_bytes = 100;
  config_map map(o);
  REQUIRE_FALSE(map.start());
  (void)map.put("/ready", "1");
  const std::uint64_t revision = map.read().revision();
  const std::string longest = "/" + std::string(511, 'k');
  struct bad_input {
    std::string key, value;
    errc code;
    std::string says;
  };
  const std::vector<bad_input> inputs = {
      {"", "v", errc::key_empty, "empty"},
      {"no/slash", "v", errc::key_not_a_path, "no/slash"},
      {longest + "k", "v", errc::key_too_long, "512"},
      {std::string("/a\0b", 4), "v", errc::key_has_nul, "offset 2"},
      {"/a", std::string(101, 'v'), errc::value_too_large, "100"},
  };
  for (const bad_input& in : inputs) {
    CAPTURE(in.key);
    std::error_code error;
    (void)map.put(in.key, in.value, error);
    CHECK(error == in.code);
    (void)map.compare_exchange(in.key, 0, in.value, error);
    CHECK(error == in.code);
    std::promise<std::error_code> done;
    map.async_put(in.key, in.value, [&](std::error_code code, write_result) { done.set_value(code); });
    CHECK(done.get_future().get() == in.code);
    try {
      (void)map.put(in.key, in.value);
      FAIL("a bad input throws");
    } catch (const std::system_error& e) {
      CHECK(e.code() == in.code);
      INFO(e.what());
      CHECK(contains(e.what(), in.says));
      // The sentence alone: std::system_error would repeat the code's text behind it.
      if (in.code != errc::value_too_large) CHECK(e.what() == validate_key(in.key).what);
    }
    if (in.code != errc::value_too_large) {
      (void)map.erase(in.key, error);
      CHECK(error == in.code);
      (void)map.compare_erase(in.key, 1, error);
      CHECK(error == in.code);
      CHECK_FALSE(map.get(in.key));
      for (const consistency& freshness : {consistency(local), consistency(linearizable)}) {
        CHECK_FALSE(map.get(in.key, freshness, error));
        CHECK(error == in.code);
        std::promise<std::error_code> read;
        map.async_get(in.key, freshness, [&](std::error_code code, const std::optional<map_entry>& entry) {
          CHECK_FALSE(entry);
          read.set_value(code);
        });
        CHECK(read.get_future().get() == in.code);
      }
    }
  }
  CHECK(map.read().revision() == revision);
  CHECK(map.put(longest, std::string(100, 'v')).revision == revision + 1);
  CHECK(map.get(longest)->value().size() == 100);
}

TEST_CASE("config_map: misplaced calls and a throwing election are explained") {
  collected<failure> events;
  started_cluster c(1, [&](options& o) { o.on_event = events.sink(); });
  config_map& map = c[1];
  map.put("/a", "1");
  failure error;
  CHECK(map.list("/", linearizable, error).size() == 1);
  std::promise<failure> restarted;
  map.async_revoke_live(0, [&](std::error_code code, const write_result&) {
    CHECK(code == errc::bad_option);
    restarted.set_value(map.start());
  });
  check_failure(restarted.get_future().get(), errc::would_deadlock, "call it from another thread");
  {
    const elected candidate(map, "/job", 10min,
                            [](const term_of_office&) { throw std::runtime_error("oops"); });
    CHECK(events.gets([](const failure& f) {
      return f.code == errc::bad_value && contains(f.what, "'/job' threw an exception") &&
             contains(f.what, "oops");
    }));
  }
  map.stop();
  CHECK(map.list("/", linearizable, error).empty());
  check_failure(error, errc::stopped, "prefix '/': ");
  std::error_code code;
  (void)map.open_live(10s, code);
  CHECK(code == errc::stopped);
}

TEST_CASE("config_map: a change that the member doesn't answer in time has an unknown outcome") {
  const temporary_directory directory;
  options o = lone_options(directory / "1", 2ms);
  o.request_timeout = 1ms;
  loopback_network network;
  running_context host;
  basic_config_map<loopback_transport, gated_storage> map(host.io().get_executor(), o, network);
  map.async_run([](std::error_code) {});
  check_failure(map.transfer_leadership(2), errc::outcome_unknown,
                make_error_code(errc::outcome_unknown).message());
  gated_storage::may_open = true;
}

TEST_CASE("config_map: a member that can't join says why") {
  collected<event> log;
  options o = quick_options(1, loopback_members(2), "unused");
  o.heartbeat_interval = 2ms;
  o.election_timeout = 6ms;
  o.join = true;
  o.on_log = log.sink();
  loopback_network network, another;
  running_context host;
  memory_map ignored(host.io().get_executor(), o, network);
  REQUIRE_FALSE(ignored.start());
  CHECK(log.gets([](const event& e) {
    return e.code == errc::no_leader &&
           contains(e.what, "no cluster has accepted this member's request to join");
  }));
  o.cluster.clear();
  memory_map unnamed(host.io().get_executor(), o, another);
  check_failure(unnamed.start(), errc::bad_option, "this transport can't discover the name");
}

TEST_CASE("settings: a catalog above the limit is refused") {
  settings all;
  process_options process{.program = "billing"};
  for (int i = 0; i < 9000; ++i)
    process.closed.push_back('/' + std::to_string(i) + std::string(500, 'd') + '/');
  check_failure(thrown_by([&] { (void)all.catalog(process); }), errc::value_too_large, "the limit is 4 MiB");
}

#if defined(CONFMAN_TESTS_LIMIT_THREADS)
TEST_CASE(
    "config_map: a client for which there is no thread is refused as busy, and the next one is served") {
  started_cluster c(1);
  c[1].put("/a", "1");
  asio::io_context io;
  const auto is_answered = [&] {
    asio::ip::tcp::socket socket(io);
    socket.connect({asio::ip::address_v4::loopback(), parse_address(c.address(1))->port});
    std::string bytes(client_preamble);
    protocol::append_request(bytes, 0, protocol::hello{});
    socket.send(asio::buffer(bytes));
    std::error_code closed;
    return socket.read_some(asio::buffer(bytes), closed) != 0;
  };
  {
    const confman_test::no_threads_left now;
    CHECK_FALSE(is_answered());
  }
  CHECK(std::ranges::count(c[1].metrics().connections_refused, refused_connections{"busy", 1}) == 1);
  CHECK(is_answered());
}
#endif
