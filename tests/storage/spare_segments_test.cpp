// The next segment of a log is made beforehand, in small durable steps, and never in the way of a write.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "test_log.hpp"

using namespace confman_test;
using confman::log_options;
using confman::detail::preparation;

namespace {

log_options large_segments() {
  log_options options = small_options();
  options.segment_bytes = 1 << 16;
  return options;
}

std::uint64_t bytes_of(const crash_file_system& fs, const std::string& path) {
  const disk_image all = fs.image();
  const auto found = all.find(path);
  return found == all.end() ? 0 : found->second.size();
}

struct log_of_large_segments : log_disk {
  test_log log = open_log(fs, large_segments());
};

const std::string first_spare = "data/spare-0000000000000002";

}  // namespace

TEST_CASE_FIXTURE(
    log_of_large_segments,
    "a segment is made in small steps, each synced, and survives a loss of power as far as it is") {
  CHECK(log.wants_preparation());
  for (std::uint64_t step = 1; step < 64; ++step) {
    const std::uint64_t syncs = fs.syncs;
    CHECK(log.prepare() == preparation::ahead);
    CHECK(fs.syncs == syncs + 1);
    CHECK(bytes_of(fs, first_spare) == step * 1024);
  }
  CHECK(log.prepare() == preparation::nothing_to_do);
  CHECK(bytes_of(fs, first_spare) == 1 << 16);
  CHECK_FALSE(log.wants_preparation());
  const std::uint64_t effects = fs.effects;
  CHECK(log.prepare() == preparation::nothing_to_do);
  CHECK(fs.effects == effects);
}

TEST_CASE_FIXTURE(log_of_large_segments,
                  "the preparation says that it is behind as long as the log grows faster") {
  REQUIRE_FALSE(log.append(model.batch({std::string(20000, 'a')})));
  std::uint64_t steps = 1;
  while (log.prepare() == preparation::behind) ++steps;
  CHECK(steps * 1024 >= 25000);
  CHECK(steps * 1024 <= 27000);
}

TEST_CASE_FIXTURE(log_of_large_segments,
                  "an append fills nothing, and a change of segment takes what was prepared") {
  while (log.wants_preparation()) (void)log.prepare();
  const std::uint64_t before = fs.effects;
  write(log, model.batch({std::string(40000, 'a')}));
  CHECK(fs.effects == before + 2);  // one write, one sync
  REQUIRE_FALSE(log.append(model.batch({std::string(40000, 'b')})));
  CHECK(log.segment_count() == 2);
  // The header, the file's name and the seal, each made durable, and the batch.
  CHECK(fs.effects <= before + 12);
}

TEST_CASE_FIXTURE(log_of_large_segments, "a segment that a batch waits for is made in few steps") {
  write(log, model.batch({std::string(40000, 'a')}));
  const std::uint64_t syncs = fs.syncs;
  REQUIRE_FALSE(log.append(model.batch({std::string(40000, 'b')})));
  CHECK(log.segment_count() == 2);
  CHECK(fs.syncs <= syncs + 4 + 2);  // the header and the seal, too
}

TEST_CASE_FIXTURE(
    log_of_large_segments,
    "a disk without room for the next segment is asked once, and the log goes on until it needs it") {
  fs.space = (1 << 16) + 10000;
  while (log.prepare() != preparation::nothing_to_do) continue;
  CHECK_FALSE(log.wants_preparation());
  CHECK(bytes_of(fs, first_spare) == 0);  // given back
  write(log, model.batch({std::string(40000, 'a')}));
  fs.space = ~std::uint64_t{0};
  REQUIRE_FALSE(log.append(model.batch({std::string(40000, 'b')})));
  CHECK(log.segment_count() == 2);
  CHECK(log.wants_preparation());  // the one after it
}

TEST_CASE_FIXTURE(log_disk, "a sync of the next segment that fails costs that file alone") {
  {
    test_log log = open_log(fs, large_segments());
    write(log, model.batch({"kept"}));
    fs.failing_sync = 1;
    CHECK(log.prepare() == preparation::nothing_to_do);
    write(log, model.batch({std::string(65000, 'b')}));  // needs the next one
  }
  fs.lose_power([] { return false; });
  CHECK(reopened(fs, large_segments()) == model.now());
}

TEST_CASE_FIXTURE(log_disk, "a log under steady load with snapshots goes on in the files that it has") {
  log_options options = small_options();
  options.recycled_segments = 6;
  test_log log = open_log(fs, options);
  std::uint64_t filled = 0;
  for (int i = 1; i <= 400; ++i) {
    write(log, model.batch({std::string(400, 'a')}));
    while (log.wants_preparation()) filled += log.prepare() == preparation::nothing_to_do ? 1u : 0u;
    if (i % 30 == 0) REQUIRE_FALSE(log.release_before(log_index(static_cast<std::uint64_t>(i) - 5)));
  }
  CHECK(log.segment_count() <= 6);
  CHECK(filled <= 7);  // of some fifty
}

TEST_CASE_FIXTURE(log_disk, "freed segments are removed by the preparing thread, or by the next open") {
  log_options options = small_options();
  options.recycled_segments = 0;
  options.prepare_ahead = false;
  {
    test_log log = open_log(fs, options);
    log.prepare_beside();
    for (int i = 0; i < 40; ++i) write(log, model.batch({std::string(400, 'a')}));
    const std::size_t files = fs.image().size(), segments = log.segment_count();
    REQUIRE_FALSE(log.release_before(log_index(20)));
    const std::size_t freed = segments - log.segment_count();
    REQUIRE(freed >= 2);
    CHECK(fs.image().size() == files);
    for (std::size_t removed = 1; removed <= freed; ++removed) {
      CHECK(log.wants_preparation());
      CHECK(log.prepare() == (removed < freed ? preparation::ahead : preparation::nothing_to_do));
      CHECK(fs.image().size() == files - removed);
    }
    CHECK_FALSE(log.wants_preparation());
    REQUIRE_FALSE(log.release_before(log_index(40)));
    CHECK(log.wants_preparation());
  }
  const test_log log = open_log(fs, options);
  CHECK(log.last_index() == log_index(40));
  for (const auto& [path, bytes] : fs.image()) CHECK(path.find("spare-") == std::string::npos);
}

TEST_CASE("smaller segments leave the removal of the larger spare files to the preparing thread") {
  crash_file_system fs;
  REQUIRE_FALSE(fs.make_directory("data"));
  log_options options = large_segments();
  options.first_segment_bytes = 1 << 10;
  confman::detail::spare_segments<crash_file_system> spares(fs, "data", options);
  spares.defer_removals();
  spares.continue_after(options.segment_bytes);
  for (const char* const freed : {"data/log-1", "data/log-2", "data/log-3"}) {
    REQUIRE(fs.open_file(freed, confman::open_mode::create));
    REQUIRE_FALSE(spares.keep_or_remove(freed, options.segment_bytes));
  }
  spares.adapt(0, options.segment_bytes);
  REQUIRE(spares.next_bytes() == options.first_segment_bytes);
  CHECK(fs.image().size() == 3);

  SUBCASE("which replaces them") {
    while (spares.prepare() != preparation::nothing_to_do) {
    }
    REQUIRE(fs.image().size() == 1);
    CHECK(bytes_of(fs, *spares.take(options.first_segment_bytes)) == options.first_segment_bytes);
  }
  SUBCASE("and no segment reuses them meanwhile") {
    CHECK(bytes_of(fs, *spares.take(options.first_segment_bytes)) == options.first_segment_bytes);
    CHECK(fs.image().size() == 4);
  }
}
