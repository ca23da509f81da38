// Locks, elections and announcements when answers are late, members are cut off or fail, and processes fork.
#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "confman/lock.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Longer than any test: what goes, goes for another reason.
constexpr std::chrono::milliseconds longest_life = 10min;
constexpr std::chrono::milliseconds shortest_life = CONFMAN_SLOWED_DOWN ? 8s : 2s;

lock_options lock_for(std::chrono::milliseconds life) {
  return {.time_to_live = life};
}

// Must outlive the map.
struct awaited_lock {
  void ask(any_config_map& map, std::string_view key, const lock_options& how = lock_for(longest_life)) {
    map.async_lock(key, how, [this](std::error_code code, held_lock got) {
      error = code;
      lock = std::move(got);
      answered = true;
    });
  }
  bool arrives() const {
    return eventually([this] { return answered.load(); }, 30s);
  }
  std::error_code error;
  held_lock lock;
  std::atomic<bool> answered{false};
};

// Three members in memory. One follower is to lose its links.
class cut_lockers {
 public:
  explicit cut_lockers(const std::function<void(options&)>& change = {}) {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      options o = memory_options(id, 3);
      if (change) change(o);
      maps_.push_back(std::make_unique<memory_map>(host_.io().get_executor(), o, network_));
      REQUIRE_FALSE(maps_.back()->start());
    }
    for (const auto& map : maps_) REQUIRE_FALSE(map->wait_until_ready(30s));
    if (victim().status().role == role::leader) std::swap(maps_[0], maps_[1]);
  }
  any_config_map& victim() { return *maps_[0]; }
  any_config_map& other() { return *maps_[1]; }
  any_config_map& third() { return *maps_[2]; }
  // Opens the session that the victim's later announcements with this time to live share.
  void open_session(std::chrono::milliseconds life) {
    REQUIRE_FALSE(victim().announce("/same-session", "", life));
    REQUIRE(
        eventually([this] { return victim().get("/same-session") && other().get("/same-session"); }, 30s));
  }
  // What the victim sends still arrives.
  void deafen() {
    for (any_config_map* from : {&other(), &third()}) network_.cut(from->status().id, victim().status().id);
  }
  void isolate() { network_.isolate(victim().status().id); }
  void heal() { network_.heal(); }

 private:
  running_context host_;
  loopback_network network_;
  std::vector<std::unique_ptr<memory_map>> maps_;
};

}  // namespace

TEST_CASE("a short lock is at risk in time, although a long one was taken first") {
  std::atomic<bool> warned{false};
  running_context host;
  loopback_network network;
  memory_map map(host.io().get_executor(), memory_options(), network);
  REQUIRE_FALSE(map.start());
  const held_lock first = map.lock("/long", lock_for(longest_life));
  lock_options how = lock_for(1s);
  how.at_risk = [&] { warned = true; };
  const held_lock second = map.lock("/short", how);
  if (const auto holder = map.holder("/short"))  // or a busy machine has lost it already
    map.async_revoke_live(holder->owner(), [](std::error_code, write_result) {});
  CHECK(eventually([&] { return warned.load(); }));
}

TEST_CASE("an announcement comes back if its session was lost before its put was answered") {
  cut_lockers c([](options& o) { o.request_timeout = 60s; });
  c.open_session(shortest_life);
  c.deafen();
  CHECK_FALSE(c.victim().announce("/here", "1", shortest_life));
  REQUIRE(eventually([&] { return !c.other().get("/same-session") && !c.other().get("/here"); }, 60s));
  c.heal();
  CHECK(eventually([&] { return value_of(c.other().get("/here")) == "1"; }, 30s));
}

TEST_CASE("an announcement is withdrawn although its put was never answered") {
  cut_lockers c([](options& o) { o.request_timeout = 3 * o.election_timeout; });
  c.open_session(longest_life);
  c.deafen();
  CHECK_FALSE(c.victim().announce("/here", "1", longest_life));
  // On a busy machine the victim may have forgotten its leader first; then there is less to take back.
  WARN(eventually([&] { return value_of(c.other().get("/here")) == "1"; }, 3s));
  c.victim().withdraw("/here");
  std::error_code error;
  c.victim().put("/later", "1", error);  // when this has run out of time, so has the announcement's put
  CHECK(error);
  c.heal();
  CHECK(eventually([&] { return !c.other().get("/here"); }, 30s));
  CHECK(c.other().get("/same-session"));
}

TEST_CASE("an announcement gets another time to live before its first answer") {
  cut_lockers c;
  c.open_session(longest_life);
  c.deafen();
  CHECK_FALSE(c.victim().announce("/here", "1", longest_life));
  CHECK_FALSE(c.victim().announce("/here", "2", longest_life / 2));
  c.heal();
  CHECK(eventually([&] { return value_of(c.other().get("/here")) == "2"; }, 30s));
}

// In the next three tests another lock keeps the session alive: its end would take a forgotten place away.
TEST_CASE("a place in a lock's queue whose put was never answered blocks nobody") {
  awaited_lock waiter;
  cut_lockers c([](options& o) { o.request_timeout = 3 * o.election_timeout; });
  const held_lock same_session = c.victim().lock("/other", lock_for(longest_life));
  c.deafen();
  waiter.ask(c.victim(), "/l");
  // On a busy machine the victim may have forgotten its leader first; then there is no such place.
  WARN(eventually([&] { return c.other().holder("/l").has_value(); }, 3s));
  std::error_code error;
  c.victim().put("/later", "1", error);  // when this has run out of time, so has the place's put
  CHECK(error);
  c.heal();
  REQUIRE(waiter.arrives());
  CHECK(waiter.lock.still_held());
}

TEST_CASE("a place in a lock's queue goes if its wait was over before its put was answered") {
  awaited_lock impatient, next;
  cut_lockers c([](options& o) { o.request_timeout = 60s; });
  const held_lock same_session = c.victim().lock("/other", lock_for(longest_life));
  c.deafen();
  impatient.ask(c.victim(), "/l", {.time_to_live = longest_life, .wait = 100ms});
  REQUIRE(impatient.arrives());
  CHECK((impatient.error == errc::timed_out || impatient.error == errc::no_leader));  // nobody had it
  WARN(eventually([&] { return c.other().holder("/l").has_value(); }, 3s));
  next.ask(c.other(), "/l");
  c.heal();
  REQUIRE(next.arrives());
  CHECK(next.lock.still_held());
}

TEST_CASE("a member that is cut off refuses a lock without a wait, and its release counts once it is back") {
  awaited_lock at_once, next;
  cut_lockers c([](options& o) { o.request_timeout = 3 * o.election_timeout; });
  const held_lock same_session = c.victim().lock("/other", lock_for(longest_life));
  held_lock lock = c.victim().lock("/l", lock_for(longest_life));
  c.isolate();
  lock.release();
  at_once.ask(c.victim(), "/free", {.time_to_live = longest_life, .wait = 0ms});
  CHECK(at_once.arrives());  // by then the release has run out of time, too
  next.ask(c.other(), "/l");
  c.heal();
  REQUIRE(at_once.arrives());
  CHECK(at_once.error);
  REQUIRE(next.arrives());
  CHECK(next.lock.still_held());
}

TEST_CASE("a waiter that loses its session queues anew, and the one behind it still waits for the holder") {
  awaited_lock second, third;
  cut_lockers c;
  const auto first_place_of = [&c](any_config_map& map) {
    map_entry first;
    for (const map_entry& place : c.third().list("/l/"))
      if (place.author() == map.status().id && (!first || place.create_revision() < first.create_revision()))
        first = place;
    return first;
  };
  held_lock holder = c.other().lock("/l", lock_for(longest_life));
  second.ask(c.victim(), "/l", lock_for(shortest_life));
  map_entry lost, behind;
  REQUIRE(eventually([&] { return static_cast<bool>(lost = first_place_of(c.victim())); }));
  third.ask(c.third(), "/l");
  REQUIRE(eventually([&] { return static_cast<bool>(behind = first_place_of(c.third())); }));

  c.other().async_revoke_live(lost.owner(), [](std::error_code, write_result) {});
  CHECK(eventually(
      [&] {
        const map_entry anew = first_place_of(c.victim());
        return anew && anew.create_revision() > behind.create_revision();
      },
      30s));
  (void)c.third().lock("/other", lock_for(longest_life));  // its desk has seen the place go by now
  CHECK_FALSE(third.answered);
  holder.release();
  REQUIRE(third.arrives());
  CHECK_FALSE(second.answered);
  third.lock.release();
  REQUIRE(second.arrives());
  CHECK_FALSE(second.error);
}

TEST_CASE("an office ends by its own clock when its member is cut off, and its candidate stands again") {
  std::atomic<std::uint64_t> fence{0};
  cut_lockers c;
  const elected candidate(c.victim(), "/job", shortest_life, [&](const term_of_office& office) {
    fence = office.fence();
    CHECK_FALSE(office.wait_for(std::chrono::nanoseconds::max()));
  });
  REQUIRE(eventually([&] { return fence != 0; }, 30s));
  c.isolate();
  held_lock next = c.other().lock("/job", lock_for(longest_life));
  CHECK(eventually([&] { return !candidate.in_office(); }));
  const std::uint64_t between = next.fence();
  CHECK(between > fence);
  c.heal();
  next.release();
  CHECK(eventually([&] { return fence > between; }, 30s));
}

TEST_CASE("a waiter gets the lock that was released within a snapshot") {
  awaited_lock waiter;
  cut_lockers c([](options& o) { o.log_tail_entries = 0, o.log_tail_bytes = 0; });
  held_lock first = c.other().lock("/l", lock_for(longest_life));
  const std::uint64_t fence = first.fence();
  waiter.ask(c.victim(), "/l");
  REQUIRE(eventually([&] { return c.victim().list("/l/").size() == 2; }));
  c.isolate();
  const std::string place(first.key());
  first.release();
  REQUIRE(eventually([&] { return !c.other().get(place); }, 30s));
  const std::uint64_t released = c.other().read().revision();
  REQUIRE(eventually([&] { return c.third().read().revision() >= released; }));
  REQUIRE(c.other().take_snapshot());
  REQUIRE(c.third().take_snapshot());
  // A member cuts its log with its next write.
  std::error_code error;
  for (int i = 0; i < 3; ++i) c.other().put("/more", "1", error);
  CHECK_FALSE(waiter.answered);
  c.heal();
  REQUIRE(waiter.arrives());
  CHECK(waiter.lock.fence() > fence);
  CHECK(eventually([&] { return c.victim().status().snapshot.value() >= released; }));
}

TEST_CASE("who waits for a lock is told when the map fails") {
  awaited_lock waiter;
  started_cluster c(1);
  const held_lock first = c[1].lock("/l", lock_for(longest_life));
  waiter.ask(c[1], "/l");
  REQUIRE(eventually([&] { return c[1].list("/l/").size() == 2; }));
  // The map takes its directory for lost. Windows would not let the test remove all of it.
  REQUIRE(eventually([&] {
    std::error_code error;
    std::filesystem::remove(c.directory(1) + "/identity", error);
    c[1].put("/k", "v", error);
    return bool(error);
  }));
  REQUIRE(waiter.arrives());
  CHECK(waiter.error == errc::stopped);
}

TEST_CASE("fences after recover_lost_majority() are above those that the survivor has missed") {
  started_cluster c;
  (void)c[3].lock("/early", lock_for(longest_life));
  REQUIRE_FALSE(c.stop(3));
  std::uint64_t highest = 0, revision = 0;
  for (int i = 0; i < 20; ++i) {
    const held_lock missed = c[1].lock("/l", lock_for(longest_life));
    highest = missed.fence();
    revision = missed.revision();
  }
  c.stop_all();
  const temporary_directory directory;
  options o = quick_options(3, {{3, c.address(3)}}, directory / "new");
  o.cluster = "recovered";
  REQUIRE(recover_lost_majority(c.directory(3), o, lost_writes::i_know_that_acknowledged_writes_may_be_lost,
                                {.keep_revisions = true}));
  config_map map(o);
  REQUIRE_FALSE(map.start());
  const held_lock lock = map.lock("/l", lock_for(longest_life));
  CHECK(lock.revision() < revision);
  CHECK(lock.fence() > highest);
}

TEST_CASE("a map that is destroyed before its context has run answers who waits for a lock") {
  awaited_lock waiter;
  asio::io_context io;
  {
    loopback_network network;
    memory_map map(io.get_executor(), memory_options(), network);
    const elected candidate(map, "/job", longest_life, [](const term_of_office&) {});
    waiter.ask(map, "/l");
  }
  io.run();
  CHECK(waiter.error == errc::stopped);
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("a daemon has the announcement, the lock and the office that it asked for before its fork") {
  awaited_lock waiter;
  asio::io_context io;
  loopback_network network;
  std::optional<memory_map> map(std::in_place, io.get_executor(), memory_options(), network);
  map->async_run([](std::error_code) {});
  CHECK_FALSE(map->announce("/here", "1", longest_life));
  waiter.ask(*map, "/l");
  std::optional<elected> candidate(std::in_place, *map, "/job", longest_life,
                                   [](const term_of_office& office) { office.wait_for(1h); });
  const int status = in_child([&] {
    ::alarm(30);  // ends a child that hangs
    io.notify_fork(asio::execution_context::fork_child);
    const bool has_all =
        run_until(io, [&] { return map->get("/here") && waiter.lock && candidate->in_office(); });
    candidate.reset();
    map.reset();
    return has_all ? 0 : 1;
  });
  CHECK(status == 0);
}
#endif
