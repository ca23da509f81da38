// Callbacks and read_together() see whole transactions, and a hung callback delays nothing for long.
#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "confman/detail/settings/callback_queue.hpp"
#include "confman/setting.hpp"
#include "unit/settings/source.hpp"

namespace {

using namespace std::chrono_literals;
using confman::read_together;
using confman::setting;
using confman::subscription;
using confman::detail::callback_queue;
using confman::detail::hung_callback_limit;

// A wait runs `while_waiting`, or else moves the time to its end.
struct manual_clock final : confman::detail::callback_clock {
  time_point time{};
  std::function<void()> while_waiting;

  [[nodiscard]] time_point now() const override { return time; }
  void wait(std::unique_lock<std::recursive_mutex>& lock, time_point until) override {
    if (!while_waiting) return void(time = until);
    lock.unlock();
    while_waiting();
    lock.lock();
  }
  void wake() noexcept override {}
};

// Another thread is in a callback of /host until release() is called.
struct blocked_callback : settings_with_source {
  manual_clock clock;
  const setting<std::string> host{all, "/host", "a"};
  const setting<int> port{all, "/port", 1};
  std::promise<void> entered, released;
  std::vector<std::string> seen;
  subscription follows = host.follow([this](const std::string& now) {
    if (now == "slow") {
      entered.set_value();
      released.get_future().wait();
    }
    seen.push_back(now + ':' + std::to_string(*port));
  });
  std::thread caller;

  blocked_callback() {
    map.time = &clock;
    map.put("/host", "slow");
    caller = std::thread([this, due = binding.take({"/host"})] { binding.call(due); });
    entered.get_future().wait();
  }
  blocked_callback(const blocked_callback&) = delete;
  blocked_callback& operator=(const blocked_callback&) = delete;
  ~blocked_callback() {
    release();
    binding.end();
  }
  void release() {
    if (!caller.joinable()) return;
    released.set_value();
    caller.join();
  }
};

// Two settings have changed, and their callbacks are due.
struct due_callbacks : settings_with_source {
  const setting<int> a{all, "/a", 0}, b{all, "/b", 0};
  const subscription first = a.follow([](int) {}), second = b.follow([](int) {});
  confman::detail::setting_calls due;
  callback_queue queue;
  const callback_queue::time_point start{};

  due_callbacks() {
    map.commit({{"/a", "1"}, {"/b", "1"}});
    due = binding.take({"/a", "/b"});
    for (const auto& call : due) queue.add(call);
  }
  // The job is empty if none can start.
  callback_queue::job next(callback_queue::time_point now) {
    return queue.start(now).value_or(callback_queue::job());
  }
};

}  // namespace

TEST_CASE_FIXTURE(settings_with_source, "a late watch does not give a callback half of a newer transaction") {
  const setting<std::string> mode{all, "/mode", "read-only"}, target{all, "/target", "old"};
  std::vector<std::string> seen;
  const subscription follows =
      mode.follow([&](const std::string& now) { seen.push_back(now + ' ' + *target); });
  map.put("/mode", "paused");
  map.commit({{"/mode", "write"}, {"/target", "new"}});
  binding.call(binding.take({"/mode"}, 1));
  binding.call(binding.take({"/mode", "/target"}, 2));
  CHECK(seen == std::vector<std::string>{"read-only old", "write new"});
}

TEST_CASE_FIXTURE(settings_with_source,
                  "the first call for a new setting does not see half of a transaction") {
  const setting<std::string> host{all, "/host", "a"};
  std::vector<std::string> hosts, addresses;
  const subscription older = host.follow([&](const std::string& now) { hosts.push_back(now); });
  map.commit({{"/host", "b"}, {"/port", "2"}});  // The watch is late.
  const setting<int> port{all, "/port", 1};
  const subscription newer =
      port.follow([&](int now) { addresses.push_back(*host + ':' + std::to_string(now)); });
  binding.call(binding.take({"/host", "/port"}, 1));
  CHECK(addresses == std::vector<std::string>{"b:2"});
  CHECK(hosts == std::vector<std::string>{"a", "b"});
}

TEST_CASE_FIXTURE(blocked_callback, "a first call waits for a running callback only if a value is behind") {
  const auto start = clock.time;
  map.put("/first", "1");
  const setting<int> first{all, "/first", 0};
  const subscription at_once = first.follow([](int) {});
  CHECK(clock.time == start);

  map.commit({{"/port", "2"}, {"/second", "2"}});
  const setting<int> second{all, "/second", 0};
  clock.while_waiting = [this] { release(); };
  int sum = 0;
  const subscription later = second.follow([&](int now) { sum = now + *port; });
  CHECK(sum == 4);
  CHECK(seen == std::vector<std::string>{"a:1", "slow:1"});
}

TEST_CASE_FIXTURE(blocked_callback, "an update waits for a running callback") {
  clock.while_waiting = [this] {
    CHECK(*port == 1);
    release();
  };
  commit({{"/host", "b"}, {"/port", "2"}});
  CHECK(seen == std::vector<std::string>{"a:1", "slow:1", "b:2"});
  CHECK(map.told.empty());
}

TEST_CASE_FIXTURE(blocked_callback, "a hung callback delays updates once, and is reported until it returns") {
  const auto start = clock.time;
  clock.time += hung_callback_limit - 1ms;
  CHECK(problems().empty());
  put("/port", "2");
  CHECK(*port == 2);
  CHECK(clock.time == start + hung_callback_limit);
  commit({{"/host", "b"}, {"/port", "3"}});
  CHECK((*host == "b" && *port == 3));
  CHECK(clock.time == start + hung_callback_limit);
  CHECK(problems().find("a callback for '/host' has not returned for 2 s") != std::string::npos);
  CHECK(map.told == all.problems());
  release();
  CHECK(problems().empty());
  CHECK(seen.back() == "b:3");
}

TEST_CASE_FIXTURE(blocked_callback, "changes of other keys do not wait for a callback") {
  const auto start = clock.time;
  put("/other", "1");
  CHECK(clock.time == start);
}

TEST_CASE_FIXTURE(blocked_callback, "an update that waits ends when the map is detached") {
  clock.while_waiting = [this] { binding.end(); };
  put("/port", "2");
  CHECK(*port == 1);
}

TEST_CASE_FIXTURE(due_callbacks, "queued callbacks run in order, one at a time and once") {
  queue.add(due.at(0));
  CHECK(queue.size() == 2);
  const callback_queue::job one = next(start);
  CHECK(one.call == due.at(0));
  CHECK_FALSE(queue.can_start());
  CHECK_FALSE(queue.expire(start + hung_callback_limit - 1ms));
  queue.finish(one.id);
  CHECK_FALSE(queue.deadline());
  CHECK(next(start).call == due.at(1));
}

TEST_CASE_FIXTURE(due_callbacks, "other jobs pass a hung callback, which never overlaps with itself") {
  const callback_queue::job hung = next(start);
  const auto later = start + hung_callback_limit;
  CHECK(queue.expire(later).value_or(callback_queue::job()).call == due.at(0));
  CHECK_FALSE(queue.expire(later));
  queue.add(due.at(0));
  queue.add("a problem");
  const callback_queue::job event = next(later);
  CHECK(event.problem == "a problem");  // The next callback could hang too.
  queue.finish(event.id);
  const callback_queue::job other = next(later);
  CHECK(other.call == due.at(1));
  queue.finish(hung.id);
  CHECK_FALSE(queue.can_start());  // The other callback is still running.
  queue.finish(other.id);
  CHECK(next(later).call == due.at(0));
}

TEST_CASE_FIXTURE(due_callbacks, "a blocked executor does not let problems fill the memory") {
  for (int i = 0; i < 5000; ++i) queue.add("a problem");
  CHECK(queue.size() == callback_queue::max_events + 2);
}

TEST_CASE_FIXTURE(settings_with_source,
                  "read_together() gives a new setting and an older one the same revision") {
  const setting<std::string> host{all, "/host", "a"};
  const setting<int> erased{all, "/erased", 1}, refused{all, "/refused", 1}, fixed{all, "/fixed", 1};
  const confman::setting_override nine{fixed, 9};
  commit({{"/erased", "2"}, {"/refused", "2"}});
  map.commit({{"/host", "b"}, {"/port", "2"}, {"/refused", "x"}, {"/fixed", "3"}});  // The watch is late.
  map.erase("/erased");
  const setting<int> port{all, "/port", 1};
  CHECK(read_together(host, port, erased, refused, fixed) ==
        std::tuple<std::string, int, int, int, int>("b", 2, 1, 2, 9));
  CHECK(*host == "a");
}

TEST_CASE_FIXTURE(settings_with_source, "read_together() sees no half of a concurrent transaction") {
  const setting<int> number{all, "/number", 0};
  const setting<std::string> text{all, "/text", "0"};
  constexpr int last = 2000;
  std::thread writer([this] {
    for (int i = 1; i <= last; ++i) commit({{"/number", std::to_string(i)}, {"/text", std::to_string(i)}});
  });
  int torn = 0;
  for (int seen = 0; seen != last; std::this_thread::yield()) {
    const auto [n, t] = read_together(number, text);
    torn += t == std::to_string(n) ? 0 : 1;
    seen = n;
  }
  writer.join();
  CHECK(torn == 0);
}
