// When `confman sync` refreshes its file and runs its commands, without I/O.
#include <doctest/doctest.h>

#include <chrono>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "exit_code.hpp"
#include "files/sync_schedule.hpp"
#include "keys/txn_text.hpp"

namespace confman::cli::sync_tests {
namespace {

using namespace std::chrono_literals;
using step = sync_schedule::step;
using refresh_end = sync_schedule::refresh_end;
using moments = std::vector<int>;

// It follows a schedule as the command does. Times are milliseconds, and contents are numbers.
struct simulated_sync {
  explicit simulated_sync(bool owed = false) : schedule(200ms, owed) {}

  [[nodiscard]] sync_schedule::time_point clock() const {
    return sync_schedule::time_point(std::chrono::milliseconds(now));
  }
  void write() {
    ++stored;
    notified = true;
  }
  void refresh() {
    refreshes.push_back(now);
    refresh_end end = problem;
    if (problem == refresh_end::unchanged && std::exchange(in_file, stored) != stored)
      end = refresh_end::written;
    now += refresh_takes;
    schedule.refreshed(clock(), end);
  }
  void reload() {
    reloads.push_back(now);
    now += reload_takes;
    for (; writes_during_reload != 0; --writes_during_reload) write();
    if (reload_fails) return void(schedule.reload_failed(clock()));
    loaded = in_file;
    schedule.reloaded();
    if (reload_edits) edit();
  }
  void edit() {
    in_file = -1;
    edited = true;
  }
  void run_until(int end) {
    while (now < end) {
      if (std::exchange(notified, false)) schedule.changed(clock());
      const step next = schedule.next(clock());
      if (next == step::refresh) refresh();
      if (next == step::reload) reload();
      if (next == step::inspect) schedule.inspected(clock(), std::exchange(edited, false));
      if (next == step::wait) now += 10;
    }
  }

  sync_schedule schedule;
  int now = 0, stored = 0, in_file = 0, loaded = 0;
  int refresh_takes = 0, reload_takes = 0, writes_during_reload = 0;
  bool notified = false, edited = false, reload_fails = false, reload_edits = false;
  refresh_end problem = refresh_end::unchanged;
  moments refreshes, reloads;
};

TEST_CASE("cli sync: a file that is up to date is read once, and causes no reload") {
  simulated_sync s;
  s.run_until(100'000);
  CHECK(s.refreshes == moments{0});
  CHECK(s.reloads.empty());
}

TEST_CASE("cli sync: an owed reload runs once, also with new content or without a cluster") {
  for (const refresh_end problem : {refresh_end::unchanged, refresh_end::unavailable, refresh_end::failed})
    for (const int stored : {0, 1}) {
      simulated_sync s(true);
      s.problem = problem;
      s.stored = stored;
      s.run_until(100'000);
      CHECK(s.reloads == moments{0});
      CHECK(s.loaded == s.in_file);
    }
}

TEST_CASE("cli sync: a burst causes one reload, and an endless one delays it by five settle times") {
  simulated_sync s;
  for (int at = 1000; at <= 1300; at += 100) s.run_until(at), s.write();
  for (int at = 5000; at <= 7500; at += 150) s.run_until(at), s.write();
  s.run_until(20'000);
  CHECK(s.reloads == moments{1500, 6000, 7050, 7600});
  CHECK(s.loaded == s.stored);
}

TEST_CASE("cli sync: changes during a reload cause exactly one more") {
  simulated_sync s;
  s.stored = 1;
  s.reload_takes = 3000;
  s.writes_during_reload = 7;
  s.run_until(100'000);
  CHECK(s.reloads == moments{0, 3200});
  CHECK(s.loaded == 8);
}

TEST_CASE("cli sync: a failing reload backs off, and new content is tried at once") {
  simulated_sync s;
  s.stored = 1;
  s.reload_fails = true;
  s.run_until(100'000);
  CHECK(s.reloads == moments{0, 1000, 3000, 7000, 15'000, 31'000, 61'000, 91'000});
  s.reloads.clear();
  s.write();
  s.run_until(101'000);
  s.reload_fails = false;
  s.run_until(200'000);
  CHECK(s.reloads == moments{100'200, 101'200});
}

TEST_CASE("cli sync: a failing refresh backs off, unless keys change or the cluster is away") {
  simulated_sync s;
  s.problem = refresh_end::failed;
  s.run_until(8000);
  s.problem = refresh_end::unavailable;
  s.write();
  s.run_until(10'500);
  s.problem = refresh_end::unchanged;
  s.run_until(100'000);
  CHECK(s.refreshes == moments{0, 1000, 3000, 7000, 8200, 9200, 10'200, 11'200});
  CHECK(s.reloads == moments{11'200});
}

TEST_CASE("cli sync: slow refreshes and slow, failing reloads do not starve each other") {
  simulated_sync s(true);
  s.problem = refresh_end::unavailable;
  s.reload_fails = true;
  s.refresh_takes = s.reload_takes = 60'000;
  s.run_until(360'000);
  CHECK(s.refreshes == moments{0, 120'000, 240'000});
  CHECK(s.reloads == moments{60'000, 180'000, 300'000});
}

TEST_CASE("cli sync: a program that rewrites the file is reloaded ever less often") {
  simulated_sync s;
  s.reload_edits = true;
  s.edit();
  s.run_until(100'000);
  CHECK(s.reloads == moments{0, 0, 1000, 3000, 7000, 15'000, 31'000, 61'000, 91'000});
  s.reload_edits = false;
  s.run_until(200'000);
  s.edit();
  s.run_until(201'000);
  CHECK(s.in_file == s.stored);
}

TEST_CASE("cli sync: after any series of changes and failures the program has the newest content") {
  for (unsigned seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    const auto below = [&](unsigned limit) { return static_cast<int>(random() % limit); };
    simulated_sync s(below(2) == 0);
    for (int round = 0; round < 20; ++round) {
      if (below(2) == 0) s.write();
      if (below(8) == 0) s.edit();
      s.writes_during_reload = below(2);
      s.reload_fails = below(3) == 0;
      const int problem = below(4);
      s.problem = problem == 0   ? refresh_end::failed
                  : problem == 1 ? refresh_end::unavailable
                                 : refresh_end::unchanged;
      s.refresh_takes = below(500);
      s.reload_takes = below(2000);
      s.run_until(s.now + below(3000));
    }
    s.reload_fails = false;
    s.problem = refresh_end::unchanged;
    s.run_until(s.now + 45'000);
    REQUIRE(s.in_file == s.stored);
    REQUIRE(s.loaded == s.stored);
  }
}

TEST_CASE("cli sync: the check command is split into words, and must not need a shell") {
  CHECK(command_words_of(R"( jq -e  '.a | .b' "x y" C:\dir e f )", "--check") ==
        std::vector<std::string>{"jq", "-e", ".a | .b", "x y", "C:\\dir", "e", "f"});
  CHECK(command_words_of("x", "--check") == std::vector<std::string>{"x"});
  for (const char* wrong : {"", "  ", "a 'b", "a && b", "a > log"})
    CHECK_THROWS_AS((void)command_words_of(wrong, "--check"), command_error);
}

}  // namespace
}  // namespace confman::cli::sync_tests
