// At a refusal, running and new processes take the same last known good value.
#include <doctest/doctest.h>

#include <cstdint>
#include <initializer_list>
#include <random>
#include <string>
#include <utility>

#include "unit/process/rig.hpp"

namespace process_test {
namespace {

struct limit_and_quota : test_process {
  const setting<int> limit{all, "/limit", -1};
  const setting<rate_limits> quota{all, "/quota", {}, {.check = check_rate_limits}};

  explicit limit_and_quota(map_state& of) : test_process(of) { start(); }
  [[nodiscard]] std::string values() const {
    return std::to_string(*limit) + ' ' + std::to_string(quota->rate) + '/' + std::to_string(quota->burst);
  }
};

struct declared_limits : map_with_a_write {
  limit_and_quota running{map};

  declared_limits() {
    declare_key(map, "/limit");
    declare_key(map, "/quota");
  }
  void commit(const transaction& t) {
    REQUIRE_FALSE(commit_published(map, t).code);
    running.settle();
  }
  // A null text erases its key.
  void write(std::initializer_list<std::pair<const char*, const char*>> changes) {
    transaction t;
    for (const auto& [key, text] : changes) text != nullptr ? t.put(key, text) : t.erase(key);
    commit(t);
  }
  void set(const char* key, const char* text) { write({{key, text}}); }
  // Returns the values of a process that starts from a snapshot, and so has no history in memory.
  [[nodiscard]] std::string restarted() const {
    map_state loaded;
    adopt(loaded, save(map));
    return limit_and_quota(loaded).values();
  }
  [[nodiscard]] std::string agreed() const {
    CHECK(restarted() == running.values());
    return running.values();
  }
};

}  // namespace

TEST_CASE_FIXTURE(declared_limits, "a restarted process has the newest value that passes") {
  set("/limit", "4");
  set("/limit", "5");
  const std::uint64_t good = map.revision();
  for (const char* const text : {"bad 1", "bad 1", "bad 2", "bad 3", "bad 4"}) {
    set("/limit", text);
    CHECK(agreed() == "5 3/9");
  }
  CHECK(running.row().exceptions.at(0).revision == good);
  set("/limit", "bad 5");  // No record passes now, so each process has its own last valid value.
  CHECK(running.values() == "5 3/9");
  CHECK(restarted() == "-1 3/9");
}

TEST_CASE_FIXTURE(declared_limits, "the last known good value is not taken from before an erase") {
  set("/limit", "5");
  set("/quota/rate", "5");
  write({{"/limit", nullptr}, {"/quota/rate", nullptr}});
  for (const char* const text : {"bad", "bad", "worse"}) {
    write({{"/limit", text}, {"/quota/rate", text}});
    CHECK(agreed() == "-1 3/9");
  }
}

TEST_CASE_FIXTURE(declared_limits, "a struct returns to fields that were in force together") {
  set("/quota/rate", "5");
  set("/quota/burst", "bad");  // This creates a key, which leaves no record.
  CHECK(agreed() == "-1 5/9");
  write({{"/quota/rate", "20"}, {"/quota/burst", "30"}});
  write({{"/quota/rate", "25"}, {"/quota/burst", "bad"}});
  CHECK(agreed() == "-1 20/30");
  set("/quota/burst", "40");
  write({{"/quota/burst", nullptr}});  // The default burst is below the rate.
  CHECK(agreed() == "-1 25/40");
  set("/quota/burst", "50");
  write({{"/quota/rate", "25"}, {"/quota/burst", "1"}});  // The rate is repeated.
  CHECK(agreed() == "-1 25/50");
  set("/quota/burst", "60");
  set("/quota", "{bad");
  CHECK(agreed() == "-1 25/60");
}

TEST_CASE_FIXTURE(declared_limits, "a process takes a last known good value that arrives after its key") {
  set("/limit", "5");
  set("/limit", "bad");
  map_with_a_write mirror;  // It has the same key at the same revision, but no records.
  while (mirror.map.revision() < map.revision()) write_plain(mirror.map, "/limit", "bad");
  limit_and_quota late(mirror.map);
  CHECK(*late.limit == -1);
  set("/other", "1");
  adopt(mirror.map, save(map));
  late.step();
  CHECK(*late.limit == 5);
}

TEST_CASE_FIXTURE(map_with_a_write, "without durable records a running process keeps its last valid value") {
  limit_and_quota running(map);
  for (const char* const text : {"4", "5", "bad"}) {
    write_plain(map, "/limit", text);
    write_plain(map, "/quota/rate", text);
    running.settle();
  }
  CHECK(running.values() == "5 5/9");
}

TEST_CASE("running and restarted processes agree after random writes") {
  for (std::uint32_t seed = 0; seed < 20; ++seed) {
    CAPTURE(seed);
    std::minstd_rand random(seed + 1);
    declared_limits cluster;
    std::string last_valid = cluster.running.values();
    int invalid = 0;
    for (int step = 0; step < 30; ++step) {
      CAPTURE(step);
      transaction t;
      for (const char* const key : {"/quota/rate", "/quota/burst"})
        if (const auto choice = random() % 8; choice == 0)
          t.erase(key);
        else if (choice < 5)
          t.put(key, choice == 1 ? "bad" : std::to_string(random() % 12));
      cluster.commit(t.put("/other", "1"));
      invalid = cluster.running.all.problems().empty() ? 0 : invalid + 1;
      if (invalid == 0) last_valid = cluster.running.values();
      CHECK(cluster.running.values() == last_valid);
      if (invalid < 4) CHECK(cluster.restarted() == last_valid);
    }
  }
}

}  // namespace process_test
