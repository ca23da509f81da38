// A leader that is lost under load: writes without a session go on by themselves, each with one effect.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Keeps more writes in flight than a session may have, each to a key of its own.
class steady_writes {
 public:
  steady_writes(memory_map& map, std::string prefix) : map_(map), prefix_(std::move(prefix)) {
    for (int i = 0; i < in_flight; ++i) next();
  }
  void stop() {
    stop_ = true;
    REQUIRE(eventually([this] { return waiting_ == 0; }, 30s));
  }
  [[nodiscard]] int done() const noexcept { return done_; }

  // Each write is in the map once, where its caller was told.
  void check(const map_snapshot& all) const {
    CAPTURE(prefix_);
    CHECK(failed_ == std::vector<std::string>{});
    std::size_t wrong = 0;
    for (const auto& [key, revision] : answers_) {
      const auto found = all.get(key);
      if (!found || found->key_version() != 1 || found->modify_revision() != revision) ++wrong;
    }
    CHECK(wrong == 0);
  }

 private:
  static constexpr int in_flight = 2000;

  void next() {
    ++waiting_;
    const std::string key = prefix_ + std::to_string(last_++);
    map_.async_put(key, "v", [this, key](std::error_code error, const write_result& result) {
      {
        const std::lock_guard lock(mutex_);
        if (error)
          failed_.push_back(key + ": " + error.message());
        else
          answers_.emplace_back(key, result.revision);
      }
      ++done_;
      if (!stop_) next();
      --waiting_;
    });
  }

  memory_map& map_;
  std::string prefix_;
  std::atomic<bool> stop_{false};
  std::atomic<int> waiting_{0}, done_{0}, last_{0};
  std::mutex mutex_;
  std::vector<std::pair<std::string, std::uint64_t>> answers_;
  std::vector<std::string> failed_;
};

}  // namespace

TEST_CASE_FIXTURE(
    memory_cluster,
    "leaders are cut off under load: no write ends before its deadline, and each has one effect") {
  const auto leader_but = [&](const memory_map* other) {
    memory_map* found = nullptr;
    REQUIRE(eventually([&] {
      for (const auto& m : maps)
        if (m.get() != other && m->status().role == role::leader) found = m.get();
      return found != nullptr;
    }));
    return found;
  };
  (void)leader_but(nullptr);
  std::vector<std::unique_ptr<steady_writes>> clients;
  for (std::size_t i = 0; i < maps.size(); ++i)
    clients.push_back(std::make_unique<steady_writes>(*maps[i], "/" + std::to_string(i + 1) + "/"));
  const auto all_go_on = [&] {
    std::vector<int> before;
    for (const auto& c : clients) before.push_back(c->done());
    // Each step has its own deadline, so the test requires progress and not a rate.
    for (int more = 250; more <= 2500; more += 250)
      for (std::size_t i = 0; i < clients.size(); ++i)
        CHECK(eventually([&] { return clients[i]->done() >= before[i] + more; }));
  };
  for (int round = 0; round < 3; ++round) {
    all_go_on();
    const memory_map* const lost = leader_but(nullptr);
    network.isolate(lost->status().id);
    (void)leader_but(lost);
    network.heal();
  }
  all_go_on();
  for (const auto& c : clients) c->stop();
  REQUIRE_FALSE(barrier_error(*maps[0]));
  for (const auto& c : clients) c->check(maps[0]->snapshot());
  maps.clear();
}
