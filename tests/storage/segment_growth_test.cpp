// A growing log begins with a small segment, and doubles the size up to log_options::segment_bytes.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "test_log.hpp"

using namespace confman_test;

namespace {

using kibibytes = std::vector<std::size_t>;

confman::log_options growing_options() {
  confman::log_options options = small_options();
  options.first_segment_bytes = 2 << 10;
  options.segment_bytes = 24 << 10;
  return options;
}

kibibytes sizes_of(const crash_file_system& fs, const std::string& prefix) {
  kibibytes sizes;
  for (const auto& [path, bytes] : fs.image())
    if (path.starts_with("data/" + prefix)) sizes.push_back(bytes.size() >> 10);
  return sizes;
}

struct growth_fixture : log_disk {
  test_log open() { return open_checked(growing_options()); }
  static void prepare(test_log& log) {
    while (log.wants_preparation()) (void)log.prepare();
  }
  void write(test_log& log, std::size_t bytes = 500) {
    confman_test::write(log, model.batch({std::string(bytes, 'a')}));
  }
  void grow_to(test_log& log, std::size_t segments) {
    while (log.segment_count() < segments) {
      prepare(log);
      write(log);
    }
  }
};

// Writes the batches with `steps` steps of preparation before each. Returns how many were acknowledged.
std::size_t grow_until_crash(crash_file_system& fs, const std::vector<write_batch>& batches, int steps) {
  confman::recovered_log found;
  result<test_log> log = test_log::open(fs, "data", growing_options(), found);
  std::size_t done = 0;
  for (; log && done < batches.size(); ++done) {
    for (int i = 0; i < steps; ++i) (void)log->prepare();
    if (log->append(batches[done]) || log->sync()) break;
  }
  return done;
}

}  // namespace

TEST_CASE_FIXTURE(growth_fixture, "growth: each segment is twice as large as the last one, up to the limit") {
  test_log log = open();
  prepare(log);
  CHECK(sizes_of(fs, "log-") == kibibytes{2});
  CHECK(sizes_of(fs, "spare-") == kibibytes{4});
  grow_to(log, 6);
  CHECK(sizes_of(fs, "log-") == kibibytes{2, 4, 8, 16, 24, 24});
}

TEST_CASE_FIXTURE(growth_fixture, "growth: it continues after a restart, and other options open the log") {
  for (std::size_t segments = 2; segments <= 3; ++segments) {
    test_log log = open();
    grow_to(log, segments);
  }
  {
    test_log fixed = open_checked();
    grow_to(fixed, 4);
  }
  test_log log = open();
  grow_to(log, 5);
  CHECK(sizes_of(fs, "log-") == kibibytes{2, 4, 8, 4, 8});
}

TEST_CASE_FIXTURE(growth_fixture, "growth: only segments of the full size are kept for reuse") {
  test_log log = open();
  grow_to(log, 3);
  REQUIRE_FALSE(log.release_before(log.last_index()));
  CHECK(sizes_of(fs, "log-") == kibibytes{8});
  CHECK(sizes_of(fs, "spare-").empty());
  grow_to(log, 4);
  REQUIRE_FALSE(log.release_before(log.last_index()));
  CHECK(sizes_of(fs, "log-") == kibibytes{24});
  CHECK(sizes_of(fs, "spare-") == kibibytes{24});
}

TEST_CASE_FIXTURE(growth_fixture,
                  "growth: a large batch gets its own segment, and the spare one is used next") {
  test_log log = open();
  prepare(log);
  write(log, 10 << 10);
  write(log);
  CHECK(sizes_of(fs, "log-") == kibibytes{2, 10, 4});
}

TEST_CASE_FIXTURE(growth_fixture, "growth: the preparation keeps pace with a segment of half its size") {
  test_log log = open();
  grow_to(log, 3);
  write(log, 3000);  // About half of 8 KiB is now written.
  while (log.prepare() == confman::detail::preparation::behind) continue;
  CHECK(sizes_of(fs, "spare-") == kibibytes{10});
}

TEST_CASE_FIXTURE(growth_fixture, "growth: an append that overtakes the preparation fills nothing") {
  test_log log = open();
  for (int i = 0; i < 100; ++i) {
    if (i % 7 == 0) (void)log.prepare();
    const std::uint64_t syncs = fs.syncs;
    write(log);
    CHECK(fs.syncs <= syncs + 3);  // These are for the header, the seal and the batch.
  }
  CHECK(sizes_of(fs, "log-") == kibibytes{2, 4, 8, 16, 24, 24});
}

TEST_CASE("growth: an invalid first size is refused") {
  for (const std::uint64_t first : {8u, 2049u}) {
    confman::log_options options = growing_options();
    options.first_segment_bytes = first;
    crash_file_system fs;
    CHECK(mentions(refusal(fs, errc::bad_option, options), "first_segment_bytes"));
  }
}

TEST_CASE("growth: a power loss at any effect loses no acknowledged batch") {
  log_model model;
  std::vector<write_batch> batches(24);
  for (write_batch& batch : batches) batch = model.batch({std::string(1300, 'a')});
  // The next segment is never begun, always incomplete, or always ready.
  for (const int steps : {0, 1, 8}) {
    crash_file_system whole;
    REQUIRE(grow_until_crash(whole, batches, steps) == batches.size());
    REQUIRE(sizes_of(whole, "log-") == kibibytes{2, 4, 8, 16, 24});
    for (std::uint64_t at = 1; at <= whole.effects; ++at)
      for (unsigned survivors = 0; survivors < 4; ++survivors) {  // none, every other one (twice), all
        INFO("steps " << steps << ", effect " << at << ", survivors " << survivors);
        crash_file_system fs;
        fs.dies_at = at;
        const std::size_t acknowledged = grow_until_crash(fs, batches, steps);
        fs.lose_power(surviving(survivors));
        const content found = reopened(fs, growing_options());
        REQUIRE((found.entries.size() == acknowledged || found.entries.size() == acknowledged + 1));
        REQUIRE(found == model.history()[found.entries.size()]);
      }
  }
}
