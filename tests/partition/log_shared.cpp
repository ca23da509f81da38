// The shared log: its cost, its size, reads, replicas that come and go, and what it refuses.
#include "lib/check_failure.hpp"
#include "log_model.hpp"

namespace confman_test::shared {
namespace {

struct fresh_log {
  explicit fresh_log(std::uint64_t groups, std::uint64_t segment = 4096)
      : segment_bytes(segment), log(*open_log(fs, segment)) {
    host_write steps;
    for (std::uint64_t g = 1; g <= groups; ++g) steps.push_back(model.create(group_id(g)));
    write(steps);
  }
  void write(const host_write& steps) { must_write(*log, steps); }
  void restart_and_compare() {
    log.reset();
    fs.lose_power([] { return false; });
    log.emplace(*open_log(fs, segment_bytes));
    CHECK(content_of(*log) == model.replicas);
  }
  [[nodiscard]] std::uint64_t stored() const { return log->inner().stored_bytes(); }

  crash_file_system fs;
  std::uint64_t segment_bytes;
  std::optional<test_log> log;
  host_model model;
};

const group_id one(1), two(2);

TEST_CASE("shared log: a round of 64 groups is one write and one sync") {
  fresh_log t(64, 64 << 10);
  host_write steps;
  for (std::uint64_t g = 1; g <= 64; ++g) steps.push_back(t.model.append(group_id(g), std::string(40, 'x')));
  const std::uint64_t writes = t.fs.writes, syncs = t.fs.syncs, bytes = t.stored();
  t.write(steps);
  CHECK(t.fs.writes - writes == 1);
  CHECK(t.fs.syncs - syncs == 1);
  CHECK(t.stored() - bytes < 64 * (40 + 50));
  t.restart_and_compare();
}

TEST_CASE("shared log: idle groups don't keep a busy one's log on the disk") {
  fresh_log t(20);
  for (int round = 0; round < 3; ++round)
    for (std::uint64_t g = 2; g < 19; ++g) t.write({t.model.append(group_id(g), std::string(50, 'i'))});
  const std::uint64_t needed = 17 * 3 * (50 + 83) + 11 * (300 + 83) + 20 * 74;  // entries, summaries
  std::uint64_t most = 0;
  for (int i = 0; i < 1500; ++i) {
    t.write({t.model.append(one, std::string(300, 'b'), 10)});
    most = std::max(most, t.stored());
    if (i % 400 == 0) t.restart_and_compare();
  }
  CHECK(most < 5 * needed + 4 * t.segment_bytes);  // eight times as much was written
  t.restart_and_compare();
}

TEST_CASE("shared log: the copying catches up with a group that is written all the time") {
  fresh_log t(2);
  for (int i = 0; i < 600; ++i)
    t.write({t.model.append(one, std::string(900, 'b'), 1), t.model.append(two, "never released")});
  CHECK(t.stored() < 5 * (600 * (14 + 83) + 2000) + 4 * t.segment_bytes);
  t.restart_and_compare();
}

TEST_CASE("shared log: what happens to a replica while it is half copied") {
  fresh_log t(2);
  for (int i = 0; i < 100; ++i) t.write({t.model.append(two, std::string(100, 'o'))});
  const auto write_until = [&t](auto&& done) {
    for (int i = 0; !done(t.log->replicas().at(two)); ++i) {
      REQUIRE(i < 2000);
      t.write({t.model.append(one, std::string(100, 'b'), 1)});
    }
  };
  write_until([](const auto& stored) { return stored.copies.all().size() >= 20; });
  replica_model& r = t.model.replicas[two];
  replica_write step{action::write, t.model.id(two), {}};
  SUBCASE("entries that are copied already are replaced") {
    step.batch.truncate_from = log_index(10);
    r.entries.resize(9);
    step.batch.entries = {r.add("new")};
  }
  SUBCASE("some of them are released") {
    r.release_before(*(step.batch.release_before = log_index(10)));
  }
  SUBCASE("all of them are released") {
    r.release_before(*(step.batch.release_before = log_index(90)));
  }
  SUBCASE("it is reset") {
    step.batch.reset = r.base = {{term_t(1), log_index(5)}, chain_hash(6)};
    r.entries.clear();
    step.batch.entries = {r.add("new")};
  }
  SUBCASE("it is dropped and comes back") {
    t.write({t.model.drop(two), t.model.create(two)});
    step = t.model.append(two, "new");
  }
  SUBCASE("the host restarts") {
    t.restart_and_compare();
  }
  t.write({step});
  const std::uint64_t old = t.log->replicas().at(two).oldest();
  write_until([old](const auto& stored) { return stored.oldest() > old; });
  CHECK(content_of(*t.log) == t.model.replicas);
  t.restart_and_compare();
}

TEST_CASE("shared log: groups that release at the same pace are not copied") {
  fresh_log t(8);
  for (std::size_t i = 1; i <= 200; ++i) {
    host_write steps;
    for (std::size_t g = 1; g <= 8; ++g)
      steps.push_back(t.model.append(group_id(g), std::string(200, 'b'), (i + 5 * g) % 40 == 0 ? 8 : 1000));
    t.write(steps);
    for (const auto& [group, stored] : t.log->replicas()) REQUIRE_FALSE(stored.moving);
  }
}

TEST_CASE("shared log: upkeep frees what a dropped replica has left, and comes to an end") {
  fresh_log t(2);
  t.write({t.model.append(two, "old")});
  for (int i = 0; i < 200; ++i) t.write({t.model.append(one, std::string(1000, 'b'))});
  t.write({t.model.drop(one)});
  CHECK(t.stored() > 200'000);
  for (int steps = 0; *t.log->maintain(); ++steps) REQUIRE(steps < 1000);
  CHECK(t.stored() <= 2 * t.segment_bytes);
  t.restart_and_compare();
}

TEST_CASE("shared log: a replica that comes back has nothing of the old one") {
  fresh_log t(2);
  replica_write vote = t.model.append(one, "old");
  vote.batch.state = hard_state{term_t(5), node_id(2), log_index(1)};
  const replica_id old = t.model.id(one);
  t.write({vote, t.model.append(two, "other"), t.model.drop(one), t.model.create(one)});
  t.restart_and_compare();
  t.write({t.model.append(one, "new")});
  CHECK(t.log->read(old, log_index(1), log_index(1), 1000).error().code == errc::compacted);
  CHECK(t.log->read(t.model.id(one), log_index(1), log_index(1), 1000)->at(0).payload.view() == "new");
}

TEST_CASE("shared log: a read keeps to its bounds") {
  fresh_log t(2, 1 << 20);
  for (int i = 0; i < 10; ++i)
    t.write({t.model.append(one, std::string(100, 'a'), 8), t.model.append(two, "b")});
  const auto read = [&](std::uint64_t from, std::uint64_t last, std::size_t bytes) {
    return t.log->read(t.model.id(one), log_index(from), log_index(last), bytes);
  };
  CHECK(read(2, 10, 1 << 20).error().code == errc::compacted);
  CHECK(*read(3, 99, 1 << 20) == t.model.replicas[one].entries);
  CHECK(read(3, 10, 0)->size() == 1);
  CHECK(read(3, 10, 3 * (100 + sizeof(entry)))->size() == 3);
  CHECK(read(11, 12, 1 << 20)->empty());
  SUBCASE("entries that lie far apart come a few at a time") {
    for (int i = 0; i < 80; ++i)
      t.write({t.model.append(one, "a"), t.model.append(two, std::string(70'000, 'b'))});
    const std::size_t got = read(11, 90, 1 << 20)->size();
    CHECK((got > 1 && got < 80));
  }
}

TEST_CASE("shared log: entries larger than a block or a segment") {
  fresh_log t(2);
  replica_write step{action::write, t.model.id(one), {}};
  for (const std::size_t bytes : {10, 20'000, 0, 900, 900, 5000})
    step.batch.entries.push_back(t.model.replicas[one].add(std::string(bytes, 'x')));
  t.write({t.model.append(two, "before"), step, t.model.append(two, "behind")});
  CHECK(*t.log->read(t.model.id(one), log_index(1), log_index(6), 1 << 20) == step.batch.entries);
  t.restart_and_compare();
}

TEST_CASE("shared log: a step that doesn't continue its replica's log stops it, and nothing is written") {
  fresh_log t(1);
  t.write({t.model.append(one, "a"), t.model.append(one, "b", 1)});
  host_model later = t.model;
  const replica_write good = later.append(one, "c");
  replica_write bad = later.append(one, "d");
  SUBCASE("a gap") {
    bad.batch.entries[0].index = log_index(5);
  }
  SUBCASE("another generation") {
    ++bad.replica.generation;
  }
  SUBCASE("another group") {
    bad.replica.group = two;
  }
  SUBCASE("a second replica") {
    bad = {action::create, {one, 9}, {}};
  }
  SUBCASE("a truncation of what was released") {
    bad.batch = {{}, log_index(1), {}, {}, {}, {}};
  }
  SUBCASE("a truncation behind the end") {
    bad.batch = {{}, log_index(5), {}, {}, {}, {}};
  }
  check_failure(t.log->append({good, bad}), errc::storage_failed, "this is a bug");
  CHECK(t.log->append({}));
  CHECK(t.log->sync());
  CHECK_FALSE(t.log->maintain());
  t.restart_and_compare();
}

TEST_CASE("shared log: a turned bit is refused, or harmless") {
  fresh_log t(0, 1024);
  std::mt19937_64 random(5);
  for (int i = 0; i < 60; ++i) t.write(t.model.any_write(random));
  t.restart_and_compare();  // which notes that the last write was synced
  const disk_image image = t.fs.image();
  int refused = 0;
  for (const auto& [path, bytes] : image)
    for (std::size_t at = 0; at < bytes.size() && path.starts_with("data/log-"); at += 97) {
      disk_image hurt = image;
      hurt[path][at] ^= 4;
      crash_file_system fs(hurt);
      result<test_log> log = open_log(fs, 1024);
      if (log) {
        REQUIRE(content_of(*log) == t.model.replicas);
        continue;
      }
      ++refused;
      REQUIRE_MESSAGE(log.error().code == errc::log_damaged, log.error().what);
      REQUIRE(fs.image() == hurt);
    }
  CHECK(refused > 20);
}

TEST_CASE("shared log: damage that the copying meets is not copied") {
  fresh_log t(2);
  t.write({t.model.append(two, "precious")});
  auto file = t.fs.open_file("data/" + log_format::numbered_name("log-", 1), open_mode::existing);
  const std::string_view rot = "P";
  REQUIRE_FALSE(t.fs.write(
      *file, t.fs.image().at("data/" + log_format::numbered_name("log-", 1)).find("precious"), {&rot, 1}));
  CHECK(t.log->read(t.model.id(two), log_index(1), log_index(1), 100).error().code == errc::log_damaged);
  for (int i = 0; i < 200; ++i) t.write({t.model.append(one, std::string(300, 'b'), 1)});
  CHECK(t.log->read(t.model.id(two), log_index(1), log_index(1), 100).error().code == errc::log_damaged);
  crash_file_system restarted(t.fs.image());
  CHECK(open_log(restarted, 4096).error().code == errc::log_damaged);
}

TEST_CASE("shared log: it stops if the copying can't read old entries") {
  fresh_log t(2);
  t.write({t.model.append(two, "precious")});
  t.fs.unreadable = "data/" + log_format::numbered_name("log-", 1);
  failure error;
  for (int i = 0; i < 200 && !error; ++i) {
    error = t.log->append({t.model.append(one, std::string(300, 'b'), 1)});
    if (!error) error = t.log->sync();
  }
  check_failure(error, errc::storage_failed, "log space can't be reclaimed");
}

TEST_CASE("shared log: it accepts no write after one has thrown") {
  fresh_log t(1);
  t.fs.dies_at = t.fs.effects + 1;
  t.fs.dying_write_lands = []() -> bool { throw std::bad_alloc(); };
  CHECK_THROWS_AS(t.write({host_model(t.model).append(one, "a")}), std::bad_alloc);
  check_failure(t.log->append({}), errc::storage_failed, "an earlier write threw an exception");
  t.restart_and_compare();
}

// The error of a start on a log that is sound itself, and has this block.
failure opening_with(const std::string& block) {
  crash_file_system fs;
  {
    log_options options = options_with(4096);
    options.group = all_groups;
    recovered_log found;
    auto beneath = confman::log<crash_file_system>::open(fs, "data", options, found);
    write_batch batch;
    batch.entries = {replica_model().add(block)};
    REQUIRE_FALSE(beneath->append(batch));
    REQUIRE_FALSE(beneath->sync());
  }
  return open_log(fs, 4096).error();
}

TEST_CASE("shared log: blocks with good checksums and bad content") {
  using shared_log_format::kind;
  replica_model r;
  const std::vector<entry> entries{r.add("abc"), r.add("")};
  const auto block = [&](std::optional<kind> summary, std::uint64_t first, bool base_known = true) {
    std::string bytes = "\1";
    if (summary) shared_log_format::encode(bytes, {*summary, one, {}, 0, {}, {0, {}, {}, base_known, {}}});
    shared_log_format::encode(bytes, {kind::entries, one, log_index(first), 2, {}, {}}, entries);
    return bytes;
  };
  const std::string good = block(kind::begin, 1);
  CHECK_FALSE(opening_with(good));
  CHECK(opening_with(block({}, 1)).code == errc::log_damaged);
  CHECK(opening_with(block(kind::begin, 2)).code == errc::log_damaged);
  CHECK(opening_with(block(kind::summary, 1, false)).code == errc::log_damaged);
  CHECK(opening_with(block(kind::begin, ~std::uint64_t{0})).code == errc::log_damaged);
  CHECK(opening_with("\2" + good.substr(1)).code == errc::format_unsupported);
  CHECK(opening_with(std::string(good).replace(5, 1, "\x09")).code == errc::format_unsupported);
  for (std::size_t length = 0; length < good.size(); ++length)
    if (length != 1 && length != 1 + shared_log_format::summary_bytes)
      REQUIRE(opening_with(good.substr(0, length)).code == errc::log_damaged);
  for (std::size_t at = 0; at < good.size(); ++at)
    if (const failure f = opening_with(std::string(good).replace(at, 1, "\xff")))
      REQUIRE((f.code == errc::log_damaged || f.code == errc::format_unsupported));
}

TEST_CASE("shared log: a config_map and a partitioned_map refuse each other's directory") {
  log_options single = options_with(4096);
  single.group = one;
  single.cluster = cluster_id(8);
  recovered_log found;
  crash_file_system fs;
  SUBCASE("the config_map was first") {
    REQUIRE(confman::log<crash_file_system>::open(fs, "data", single, found));
    check_failure(open_log(fs, 4096).error(), errc::wrong_cluster, "holds the data of a config_map");
  }
  SUBCASE("the partitioned_map was first") {
    REQUIRE(open_log(fs, 4096));
    check_failure(confman::log<crash_file_system>::open(fs, "data", single, found).error(),
                  errc::wrong_cluster, "holds the data of a partitioned_map");
  }
}

}  // namespace
}  // namespace confman_test::shared
