// The threads that report a process continue while its callbacks or its health function hang.
#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "confman/detail/config_map/control_access.hpp"
#include "confman/detail/process/process_agent.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/reader.hpp"
#include "confman/setting.hpp"
#include "net_harness.hpp"
#include "unit/process/rig.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// One member names its program, and has one setting.
struct reporting_member {
  settings all;
  const setting<int> workers{all, "/app/workers", 4};
  tcp_cluster cluster{1};
  std::unique_ptr<config_map> map;

  void start(std::function<std::string()> health = {}) {
    options o = cluster.options_of(1);
    o.process = {.program = "billing", .health = std::move(health)};
    map = std::make_unique<config_map>(o);
    REQUIRE_FALSE(map->attach(all));
    REQUIRE_FALSE(start_until_ready(*map, 15s));
    // Only clients' writes wait for the catalog, and a write before it leaves no last known good value.
    const map_reader& state = control_access::state(*map);
    REQUIRE(eventually([&] { return find_system(state.read(), "Dapp/workers") != nullptr; }));
  }
  // Returns the row in the member's table, or an empty one.
  [[nodiscard]] fleet::process_row row() const {
    const auto answer = std::make_shared<std::promise<fleet::process_row>>();
    control_access::ask(
        *map, control::list_processes{}, "", [answer](const result<control::process_page>& page) {
          answer->set_value(page && !page->processes.empty() ? page->processes.front().status.row
                                                             : fleet::process_row());
        });
    return answer->get_future().get();
  }
};

// A real agent follows a map_state, and the test takes the place of its node.
struct agent_without_node : process_test::map_with_a_write {
  struct clock_of_agent final : callback_clock {
    [[nodiscard]] time_point now() const override { return std::chrono::steady_clock::now(); }
    void wait(std::unique_lock<std::recursive_mutex>&, time_point) override {}
    void wake() noexcept override {}
  } clock;
  process_test::attached_group group{map, "/", &clock};
  const setting<int> port{group.all, "/port", 1};
  std::atomic<int> age_s{0}, rows_to_drop{0}, problems{0};
  std::atomic<bool> stopped{false};
  std::mutex mutex;
  fleet::process_row last;
  setting_calls due;
  std::shared_ptr<process_agent> agent;

  void start(std::function<std::string()> health) {
    const auto publish = [this](fleet::process_row row, const std::shared_ptr<const std::string>&,
                                row_delivery delivery) {
      if (rows_to_drop-- > 0) return;
      delivery.confirm();
      const std::lock_guard lock(mutex);
      last = std::move(row);
    };
    const auto call = [this](const setting_calls& more) {
      const std::lock_guard lock(mutex);
      due.insert(due.end(), more.begin(), more.end());
    };
    const std::shared_ptr<void> unowned;
    agent = std::make_shared<process_agent>(
        process_options{.program = "billing", .health = std::move(health)},
        process_host{.member = 1, .publish = publish, .age = [this] { return std::chrono::seconds(age_s); }},
        process_agent::outlets{call, [this](const std::string&) { ++problems; },
                               [this] { return stopped.load(); }},
        std::shared_ptr<const map_reader>(unowned, &map));
    group.on_change = [this] { agent->on_settings_change(); };
    group.binding.begin_reports();
    agent->add({unowned, &group.binding});
    agent->begin();
    settings_binding::call(group.binding.take_all());
    agent->on_ready();
  }
  ~agent_without_node() {
    agent->end();
    group.binding.end();
    agent->finish();
  }
  [[nodiscard]] fleet::process_row row() {
    const std::lock_guard lock(mutex);
    return last;
  }
  [[nodiscard]] bool reports(fleet::candidate_state state) {
    const fleet::process_row now = row();
    return !now.candidates.empty() && now.candidates.front().state == state;
  }
};

// `open` becomes ready when this object is destroyed.
struct closed_gate {
  std::promise<void> opened;
  std::shared_future<void> open = opened.get_future().share();
};

}  // namespace

TEST_CASE_FIXTURE(agent_without_node, "a hung health function blocks neither the reports nor the lease") {
  const closed_gate gate;
  start([open = gate.open] { return open.wait(), std::string(); });
  CHECK(row().sequence == 1);
  process_test::test_rollout{map, {{"/port", "2"}}}.begin_stage();
  CHECK(eventually([&] { return reports(fleet::candidate_state::in_use); }));
  CHECK(*port == 2);
  CHECK(eventually([&] { return row().unhealthy == "the health function has not returned for 2 s"; }));
  age_s = 30;
  CHECK(eventually([&] { return reports(fleet::candidate_state::dropped); }));
  CHECK(*port == 1);
}

TEST_CASE_FIXTURE(agent_without_node, "a hung callback fails its candidate while it still hangs") {
  start({});
  const subscription follows = port.follow([&](int now) {
    if (now == 2) CHECK(eventually([&] { return reports(fleet::candidate_state::refused) && *port == 1; }));
  });
  process_test::test_rollout{.map = map, .values = {{"/port", "2"}}, .bake_ms = 1000}.begin_stage();
  REQUIRE(eventually([&] { return reports(fleet::candidate_state::applying); }));
  std::unique_lock lock(mutex);
  const setting_calls first = std::exchange(due, {});
  lock.unlock();
  settings_binding::call(first);
  CHECK(row().candidates.at(0).reason == "'/port': a callback has not returned for 2 s");
}

TEST_CASE_FIXTURE(agent_without_node, "a process that leaves says so at once, and drops its candidate") {
  start([]() -> std::string { throw std::runtime_error("no database"); });
  CHECK(eventually([&] { return row().unhealthy == "the health function threw: no database"; }));
  process_test::test_rollout{map, {{"/port", "2"}}}.begin_stage();
  REQUIRE(eventually([&] { return *port == 2; }));
  agent->leave();
  const fleet::process_row goodbye = row();
  CHECK(goodbye.left);
  CHECK(eventually([&] { return *port == 1; }));
  agent->leave();
  CHECK(row() == goodbye);
}

TEST_CASE_FIXTURE(agent_without_node, "a row that the node drops is published again, with one warning") {
  rows_to_drop = 2;
  start({});
  CHECK(row().sequence == 0);
  CHECK(eventually([&] { return row().sequence != 0; }));
  CHECK(problems == 1);
}

TEST_CASE_FIXTURE(agent_without_node, "a process whose node has stopped drops its candidate") {
  start({});
  process_test::test_rollout{map, {{"/port", "2"}}}.begin_stage();
  REQUIRE(eventually([&] { return *port == 2; }));
  stopped = true;
  CHECK(eventually([&] { return *port == 1; }));
}

TEST_CASE_FIXTURE(reporting_member, "after stop(), neither a member nor a reader calls its health function") {
  std::atomic<int> of_member{0}, of_reader{0};
  start([&] { return ++of_member, ""; });
  {
    reader other({.addresses = {cluster.address(1)},
                  .process = {.program = "billing", .health = [&] { return ++of_reader, ""; }}});
    REQUIRE_FALSE(other.start());
    CHECK(eventually([&] { return of_member != 0 && of_reader != 0; }));
    other.stop();
    map->stop();
    CHECK_FALSE(other.wait());
    CHECK_FALSE(map->wait());
    std::this_thread::sleep_for(100ms);  // A call may be under way.
    const int settled = of_member + of_reader;
    std::this_thread::sleep_for(health_interval + 200ms);
    CHECK(of_member + of_reader == settled);
  }
  map.reset();
}

TEST_CASE_FIXTURE(reporting_member, "a member reports a refusal, and counts it in its metrics") {
  start();
  CHECK(eventually([&] { return row().catalog == hash_of_catalog(all.catalog({.program = "billing"})); }));
  const std::uint64_t good = map->put("/app/workers", "8").revision;
  const std::uint64_t bad = map->put("/app/workers", "5oo").revision;
  REQUIRE(eventually([&] { return row().handled >= bad; }));
  CHECK(row().exceptions.at(0).revision == good);
  CHECK(map->metrics().refused_settings == 1);
  const fleet::process_id before = row().id;
  map.reset();
  start();
  CHECK(eventually([&] { return row().id != before && row().id != 0; }));
}

TEST_CASE_FIXTURE(reporting_member, "a new reader and a restarted member take the last known good value") {
  start();
  map->put("/app/workers", "8");
  map->put("/app/workers", "5oo");
  const auto of_new_reader = [&] {
    settings own;
    const setting<int> copy{own, "/app/workers", 4};
    reader fresh({.addresses = {cluster.address(1)}, .process = {.program = "billing"}});
    REQUIRE_FALSE(fresh.attach(own));
    REQUIRE_FALSE(start_until_ready(fresh, 15s));
    return *copy;
  };
  CHECK(of_new_reader() == 8);
  map.reset();
  REQUIRE_FALSE(all.set("/app/workers", "1"));  // The setting forgets what it has seen.
  start();
  CHECK(*workers == 8);
}

TEST_CASE_FIXTURE(reporting_member,
                  "a map's destructor waits for a running health call, and then none follows") {
  std::atomic<int> calls{0};
  std::atomic<bool> destroying{false}, returned{false};
  start([&] {
    ++calls;
    (void)eventually([&] { return destroying.load(); });
    std::this_thread::sleep_for(200ms);
    returned = true;
    return std::string();
  });
  CHECK(eventually([&] { return calls == 1; }));
  destroying = true;
  map.reset();
  CHECK((returned && calls == 1));
}

#if CONFMAN_HAS_FORK
TEST_CASE_FIXTURE(reporting_member,
                  "a forked child neither reports for its parent nor waits for its threads") {
  start([] { return ""; });
  REQUIRE(eventually([&] { return row().id != 0; }));
  CHECK(in_child([&] {
          const setting<int> late{all, "/app/late", 1};
          map->stop();
          map.reset();
          return *workers + *late;
        }) == 5);
  const std::uint64_t written = map->put("/app/workers", "8").revision;
  CHECK(eventually([&] { return row().handled >= written; }));
  CHECK_FALSE(row().left);
}
#endif

#if defined(__linux__)
TEST_CASE_FIXTURE(reporting_member, "only a map that names its program has a thread for reports") {
  const auto has_thread = [] {
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
      std::string name;
      std::getline(std::ifstream(task.path() / "comm"), name);
      if (name == "confman reports") return true;
    }
    return false;
  };
  start();
  CHECK(eventually(has_thread));
  map.reset();
  map = std::make_unique<config_map>(cluster.options_of(1));
  REQUIRE_FALSE(map->attach(all));
  REQUIRE_FALSE(start_until_ready(*map, 15s));
  CHECK_FALSE(has_thread());
}
#endif
