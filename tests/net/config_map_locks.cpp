// Locks, elections and announcements on maps with sockets and threads.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "confman/lock.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr auto time_to_live = 10min;  // no test waits for it, and no busy machine loses a lock
constexpr auto time_to_run_out = CONFMAN_SLOWED_DOWN ? 10s : 3s;

lock_options quickly(std::optional<std::chrono::milliseconds> wait = {}) {
  return {.time_to_live = time_to_live, .wait = wait};
}

struct locking_members {
  locking_members() {
    for (std::uint64_t id = 1; id <= 3; ++id) REQUIRE_FALSE(cluster[id].wait_until_ready(15s));
  }
  started_cluster cluster;
  std::error_code error;
};

std::size_t places(config_map& map, const std::string& lock) {
  return map.list(lock + "/").size();
}

}  // namespace

TEST_CASE_FIXTURE(locking_members,
                  "a lock has one holder at a time, whoever asks, and each has a higher fence") {
  std::atomic<int> holders{0}, mistakes{0};
  collected<std::uint64_t> taken;
  std::vector<std::thread> threads;
  for (int i = 0; i < 6; ++i)
    threads.emplace_back([&, i] {
      for (int round = 0; round < 5; ++round) {
        const held_lock lock =
            cluster[static_cast<std::uint64_t>(i % 3 + 1)].lock("/locks/import", quickly());
        if (++holders != 1 || !lock.still_held()) ++mistakes;
        taken.add(lock.fence());
        --holders;
      }
    });
  for (std::thread& t : threads) t.join();
  CHECK(mistakes == 0);
  const std::vector<std::uint64_t> fences = taken.all();
  REQUIRE(fences.size() == 30);
  for (std::size_t i = 1; i < fences.size(); ++i) CHECK(fences[i - 1] < fences[i]);
  CHECK(eventually([&] { return places(cluster[1], "/locks/import") == 0; }));
}

TEST_CASE_FIXTURE(locking_members,
                  "a lock that others have is refused at once, in time, or when it is cancelled") {
  held_lock lock = cluster[1].lock("/l", quickly());
  REQUIRE(lock);
  CHECK_FALSE(cluster[2].lock("/l", quickly(0ms), error));
  CHECK(error == errc::lock_taken);
  CHECK_FALSE(cluster[1].lock("/l", quickly(50ms), error));  // not re-entrant
  CHECK(error == errc::lock_taken);
  asio::cancellation_signal cancel;
  std::promise<std::error_code> ended;
  cluster[3].async_lock("/l", quickly(),
                        asio::bind_cancellation_slot(cancel.slot(), [&](std::error_code code, held_lock got) {
                          CHECK_FALSE(got);
                          ended.set_value(code);
                        }));
  CHECK(eventually([&] { return places(cluster[3], "/l") == 2; }));
  cancel.emit(asio::cancellation_type::terminal);
  CHECK(ended.get_future().get() == asio::error::operation_aborted);
  CHECK(eventually([&] { return places(cluster[1], "/l") == 1; }));  // no ghost in the queue
  lock.release();
  CHECK_FALSE(lock.still_held());
  std::future<held_lock> next = cluster[2].async_lock("/l", quickly(), asio::use_future);
  CHECK(next.get().still_held());
}

TEST_CASE_FIXTURE(locking_members,
                  "a transaction can expect a lock, and fails when that has another holder") {
  held_lock lock = cluster[1].lock("/l", quickly());
  transaction t;
  t.expect(lock).put("/result", "1");
  cluster[2].commit(t, error);
  CHECK_FALSE(error);
  lock.release();
  const held_lock next = cluster[3].lock("/l", quickly());
  cluster[2].commit(t, error);
  CHECK(error == errc::compare_failed);
}

TEST_CASE_FIXTURE(locking_members, "everybody sees who has a lock, and that nobody has it") {
  collected<std::string> seen;
  const watch_handle watch = cluster[3].watch_holder("/l", [&](const std::optional<map_entry>& who) {
    seen.add(who ? std::string(who->value()) : "nobody");
  });
  held_lock one = cluster[1].lock("/l", lock_options{.time_to_live = time_to_live, .who = "one"});
  REQUIRE(eventually([&] { return cluster[2].holder("/l").has_value(); }));
  CHECK(cluster[2].holder("/l")->value() == "one");
  CHECK(cluster[2].holder("/l")->author() == node_id(1));
  const auto has_seen = [&](std::size_t count) { return eventually([&] { return seen.size() == count; }); };
  CHECK(has_seen(2));  // an observer that is behind may skip a holder
  one.release();
  CHECK(has_seen(3));
  CHECK(seen.all() == std::vector<std::string>{"nobody", "one", "nobody"});
}

TEST_CASE_FIXTURE(locking_members,
                  "an announcement is there as long as its process is, and comes back when it was lost") {
  CHECK(cluster[1].announce("services", "x").code == errc::key_not_a_path);
  CHECK_FALSE(cluster[1].announce("/services/a", "1", time_to_live));
  CHECK_FALSE(cluster[2].announce("/services/b", "2", time_to_live));
  CHECK(eventually([&] { return places(cluster[3], "/services") == 2; }));
  cluster[3].put("/services/a", "mine", error);
  CHECK(error == errc::key_owned);
  CHECK_FALSE(cluster[1].announce("/services/a", "3", time_to_live));
  CHECK(eventually([&] { return cluster[3].get("/services/a")->value() == "3"; }));
  CHECK_FALSE(cluster[1].announce("/services/a", "4", time_to_run_out));
  std::optional<map_entry> brief;
  REQUIRE(eventually([&] { return (brief = cluster[3].get("/services/a")) && brief->value() == "4"; }));
  const std::uint64_t owner = brief->owner();
  cluster[3].async_revoke_live(owner, [](std::error_code, write_result) {});
  CHECK(eventually(
      [&] {
        const auto now = cluster[3].get("/services/a");
        return now && now->owner() != owner;
      },
      60s));
  cluster[1].withdraw("/services/a");
  CHECK(eventually([&] { return !cluster[3].get("/services/a"); }));
  cluster[2].read_barrier(linearizable, error);  // it needs a leader to take its leave of
  REQUIRE_FALSE(cluster.stop(2));
  CHECK(eventually([&] { return !cluster[3].get("/services/b"); }));  // long before its time is over
}

TEST_CASE_FIXTURE(locking_members, "an office is held by one process, and goes on elsewhere when that ends") {
  std::atomic<int> in_office{0}, mistakes{0};
  std::atomic<std::uint64_t> who{0}, terms{0};
  std::optional<term_of_office> last;
  const auto work = [&](std::uint64_t id) {
    return [&, id](const term_of_office& office) {
      if (++in_office != 1) ++mistakes;
      who = id;
      ++terms;
      while (office.wait_for(1h)) {
      }
      last = office;
      std::this_thread::sleep_for(50ms);  // nobody else begins before it has returned
      --in_office;
    };
  };
  std::vector<std::unique_ptr<elected>> all;
  for (std::uint64_t id = 1; id <= 3; ++id)
    all.push_back(std::make_unique<elected>(cluster[id], "/jobs/nightly", time_to_live, work(id),
                                            "member " + std::to_string(id)));
  CHECK(eventually([&] { return terms == 1; }));
  const std::uint64_t first = who;
  CHECK(eventually([&] { return cluster[3].holder("/jobs/nightly").has_value(); }));
  CHECK(cluster[3].holder("/jobs/nightly")->value() == "member " + std::to_string(first));
  all[static_cast<std::size_t>(first - 1)].reset();
  CHECK(eventually([&] { return terms == 2; }));
  CHECK(who != first);
  all.clear();
  CHECK(in_office == 0);
  CHECK(mistakes == 0);
  CHECK_FALSE(last->still_held());  // a copy that outlives the office
}

TEST_CASE_FIXTURE(locking_members,
                  "waiters get a lock in the order of their arrival, however long they would wait") {
  held_lock lock = cluster[2].lock("/l", quickly());
  std::vector<std::future<held_lock>> waiters;
  for (const std::uint64_t id :
       {3u, 1u, 2u, 3u, 1u}) {  // not the order of their sessions, and so of their keys
    waiters.push_back(
        cluster[id].async_lock("/l", quickly(std::chrono::milliseconds::max()), asio::use_future));
    REQUIRE(eventually([&] { return places(cluster[id], "/l") == waiters.size() + 1; }));
  }
  for (std::future<held_lock>& next : waiters) {
    CHECK(next.wait_for(0s) == std::future_status::timeout);
    lock.release();
    REQUIRE(next.wait_for(30s) == std::future_status::ready);
    lock = next.get();
  }
}

TEST_CASE_FIXTURE(locking_members,
                  "an observer that begins late is told the holder of now, and no earlier one") {
  const auto take = [&](const char* who) {
    return cluster[1].lock("/l", lock_options{.time_to_live = time_to_live, .who = who});
  };
  take("first").release();
  held_lock lock = take("second");
  REQUIRE(cluster.converge(1));
  const auto told = std::make_shared<std::promise<std::string>>();
  std::future<std::string> all = told->get_future();
  const watch_handle watch = cluster[3].watch_holder(
      "/l", [told, seen = std::string()](const std::optional<map_entry>& who) mutable {
        if (who)
          seen += who->value();
        else
          told->set_value(seen);
      });
  lock.release();
  REQUIRE(all.wait_for(30s) == std::future_status::ready);
  CHECK(all.get() == "second");
}

TEST_CASE("locks of a map that ends or never ran end with it") {
  held_lock kept;
  std::future<held_lock> waits;
  {
    started_cluster cluster(1);
    std::error_code error;
    CHECK_FALSE(cluster[1].lock("/l/", quickly(), error));
    CHECK(error == errc::bad_option);
    kept = cluster[1].lock("/l", quickly(), error);
    CHECK_MESSAGE(kept, error.message());
    waits = cluster[1].async_lock("/l", quickly(), asio::use_future);
    CHECK_FALSE(cluster.stop(1));
    CHECK_FALSE(kept.still_held());
  }
  CHECK_THROWS_AS((void)waits.get(), std::system_error);
  kept.release();
}

TEST_CASE_FIXTURE(locking_members,
                  "what lies below a lock's key, and isn't in its queue, keeps nobody waiting") {
  const held_lock child = cluster[1].lock("/jobs/import", quickly());
  CHECK_FALSE(cluster[2].announce("/jobs/host", "here", time_to_live));
  CHECK(eventually([&] { return cluster[1].get("/jobs/host").has_value(); }));
  CHECK_FALSE(cluster[3].holder("/jobs"));
  CHECK(cluster[1].lock("/jobs", quickly(0ms), error));
}

TEST_CASE_FIXTURE(locking_members,
                  "an announcement leaves the keys of others alone, and comes when they go") {
  cluster[1].put("/services/a", "by hand");
  CHECK_FALSE(cluster[2].announce("/services/a", "2", time_to_live));
  CHECK_FALSE(cluster[3].announce("/services/b", "3", time_to_live));
  REQUIRE(eventually([&] { return cluster[1].get("/services/b") && cluster[2].get("/services/b"); }));
  CHECK_FALSE(cluster[2].announce("/services/b", "2", time_to_live));
  std::this_thread::sleep_for(300ms);
  cluster[2].withdraw("/services/b");  // it never had it
  CHECK(cluster[1].get("/services/a")->value() == "by hand");
  CHECK(cluster[1].get("/services/b")->value() == "3");
  cluster[1].erase("/services/a", error);
  CHECK(eventually([&] { return value_of(cluster[1].get("/services/a")) == "2"; }));
  CHECK(cluster[1].get("/services/b")->value() == "3");
}

TEST_CASE("a map that never ran refuses locks, and a watch of a holder may outlive its map") {
  running_context host;
  std::atomic<int> calls{0};
  watch_handle watch;
  {
    loopback_network network;
    memory_map map(host.io().get_executor(), memory_options(), network);
    std::error_code error;
    CHECK_FALSE(map.lock("/l", quickly(), error));
    CHECK(error == errc::stopped);
    watch = map.watch_holder("/l", [&](const std::optional<map_entry>&) { ++calls; });
  }
  CHECK(calls == 1);
}
