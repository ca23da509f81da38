// A log meets damage before the background verification has found it.
#include <set>

#include "partition/log_model.hpp"

namespace confman_test::shared {
namespace {

std::string oldest_segment(crash_file_system& fs) {
  const std::vector<std::string> names = *fs.list_directory("data");
  return "data/" + *std::set(names.begin(), names.end()).lower_bound("log-");
}

TEST_CASE("shared log: damage that the copying finds is reported and repaired") {
  const group_id quiet(1), busy(2);
  crash_file_system fs;
  host_model model;
  {
    test_log log = *open_log(fs, 4096);
    log_upkeep<crash_file_system> upkeep(log.inner());
    const auto keep_busy = [&](int writes) {
      for (int i = 0; i < writes; ++i) must_write(log, {model.append(busy, std::string(200, 'b'), 1)});
    };
    must_write(log, {model.create(quiet), model.create(busy), model.append(quiet, std::string(500, 'q'))});
    keep_busy(12);
    SUBCASE("an entry has changed") {
      auto segment = fs.open_file(oldest_segment(fs), open_mode::existing);
      REQUIRE_FALSE(
          fs.write(*segment, log_format::segment_header_bytes + 400, std::array{std::string_view("damage")}));
    }
    SUBCASE("its segment is missing") {
      REQUIRE_FALSE(fs.remove(oldest_segment(fs)));
    }
    keep_busy(200);
    const disk_report report = *upkeep.maintain({});
    CHECK(report.found.code == errc::log_damaged);
    CHECK(report.log_is_damaged);
    REQUIRE_FALSE(log.follow(report));
    must_write(log, {model.append(quiet, "after a snapshot", 0)});
    keep_busy(100);
    CHECK_FALSE(upkeep.maintain({})->log_is_damaged);
  }
  test_log reopened = *open_log(fs, 4096);
  CHECK(reopened.replicas().at(quiet).about.last == model.replicas.at(quiet).last());
}

TEST_CASE("log: a missing segment that has no needed entry does no harm") {
  crash_file_system fs;
  recovered_log found;
  const auto open = [&] {
    return confman::log<crash_file_system>::open(fs, "data", options_with(4096), found);
  };
  replica_model replica;
  {
    auto inner = *open();
    const auto write = [&inner](const write_batch& batch) {
      REQUIRE_FALSE(inner.append(batch));
      REQUIRE_FALSE(inner.sync());
    };
    write_batch batch;
    batch.state = replica.state = {term_t(1), {}, {}};
    SUBCASE("compaction reaches it first") {
      for (int i = 0; i < 10; ++i) {
        batch.entries = {replica.add(std::string(1000, 'v'))};
        write(batch);
      }
      REQUIRE_FALSE(fs.remove(oldest_segment(fs)));
      CHECK_FALSE(inner.release_before(replica.last()));
    }
    SUBCASE("the log is empty after a snapshot from the leader") {
      batch.reset = replica.base = {{term_t(1), log_index(7)}, chain_hash(1)};
      write(batch);
      REQUIRE_FALSE(fs.remove(oldest_segment(fs)));
      log_upkeep<crash_file_system> upkeep(inner);
      for (int step = 0; step < 3; ++step) {
        upkeep.verify();
        REQUIRE(upkeep.maintain({}));
      }
      CHECK_FALSE(upkeep.maintain({})->log_is_damaged);
    }
  }
  const auto reopened = open();
  REQUIRE_MESSAGE(reopened, reopened.error().what);
  CHECK(reopened->last_index() == replica.last());
}

}  // namespace
}  // namespace confman_test::shared
