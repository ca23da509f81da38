// A callback may use its reader, client or map while the destructor waits for that callback.
#include "net/reader/harness.hpp"

#include "confman/lock.hpp"
#include "confman/setting.hpp"

namespace confman::testing {
namespace {

// Destroys the object, and calls `use` on its callback thread as soon as has_ended() is true.
template <class Front, class HasEnded, class Use>
void use_during_destructor(std::unique_ptr<Front> owner, HasEnded has_ended, Use use) {
  std::promise<void> entered;
  bool used = false;
  Front& front = *owner;
  front.async_put("/begin", "1", [&](std::error_code, const write_result&) {
    entered.set_value();
    CHECK(eventually([&] { return has_ended(front); }, 60s));
    use(front);
    used = true;
  });
  entered.get_future().wait();
  owner.reset();
  CHECK(used);
}

// Counts the completions that report errc::stopped.
struct count_stopped {
  int* count;
  void operator()(std::error_code code, auto&&...) const { *count += code == errc::stopped ? 1 : 0; }
};

bool refuses_calls(client& c) {
  std::error_code code;
  (void)c.get("/begin", code);
  return code == errc::stopped;
}

// Makes four asynchronous calls.
void use_ended_client(client& c, int& stopped) {
  CHECK_ENDS(c.members().error(), errc::stopped);
  CHECK_ENDS(c.watch("/", [](const change_batch&) {}).wait_until_begun().error(), errc::stopped);
  (void)c.seen();
  c.async_put("/late", "1", count_stopped{&stopped});
  c.async_get("/late", count_stopped{&stopped});
  c.async_list("/", count_stopped{&stopped});
  c.async_lock("/lock", count_stopped{&stopped});
}

// Makes five asynchronous calls.
void use_ended_map(any_config_map& map, int& stopped) {
  settings late;
  const setting<int> rate(late, "/rate", 1);
  (void)map.attach(late);
  (void)map.watch("/", [](const change_batch&) {});
  (void)map.list("/");
  (void)map.metrics();
  (void)map.announce("/here", "1");
  (void)elected(map, "/job", 60s, [](const term_of_office&) {});
  map.async_lock("/lock", count_stopped{&stopped});
  map.stop();
  map.async_put("/late", "1", count_stopped{&stopped});
  map.async_read_barrier(linearizable, count_stopped{&stopped});
  map.async_erase("/late", count_stopped{&stopped});
  map.async_run(count_stopped{&stopped});
}

TEST_CASE("destruction: a callback may use a reader and its client") {
  served_cluster cluster(1);
  int stopped = 0;
  use_during_destructor(
      std::make_unique<ready_reader>(reading({cluster.address(1)})),
      [](reader& map) { return refuses_calls(map.client()); },
      [&](reader& map) {
        CHECK(value_of(map.get("/begin")) == "1");
        CHECK_FALSE(map.status().running);
        use_ended_client(map.client(), stopped);
        use_ended_map(map.as_map(), stopped);
      });
  CHECK(stopped == 9);
}

TEST_CASE("destruction: a callback may use a client") {
  served_cluster cluster(1);
  int stopped = 0;
  use_during_destructor(std::make_unique<client>(patient({cluster.address(1)})), refuses_calls,
                        [&](client& c) { use_ended_client(c, stopped); });
  CHECK(stopped == 4);
}

TEST_CASE("destruction: a callback may use a map, and cannot start one that never ran") {
  const tcp_cluster cluster(1);
  auto owner = std::make_unique<config_map>(cluster.options_of(1));
  // The destructor closes the watches, whether the map has run or not.
  const auto has_ended = [](config_map& map) {
    asio::io_context loop;
    bool closed = false;
    const watch_handle watch = map.watch(
        "/none", asio::bind_executor(loop, [&](const change_batch& batch) { closed = bool(batch.error); }));
    loop.poll();
    return closed;
  };
  SUBCASE("the map has run") {
    REQUIRE_GOOD(owner->start());
  }
  SUBCASE("the map has never run") {}
  int stopped = 0;
  use_during_destructor(std::move(owner), has_ended, [&](config_map& map) { use_ended_map(map, stopped); });
  CHECK(stopped == 5);
}

}  // namespace
}  // namespace confman::testing
