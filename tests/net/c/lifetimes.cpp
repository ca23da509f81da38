// Handles are freed inside callbacks, in any order, and while other threads use the node.
#include <pthread.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <future>
#include <stdexcept>
#include <thread>

#include "harness.hpp"

namespace confman::testing::c_tests {
namespace {

// Waits until the lock /locks/a has a holder and one waiter.
bool gets_waiter(confman_node* node) {
  return eventually([&] {
    confman_entries* queue = nullptr;
    const bool waits =
        confman_list(node, "/locks/a/", CONFMAN_LINEARIZABLE, &queue) == 0 && queue->count == 2;
    confman_entries_free(queue);
    return waits;
  });
}

enum class caller { log, health, setting, watch };

// One callback frees every handle of a process, its own included, in an order that `rotation` selects.
class self_destruction {
 public:
  self_destruction(subject& it, caller by, std::size_t rotation) : it_(it), by_(by), rotation_(rotation) {
    it.own.on_line = [this](int) { in(caller::log); };
    if (it.kind != CONFMAN_KIND_CLIENT) confman_options_set_health(it.own.options, health, this);
    setting_ = confman_declare_int("/a", 0, 0, 9, nullptr, &it.own.in_group);
    succeeds(confman_follow(setting_, on_setting::call, &on_setting_));
    it.start();
    succeeds(confman_watch_start(it.node(), "/a", nullptr, on_batch::call, &on_batch_, &watch_));
    succeeds(confman_lock_acquire(it.node(), "/locks/a", -1, nullptr, &lock_));
  }

  void run() {
    process writer;
    writer.start({{"address", it_.address}, {"timeout", "300ms"}}, true);
    armed_ = true;
    // The write may fail, because the callback stops the member.
    const auto provoke = [&] {
      if (by_ == caller::watch || by_ == caller::setting) (void)put_text(writer.node, "/a", "1");
      if (by_ == caller::log && it_.is_remote()) it_.member.free_node();
      if (by_ == caller::log && !it_.is_remote())  // Its default breaks its rules.
        confman_setting_free(confman_declare_int("/b", 0, 1, 9, nullptr, &it_.own.in_group));
    };
    CHECK(eventually([&] { return done_ || (provoke(), done_); }, 60s));
    CHECK(late_calls_ == 0);
  }

 private:
  static int health(void* user, char*, std::size_t) {
    static_cast<self_destruction*>(user)->in(caller::health);
    return 0;
  }

  void in(caller which) {
    if (done_) ++late_calls_;
    if (which != by_ || !armed_.exchange(false)) return;
    std::array<std::function<void()>, 4> steps{
        [this] { it_.own.free_node(); }, [this] { confman_watch_free(watch_); },
        [this] { confman_setting_free(setting_); }, [this] { confman_lock_release(lock_); }};
    std::rotate(steps.begin(), steps.begin() + static_cast<int>(rotation_ % 4), steps.end());
    for (const std::function<void()>& step : steps) step();
    done_ = true;
  }

  subject& it_;
  const caller by_;
  const std::size_t rotation_;
  std::atomic<bool> armed_{false}, done_{false};
  std::atomic<int> late_calls_{0};
  on_setting on_setting_{[this](const confman_setting*) { in(caller::setting); }};
  on_batch on_batch_{[this](const confman_batch*) { in(caller::watch); }};
  confman_setting* setting_ = nullptr;
  confman_watch* watch_ = nullptr;
  confman_lock* lock_ = nullptr;
};

TEST_CASE("C API: any callback may free all handles, in any order") {
  std::size_t rotation = 0;
  for (const caller by : {caller::log, caller::health, caller::setting, caller::watch}) {
    INFO("callback ", static_cast<int>(by));
    ++rotation;
    for_each_kind(
        [&](subject& it) {
          self_destruction(it, by, rotation + it.kind).run();
          // The directory is removed next, so wait until the node has let go of its port.
          if (it.kind != CONFMAN_KIND_MEMBER) return;
          CHECK(eventually([&] { return process().try_start({{"dev", "1"}, {"listen", it.address}}) == 0; }));
        },
        by == caller::log || by == caller::watch);
  }
}

TEST_CASE("C API: a lock's callback learns of the loss, and may free the lock and its node") {
  const temporary_directory place;
  const std::string address = free_address(), members = address + "," + free_address();
  std::array<process, 4> all;  // They are two members, a reader and a client.
  for (const int id : {1, 2})
    succeeds(all[id - 1].try_start({{"members", members},
                                    {"id", std::to_string(id)},
                                    {"election-ms", "300"},
                                    {"directory", place / std::to_string(id)},
                                    {"ready-timeout", "0s"}}));
  all[2].start({{"address", address}});
  all[3].start({{"address", address}}, true);
  std::atomic<int> warned{0};
  std::promise<void> all_taken;
  const std::shared_future<void> go = all_taken.get_future().share();
  std::array<on_risk, 4> callbacks;
  for (const int i : {1, 2, 3}) {
    callbacks[i].body = [&, i, go](confman_lock* lock) {
      go.wait();
      CHECK(eventually([&] { return confman_lock_held(lock, 0) == 0; }, 60s));
      i == 1 ? confman_stop(all[i].node) : all[i].free_node();
      confman_lock_release(lock);
      ++warned;
    };
    const confman_lock_options options{sizeof options, nullptr, on_risk::call, &callbacks[i], 3000};
    confman_lock* lock = nullptr;
    CHECK(confman_lock_acquire(all[i].node, ("/locks/" + std::to_string(i)).c_str(), -1, &options, &lock) ==
          0);
  }
  all_taken.set_value();
  all[0].free_node();
  CHECK(eventually([&] { return warned == 3; }, 90s));
}

TEST_CASE("C API: the first call of a setting's callback may free the setting and its group") {
  confman_settings* const group = confman_settings_new();
  const confman_setting_options options{sizeof options, group, nullptr, 0, 0};
  confman_setting* const text = confman_declare_string("/a", "text", nullptr, &options);
  int calls = 0;
  on_setting callback{[&](const confman_setting*) {
    confman_settings_free(group);
    confman_setting_free(text);
    ++calls;
  }};
  succeeds(confman_follow(text, on_setting::call, &callback));
  CHECK(calls == 1);
}

TEST_CASE("C API: freeing a handle waits for its running callback") {
  for_each_kind([](subject& it) {
    it.start();
    for (const bool is_setting : {false, true}) {
      if (is_setting && it.kind == CONFMAN_KIND_CLIENT) continue;
      std::atomic<bool> armed{false}, entered{false}, freeing_now{false};
      auto data = std::make_unique<int>(0);
      const auto slow = [&, own = data.get()](const auto*) {
        if (!armed) return;
        entered = true;
        (void)eventually([&] { return freeing_now.load(); });
        std::this_thread::sleep_for(20ms);
        *own = 1;
      };
      on_batch of_watch{slow};
      on_setting of_setting{slow};
      confman_watch* watch = nullptr;
      owned_setting setting(confman_declare_bool("/b", 0, nullptr, &it.own.in_group));
      succeeds(is_setting ? confman_follow(setting.get(), on_setting::call, &of_setting)
                          : confman_watch_start(it.node(), "/a", nullptr, on_batch::call, &of_watch, &watch));
      armed = true;
      succeeds(put_text(it.node(), is_setting ? "/b" : "/a", "true"));
      CHECK(eventually([&] { return entered.load(); }));
      freeing_now = true;
      confman_watch_free(watch);
      setting.reset();
      CHECK(*data == 1);
    }
  });
}

TEST_CASE("C API: ending or freeing a setting waits for a callback that has ended itself") {
  for (const bool frees : {false, true}) {
    subject it(CONFMAN_KIND_DEVELOPMENT);
    owned_setting setting(confman_declare_bool("/a", 0, nullptr, &it.own.in_group));
    std::atomic<bool> has_ended{false}, has_returned{false};
    on_setting once{[&, own = setting.get()](const confman_setting*) {
      if (confman_read_bool(own) == 0) return;
      CHECK(confman_follow(own, nullptr, nullptr) == CONFMAN_OK);
      has_ended = true;
      std::this_thread::sleep_for(100ms);
      has_returned = true;
    }};
    succeeds(confman_follow(setting.get(), on_setting::call, &once));
    it.start();
    succeeds(put_text(it.node(), "/a", "true"));
    CHECK(eventually([&] { return has_ended.load(); }));
    frees ? setting.reset() : succeeds(confman_follow(setting.get(), nullptr, nullptr));
    CHECK(has_returned);
    it.own.free_node();
  }
}

TEST_CASE("C API: a stop in one callback ends the call in which another callback is blocked") {
  subject it(CONFMAN_KIND_CLIENT);
  it.start();
  confman_node* const node = it.node();
  confman_lock *held = nullptr, *wanted = nullptr;
  const confman_lock_options lasting{sizeof lasting, nullptr, nullptr, nullptr, 600'000};
  succeeds(confman_lock_acquire(it.member.node, "/locks/a", -1, &lasting, &held));
  std::atomic<int> code{-1};
  on_batch blocked{
      [&](const confman_batch*) { code = confman_lock_acquire(node, "/locks/a", 60'000, nullptr, &wanted); }};
  confman_watch* watch = nullptr;
  succeeds(confman_watch_start(node, "/a", nullptr, on_batch::call, &blocked, &watch));
  succeeds(put_text(it.member.node, "/a", "1"));
  CHECK(gets_waiter(node));
  const owned_setting setting(confman_declare_bool("/b", 0, nullptr, &it.own.in_group));
  on_setting stopping{[&](const confman_setting*) { confman_stop(node); }};
  succeeds(confman_follow(setting.get(), on_setting::call, &stopping));
  CHECK(code == CONFMAN_ERR_STOPPED);
  confman_watch_free(watch);
  confman_lock_release(held);
}

TEST_CASE("C API: two callbacks may free each other's settings and nodes") {
  std::array<process, 2> both;
  std::array<confman_setting*, 2> settings{};
  std::array<on_setting, 2> callbacks;
  std::atomic<int> entered{0}, left{0};
  std::promise<void> written;
  const std::shared_future<void> go = written.get_future().share();
  for (const int i : {0, 1}) {
    settings[i] = confman_declare_bool("/a", 0, nullptr, &both[i].in_group);
    callbacks[i].body = [&, i, go](const confman_setting* changed) {
      if (confman_read_bool(changed) == 0) return;
      ++entered;
      go.wait();
      confman_setting_free(settings[1 - i]);
      both[1 - i].free_node();
      ++left;
    };
    succeeds(confman_follow(settings[i], on_setting::call, &callbacks[i]));
    both[i].start({{"dev", "1"}, {"listen", free_address()}});
  }
  for (const process& each : both) CHECK(put_text(each.node, "/a", "true") == CONFMAN_OK);
  CHECK(eventually([&] { return entered == 2; }));
  written.set_value();
  CHECK(eventually([&] { return left == 2; }, 60s));
}

TEST_CASE("C API: stopping a node ends the calls of other threads, even of a cancelled one") {
  for_each_started([](subject& it, confman_node* node) {
    process other;
    other.start({{"address", it.address}, {"timeout", "5s"}}, true);
    confman_lock *held = nullptr, *wanted = nullptr;
    succeeds(confman_lock_acquire(other.node, "/locks/a", -1, nullptr, &held));
    int waited = 0, wrote = 0;
    std::thread waiter([&] { waited = confman_lock_acquire(node, "/locks/a", -1, nullptr, &wanted); });
    std::thread writer([&] {
      while (wrote == CONFMAN_OK) wrote = put_text(node, "/a", "1");
    });
    CHECK(gets_waiter(node));
    CHECK(::pthread_cancel(waiter.native_handle()) == 0);
    std::thread second_stop([&] { confman_stop(node); });
    confman_stop(node);
    for (std::thread* const thread : {&waiter, &writer, &second_stop}) thread->join();
    CHECK(waited == CONFMAN_ERR_STOPPED);
    CHECK_MESSAGE((wrote == CONFMAN_ERR_STOPPED || wrote == CONFMAN_ERR_OUTCOME_UNKNOWN), wrote);
    confman_lock_release(held);
  });
}

TEST_CASE("C API: stopping a reader ends a query of a lock's holder that no member answers") {
  // The kernel accepts the connections, and nobody reads from them.
  asio::io_context io;
  asio::ip::tcp::acceptor silent(io, {asio::ip::address_v4::loopback(), 0});
  process reader;
  succeeds(reader.try_start({{"address", "127.0.0.1:" + std::to_string(silent.local_endpoint().port())},
                             {"timeout", "1h"},
                             {"ready-timeout", "0"}}));
  int code = CONFMAN_OK;
  std::thread asker([&] {
    confman_entry* holder = nullptr;
    code = confman_lock_holder(reader.node, "/locks/a", &holder);
  });
  // The reader and its client each connect.
  const asio::ip::tcp::socket first = silent.accept(), second = silent.accept();
  confman_stop(reader.node);
  asker.join();
  CHECK(code == CONFMAN_ERR_STOPPED);
}

TEST_CASE("C API: a callback's exception stays inside, and its blocking call fails or works at once") {
  for_each_kind([](subject& it) {
    it.own.on_line = [](int) { throw 1; };
    it.start();
    std::atomic<int> calls{0}, code{-1};
    on_batch callback{[&](const confman_batch*) {
      code = put_text(it.node(), "/other", "1");
      ++calls;
      throw std::runtime_error("from a watch");
    }};
    confman_watch* watch = nullptr;
    succeeds(confman_watch_start(it.node(), "/a", nullptr, on_batch::call, &callback, &watch));
    for (const int count : {1, 2}) {
      succeeds(put_text(it.node(), "/a", "1"));
      CHECK(eventually([&] { return calls == count; }));
    }
    CHECK(code == (it.kind == CONFMAN_KIND_CLIENT ? CONFMAN_OK : CONFMAN_ERR_WOULD_DEADLOCK));
    CHECK(it.own.logs("from a watch"));
    confman_watch_free(watch);
    const owned_setting flag(confman_declare_bool("/b", 0, nullptr, &it.own.in_group));
    on_setting throwing{[](const confman_setting*) { throw std::runtime_error("from a setting"); }};
    fails_with(confman_follow(flag.get(), on_setting::call, &throwing), CONFMAN_ERR_SYSTEM, "from a setting");
  });
}

// A sanitizer's own locks do not survive a fork while other threads run.
#if !CONFMAN_SLOWED_DOWN
TEST_CASE("C API: a forked child frees the inherited node, and starts a reader for the same settings") {
  subject it(CONFMAN_KIND_DEVELOPMENT);
  const owned_setting workers(confman_declare_int("/workers", 4, 1, 64, nullptr, &it.own.in_group));
  it.start();
  CHECK(in_child([&] {
          if (put_text(it.node(), "/workers", "5") != CONFMAN_ERR_PROCESS_FORKED) return 1;
          it.own.free_node();
          if (it.own.try_start({{"dev", "0"}, {"address", it.address}}) != CONFMAN_OK) return 2;
          if (put_text(it.node(), "/workers", "8") != CONFMAN_OK) return 3;
          return eventually([&] { return confman_read_int(workers.get()) == 8; }) ? 0 : 4;
        }) == 0);
  CHECK(text_of(it.node(), "/workers") == "8");
}
#endif

}  // namespace
}  // namespace confman::testing::c_tests
