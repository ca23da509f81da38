// A group runs on the real log and snapshot files, on a simulated volume that fills up and is damaged.
#include <doctest/doctest.h>

#include <random>

#include "confman/detail/storage/log_upkeep.hpp"
#include "unit/group/group.hpp"

namespace confman::testing {
namespace {

constexpr std::uint64_t mebibyte = 1 << 20;
const std::string directory = "snapshots";  // fake_storage keeps its files there.

// This volume refuses a write that makes its files larger than its capacity.
struct volume : memory_file_system {
  std::uint64_t capacity = 1000 * mebibyte;
  std::uint64_t zeroed = 0;

  std::uint64_t used() {
    std::uint64_t bytes = 0;
    for (const std::string& name : names("")) {
      file opened = *open_file(name, open_mode::existing);
      bytes += *size(opened);
    }
    return bytes;
  }
  std::uint64_t free_bytes_for_confman() { return capacity - std::min(capacity, used()); }
  failure resize(file& f, std::uint64_t bytes) {
    if (bytes > *size(f) + free_bytes_for_confman()) return {errc::storage_failed, "no space left"};
    return memory_file_system::resize(f, bytes);
  }
  failure write(file& f, std::uint64_t offset, std::span<const std::string_view> pieces) {
    std::uint64_t end = offset;
    for (const std::string_view piece : pieces) end += piece.size();
    if (failure full = end > *size(f) ? resize(f, end) : failure()) return full;
    return memory_file_system::write(f, offset, pieces);
  }
  failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) {
    zeroed += bytes;
    const std::string zeros(bytes, '\0');
    return write(f, offset, std::array{std::string_view(zeros)});
  }

  std::vector<std::string> names(std::string_view prefix) {
    std::vector<std::string> all = *list_directory(directory);
    std::erase_if(all, [prefix](const std::string& name) { return !name.starts_with(prefix); });
    for (std::string& name : all) name.insert(0, directory + '/');
    return all;
  }
  std::string content(const std::string& path) {
    file opened = *open_file(path, open_mode::existing);
    std::string bytes(*size(opened), '\0');
    REQUIRE(read(opened, 0, bytes));
    return bytes;
  }
  void overwrite(const std::string& path, std::uint64_t offset, std::string_view bytes) {
    file opened = *open_file(path, open_mode::existing);
    REQUIRE_FALSE(write(opened, offset, {&bytes, 1}));
  }
  void flip_bit(const std::string& path, std::uint64_t draw) {
    const std::string bytes = content(path);
    const std::uint64_t offset = draw % bytes.find_last_not_of('\0');
    overwrite(path, offset, std::string(1, static_cast<char>(bytes[offset] ^ 1)));
  }
};

// This is a cluster of one, with the default options of a member.
class stored_member {
 public:
  explicit stored_member(std::uint64_t capacity = 1000 * mebibyte) {
    disk->capacity = capacity;
    REQUIRE_FALSE(restart());
  }

  // The process ends without any further write.
  failure restart() {
    recovered_log found;
    log_options options{cluster_id(7), node_id(1), group_id(1), incarnation_id(101)};
    options.segment_bytes = 64 * mebibyte;
    options.first_segment_bytes = 2 * mebibyte;
    auto opened = log<volume>::open(*disk, directory, options, found);
    if (!opened) return opened.error();
    log_ = std::make_unique<log<volume>>(*std::move(opened));
    upkeep = std::make_unique<log_upkeep<volume>>(*log_);
    snapshots_ = *snapshot_worker<volume>::open(disk, directory, {cluster_id(7), group_id(1)}, cancelled_);
    auto loaded = snapshots_->load_newest(!found.base.index);
    if (!loaded) return loaded.error();
    node = std::make_unique<driven>(1, 1);
    node->options.snapshots.small_log_bytes = node->options.raft.max_spare_bytes = small_log_bytes;
    node->options.snapshots.pause = 100;
    node->options.raft.boot = found.boot;
    std::optional<snapshot_file> newest;
    if (auto& snapshot = *loaded) {
      found.snapshot = snapshot->meta;
      newest = snapshot->file;
      node->map.adopt(std::move(snapshot->map));
    }
    if (failure wrong = check_recovered(found)) return wrong;
    node->g = std::make_unique<group>(node->options, node->bootstrap, std::move(found), node->observer,
                                      node->map, newest);
    wait();
    return {};
  }

  void put(const std::string& value) {
    test_write write("/k", value);
    node->g->submit(write);
    settle();
    REQUIRE_MESSAGE(write.ended_with({}), node->g->failed().what);
  }

  void take_snapshot() {
    test_cluster_operation operation(cluster_operation::action::snapshot);
    node->g->submit(operation);
    settle();
  }

  // Each step takes two seconds.
  void wait(int steps = 1) {
    for (int tick = 0; tick < 200 * steps; ++tick) {
      node->tick();
      if (tick % 200 == 199) inspect();
      settle();
    }
  }

  std::shared_ptr<volume> disk = std::make_shared<volume>();
  std::unique_ptr<log_upkeep<volume>> upkeep;
  std::unique_ptr<driven> node;
  disk_report report;
  int findings = 0;

 private:
  void inspect() {
    upkeep->verify();
    report = *upkeep->maintain({});
    findings += report.found ? 1 : 0;
    findings += node->g->follow_disk(report) ? 1 : 0;
  }

  void settle() {
    fake_storage& asked = node->storage;
    while (node->g->pump() || !asked.writes.empty() || !asked.takes.empty()) {
      for (const write_batch& batch : std::exchange(asked.writes, {})) {
        const failure error = log_->append(batch);
        node->g->persisted(batch.seq, error ? error : log_->sync());
      }
      for (fake_storage::taking& job : std::exchange(asked.takes, {})) {
        const result<snapshot_file> taken = snapshots_->take(std::move(job.state), job.meta);
        node->g->snapshot_taken(taken);
        if (taken) REQUIRE_FALSE(snapshots_->settle(*taken, true, {}));
      }
    }
    REQUIRE(log_->maintain());
    while (log_->prepare() != preparation::nothing_to_do) {
    }
  }

  std::atomic<bool> cancelled_{false};
  std::unique_ptr<log<volume>> log_;
  std::unique_ptr<snapshot_worker<volume>> snapshots_;
};

TEST_CASE("upkeep: disk and memory follow a small state, under steady writes and after a burst") {
  stored_member m;
  const std::string value(100'000, 'v');
  for (int i = 0; i < 400; ++i) {
    m.put(value);
    if (i % 4 == 0) m.wait();
    REQUIRE(m.disk->used() < 20 * mebibyte);
  }
  for (int i = 0; i < 600; ++i) m.put(value);
  CHECK(m.disk->used() > 60 * mebibyte);
  CHECK(m.node->g->core().log().bytes() <= small_log_bytes);
  m.wait(8);
  CHECK(m.disk->used() < 20 * mebibyte);
  CHECK(m.findings == 0);
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->value("/k") == value);
}

TEST_CASE("upkeep: recurring bursts reuse their segments, and the space returns after the last one") {
  stored_member m;
  const std::string value(100'000, 'v');
  const auto bursts = [&](int count, int writes) {
    for (int i = 1; i <= count * writes; ++i) {
      m.put(value);
      if (i % writes == 0) m.wait(4);
    }
  };
  bursts(20, 30);
  m.disk->zeroed = 0;
  bursts(20, 30);
  CHECK(m.disk->zeroed < 20 * mebibyte);
  bursts(2, 200);  // The log outgrows its spare files.
  m.wait(40);
  CHECK(m.disk->used() < 20 * mebibyte);
  CHECK(m.findings == 0);
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->value("/k") == value);
}

TEST_CASE("upkeep: a burst of writes does not fill a small volume") {
  stored_member m(30 * mebibyte);
  for (int i = 0; i < 60; ++i) m.put(std::string(1'000'000, 'v'));
  m.wait();
  CHECK_FALSE(m.report.is_low(m.node->g->state_bytes()));
}

TEST_CASE("upkeep: a spare file gives way to a write, and low space is reported") {
  stored_member m;
  m.disk->capacity = m.disk->used() + 4 * mebibyte;
  m.put(std::string(5 * mebibyte, 'v'));
  m.wait();
  CHECK(m.report.is_low(m.node->g->state_bytes()));
}

TEST_CASE("upkeep: a spare file gives way to a snapshot, and returns with the space") {
  stored_member m;
  m.put(std::string(100'000, 'v'));
  m.disk->capacity = m.disk->used();
  m.wait();
  m.take_snapshot();
  CHECK(m.disk->names("snapshot-0").size() == 1);
  m.disk->capacity += 100 * mebibyte;
  m.wait();
  CHECK(m.disk->names("spare-").size() == 1);
}

TEST_CASE("upkeep: a member starts on a volume without a free byte") {
  stored_member m;
  m.put("kept");
  m.disk->capacity = 0;
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->value("/k") == "kept");
}

TEST_CASE("upkeep: a log that has lost its end is refused") {
  stored_member m;
  m.put("acknowledged");
  const std::string segment = m.disk->names("log-").back();
  const std::size_t end = m.disk->content(segment).find("acknowledged");
  SUBCASE("after an orderly stop") {
    m.upkeep->record_end();
  }
  SUBCASE("after the crash of an idle member") {
    m.wait();
  }
  m.disk->overwrite(segment, end, std::string(4096, '\0'));
  CHECK(m.restart().code == errc::log_damaged);
}

TEST_CASE("upkeep: a flipped bit in any file is reported and repaired") {
  for (std::uint64_t seed = 0; seed < 18; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    stored_member m;
    std::string value;
    for (int i = 0; i < 6; ++i) {
      m.put(value.assign(1 + random() % 50'000, 'v'));
      if (i == (seed % 2 == 0 ? 3 : 5)) m.take_snapshot();
    }
    m.disk->flip_bit(m.disk->names(std::array{"log-", "snapshot-0", "identity"}.at(seed % 3)).at(0),
                     random());
    m.wait(8);
    CHECK(m.findings == 1);
    CHECK_FALSE(m.report.log_is_damaged);
    CHECK_FALSE(m.node->g->rewrites_snapshot());
    REQUIRE_FALSE(m.restart());
    CHECK(m.node->value("/k") == value);
  }
}

TEST_CASE("upkeep: a removed segment is replaced") {
  stored_member m;
  m.put("kept");
  REQUIRE_FALSE(m.disk->remove(m.disk->names("log-").at(0)));
  m.wait(4);
  CHECK(m.findings == 1);
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->value("/k") == "kept");
}

TEST_CASE("upkeep: a removed snapshot is replaced") {
  stored_member m;
  m.put("kept");
  m.take_snapshot();
  REQUIRE_FALSE(m.disk->remove(m.disk->names("snapshot-0").at(0)));
  m.wait(5);
  CHECK(m.findings == 1);
  CHECK(m.disk->names("snapshot-0").size() == 1);
}

TEST_CASE("upkeep: a damaged snapshot does not block a member whose log is complete") {
  stored_member m;
  const std::string value(10'000, 'v');
  m.put(value);
  m.take_snapshot();
  m.disk->flip_bit(m.disk->names("snapshot-0").at(0), 5000);
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->value("/k") == value);
  m.wait(3);
  CHECK(m.findings == 1);
}

TEST_CASE("snapshot worker: a file that was cut, replaced or removed under it is refused with the cause") {
  stored_member m;
  m.put("first");
  m.take_snapshot();
  const std::atomic<bool> never{false};
  const auto worker = *snapshot_worker<volume>::open(m.disk, directory, {cluster_id(7), group_id(1)}, never);
  const snapshot_info info = worker->store().all().at(0);
  const snapshot_file file{info.meta.at, info.digest, info.bytes};
  const auto says = [&](const failure& f, errc code, const char* cause) {
    CHECK(f.code == code);
    for (const char* part : {info.path.c_str(), cause})
      CHECK_MESSAGE(f.what.find(part) != std::string::npos, f.what);
  };
  REQUIRE(worker->read({node_id(2), file, 0, 10}));
  auto opened = *m.disk->open_file(info.path, open_mode::existing);
  REQUIRE_FALSE(m.disk->resize(opened, 15));
  says(worker->read({node_id(2), file, 10, 10}).error(), errc::snapshot_damaged, "truncated at offset 15");
  m.put("second");
  REQUIRE(worker->take(m.node->map.capture(), info.meta));  // The state is newer than its header.
  says(worker->read({node_id(2), file, 0, 10}).error(), errc::snapshot_damaged, "has changed on disk");
  says(worker->load_newest().error(), errc::snapshot_damaged, "its header and its data disagree");
  REQUIRE_FALSE(m.disk->remove(info.path));
  says(worker->settle(file, false, {}), errc::storage_failed, "no such file");
}

TEST_CASE("upkeep: an identity file from a backup repeats no boot count") {
  stored_member m;
  const std::string copy = m.disk->content(directory + "/identity");
  for (int i = 0; i < 2; ++i) REQUIRE_FALSE(m.restart());
  m.disk->overwrite(directory + "/identity", 0, copy);
  REQUIRE_FALSE(m.restart());
  CHECK(m.node->options.raft.boot == 4);
}

}  // namespace
}  // namespace confman::testing
