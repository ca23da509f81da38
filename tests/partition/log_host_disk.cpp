// A host's data directory: maps come back from snapshots and the log; snapshots of many groups side by side.
#include "confman/detail/core/configuration_log.hpp"
#include "confman/detail/partition/log/host_disk.hpp"
#include "lib/effort.hpp"
#include "log_model.hpp"

namespace confman_test::shared {
namespace {

using test_disk = host_disk<crash_file_system>;

// Does with a disk what the groups of a host do. Entry n of a group puts the key "/n".
struct disk_user {
  failure open() {
    disk.reset();
    host_disk_options options;
    options.log = options_with(2048);
    options.log.committed_bytes = committed_bytes;
    options.on_applied = [this](group_id, const entry&, const apply_result&) { ++executed; };
    auto opened = test_disk::open(fs, "data", options, cancelled, found);
    if (opened) disk = *std::move(opened);
    return opened.error();
  }
  failure write(host_write steps) {
    return std::get<disk_written>(disk->run(disk_job(std::move(steps)))).error;
  }
  template <class Answer, class Job>
  Answer ask(const replica_id& id, Job job) {
    return std::get<Answer>(disk->run(snapshot_job{id, std::move(job)}).what);
  }

  failure create(group_id group) {
    maps[group] = std::make_shared<map_state>();
    return write({model.create(group)});
  }
  // The entry is said to be committed.
  failure put(group_id group) {
    replica_model& r = model.replicas.at(group);
    const std::string key = "/" + std::to_string((r.last() + 1).value());
    const std::string value = value_of(model.id(group));
    command_view command;
    command.kind = command_kind::put;
    command.key = key;
    command.value = value;
    replica_write step = model.append(group, encode(command).view());
    step.batch.state = r.state = {term_t(1), {}, r.last()};
    (void)maps[group]->apply(r.entries.back());
    maps[group]->publish();
    return write({step});
  }
  result<snapshot_file> take(group_id group) {
    snapshot_meta meta;
    meta.at = model.replicas.at(group).end().at;
    meta.hash = model.replicas.at(group).end().hash;
    meta.members.incoming = {{node_id(1), incarnation_id(9), "a:1", 1}};
    return ask<snapshot_answer::taken>(model.id(group), snapshot_job::take{maps[group]->capture(), meta})
        .outcome;
  }
  failure compact(group_id group) {
    const result<snapshot_file> file = take(group);
    if (!file) return file.error();
    if (failure f =
            ask<snapshot_answer::settled>(model.id(group), snapshot_job::settle{*file, true, {}}).error)
      return f;
    replica_write step{action::write, model.id(group), {}};
    step.batch.release_before = file->at.index;
    return write({step});
  }
  failure drop(group_id group) {
    const replica_id id = model.id(group);
    if (failure f = write({model.drop(group)})) return f;
    return ask<snapshot_answer::removed>(id, snapshot_job::remove{}).error;
  }

  [[nodiscard]] static std::string value_of(const replica_id& id) {
    return std::to_string(id.group.value()) + '/' + std::to_string(id.generation) + std::string(100, '.');
  }
  [[nodiscard]] std::vector<std::string> files_of(const std::string& prefix) const {
    std::vector<std::string> names = *fs->list_directory("data");
    std::erase_if(names, [&](const std::string& name) { return !name.starts_with(prefix); });
    return names;
  }

  std::shared_ptr<crash_file_system> fs = std::make_shared<crash_file_system>();
  std::atomic<bool> cancelled{false};
  std::size_t committed_bytes = 0;
  std::unique_ptr<test_disk> disk;
  recovered_host found;
  std::size_t executed = 0;
  host_model model;
  std::map<group_id, std::shared_ptr<map_state>> maps;
};

// The map has exactly the keys of the entries before those that were kept, or of its snapshot.
void check_map(const recovered_replica& r) {
  const log_index in_snapshot = r.log.snapshot ? r.log.snapshot->at.index : log_index();
  const log_index applied = std::max(in_snapshot, r.log.before().at.index);
  REQUIRE(r.map->applied().index == applied);
  REQUIRE(r.since.count == applied - in_snapshot);
  const map_snapshot keys = r.map->capture().keys();
  REQUIRE(keys.size() == applied.value());
  for (std::uint64_t n = 1; n <= applied.value(); ++n)
    REQUIRE(keys.get("/" + std::to_string(n))->value() == disk_user::value_of(r.id));
}

const group_id group_1(1), group_11(11);  // the name of one begins like the other's

TEST_CASE("host disk: a start gives each group its map, and keeps few entries in memory") {
  disk_user u;
  REQUIRE_FALSE(u.open());
  CHECK(u.found.replicas.empty());
  for (const group_id g : {group_1, group_11}) REQUIRE_FALSE(u.create(g));
  for (int i = 1; i <= 30; ++i) {
    for (const group_id g : {group_1, group_11}) REQUIRE_FALSE(u.put(g));
    if (i == 10) REQUIRE_FALSE(u.compact(group_1));
  }
  REQUIRE_FALSE(u.write({u.model.append(group_1, "not committed")}));
  std::size_t kept = 1;
  SUBCASE("none beyond the last committed one") {}
  SUBCASE("some") {
    u.committed_bytes = 1000, kept = 4;
  }
  SUBCASE("all") {
    u.committed_bytes = 1 << 20, kept = 30;
  }
  REQUIRE_FALSE(u.open());
  CHECK(u.found.boot == 2);
  REQUIRE(u.found.replicas.size() == 2);
  const recovered_replica &a = u.found.replicas[0], &b = u.found.replicas[1];
  for (const recovered_replica& r : u.found.replicas) {
    check_map(r);
    CHECK(r.log.end() == u.model.replicas[r.id.group].end());
    CHECK(r.log.state == u.model.replicas[r.id.group].state);
  }
  CHECK(a.newest->at.index == log_index(10));
  CHECK(a.log.base == version{term_t(1), log_index(9)});
  CHECK(a.log.entries.size() == std::min<std::size_t>(kept, 21) + 1);
  CHECK_FALSE(b.newest);
  CHECK(b.log.entries.size() == kept);
  CHECK(u.executed == a.since.count + b.since.count);
  const replica_fetch job{b.id, {node_id(2), log_index(1), log_index(30), 1 << 20}};
  CHECK(*std::get<disk_fetched>(u.disk->run(disk_job(job))).entries == u.model.replicas[group_11].entries);
}

TEST_CASE("host disk: terms and configurations of executed entries are known after a start") {
  disk_user u;
  REQUIRE_FALSE(u.open());
  REQUIRE_FALSE(u.create(group_1));
  replica_model& r = u.model.replicas[group_1];
  configuration members;
  members.incoming = {{node_id(1), incarnation_id(9), "a:1", 1}};
  replica_write step{action::write, u.model.id(group_1), {}};
  for (const std::uint64_t term : {1, 1, 4, 4, 5}) {
    r.state.term = term_t(term);
    step.batch.entries.push_back(r.last() == log_index(1)
                                     ? r.add(encode_configuration(members).view(), entry_type::configuration)
                                     : r.add("", entry_type::noop));
  }
  step.batch.state = hard_state{term_t(5), {}, log_index(5)};
  REQUIRE_FALSE(u.write({step}));
  REQUIRE_FALSE(u.open());
  const left_entries& left = u.found.replicas.at(0).log.left.value();
  CHECK(left.end.at == version{term_t(4), log_index(4)});
  CHECK(left.terms == std::vector<version>{{term_t(1), log_index(1)}, {term_t(4), log_index(3)}});
  CHECK(left.configurations == std::vector<entry>{r.entries[1]});
}

failure life_of_two_groups(disk_user& u, std::map<replica_id, log_index>& acknowledged) {
  if (failure f = u.open()) return f;
  for (int i = 0; i < 14; ++i) {
    const group_id g = i % 2 == 0 ? group_1 : group_11;
    if (i == 8) {
      acknowledged.erase(u.model.id(g));
      if (failure f = u.drop(g)) return f;
    }
    if (failure f = u.model.replicas.contains(g) ? failure() : u.create(g)) return f;
    if (failure f = u.put(g)) return f;
    acknowledged[u.model.id(g)] = u.model.replicas[g].last();
    if (failure f = i % 3 == 1 ? u.compact(g) : failure()) return f;
  }
  return {};
}

TEST_CASE("host disk: a crash at every effect of snapshots, a drop and a new replica") {
  bool finished = false;
  for (std::uint64_t effect = 1; !finished; effect += every_nth) {
    CAPTURE(effect);
    disk_user u;
    std::map<replica_id, log_index> acknowledged;
    u.fs->dies_at = effect;
    finished = !life_of_two_groups(u, acknowledged);
    u.disk.reset();
    std::mt19937_64 random(effect);
    u.fs->lose_power([&] { return random() % 2 == 0; });
    const failure f = u.open();
    REQUIRE_MESSAGE(!f, f.what);
    std::size_t owned_files = 0;
    for (const recovered_replica& r : u.found.replicas) {
      check_map(r);
      REQUIRE(r.log.end().at.index >= acknowledged[r.id]);
      acknowledged.erase(r.id);
      owned_files +=
          u.files_of("group-" + std::to_string(r.id.group.value()) + '-' + std::to_string(r.id.generation))
              .size();
    }
    REQUIRE(acknowledged.empty());
    REQUIRE(u.files_of("group-").size() == owned_files);
  }
}

TEST_CASE("host disk: snapshots of two groups are received side by side") {
  disk_user from, to;
  std::map<group_id, snapshot_file> files;
  for (disk_user* u : {&from, &to}) REQUIRE_FALSE(u->open());
  for (const group_id g : {group_1, group_11}) {
    for (disk_user* u : {&from, &to}) REQUIRE_FALSE(u->create(g));
    for (int i = 0; i < 5; ++i) REQUIRE_FALSE(from.put(g));
    files[g] = *from.take(g);
  }
  for (const bool second_half : {false, true})
    for (const auto& [g, file] : files) {
      const std::uint64_t offset = second_half ? file.bytes / 2 : 0;
      const piece_read piece{node_id(2), file, offset, second_half ? file.bytes - offset : file.bytes / 2};
      const shared_bytes bytes = *from.ask<snapshot_answer::read>(from.model.id(g), piece).bytes;
      const auto got =
          to.ask<snapshot_answer::received>(to.model.id(g), piece_write{node_id(3), file, offset, bytes});
      CHECK(got.from == node_id(3));
      CHECK(got.outcome->loaded.has_value() == second_half);
    }
  REQUIRE_FALSE(to.open());
  for (const recovered_replica& r : to.found.replicas) {
    CHECK(r.newest == files[r.id.group]);
    check_map(r);
  }
  REQUIRE_FALSE(to.drop(group_1));
  CHECK(to.files_of("group-").size() == 2);  // These are the snapshot and its summary of erasures.
  CHECK(to.files_of("group-11-").size() == 2);
}

TEST_CASE("host disk: a start is refused if a group's snapshot doesn't go with its log") {
  disk_user u;
  REQUIRE_FALSE(u.open());
  REQUIRE_FALSE(u.create(group_11));
  for (int i = 0; i < 5; ++i) REQUIRE_FALSE(u.put(group_11));
  REQUIRE_FALSE(u.compact(group_11));
  const std::string path = "data/" + u.files_of("group-").at(0);
  errc expected = errc::log_damaged;
  SUBCASE("it is gone") {
    REQUIRE_FALSE(u.fs->remove(path));
  }
  SUBCASE("it is damaged") {
    auto file = u.fs->open_file(path, open_mode::existing);
    REQUIRE_FALSE(u.fs->zero_fill(*file, *u.fs->size(*file) / 2, 16));
    expected = errc::snapshot_damaged;
  }
  SUBCASE("it is of another log") {
    entry& last = u.model.replicas[group_11].entries.back();
    const chain_hash good = std::exchange(last.hash, chain_hash(1));
    REQUIRE(u.take(group_11));
    last.hash = good;
    expected = errc::log_diverged;
  }
  for (int i = 0; i < 5; ++i) REQUIRE_FALSE(u.put(group_11));
  const failure f = u.open();
  CHECK(f.code == expected);
  CHECK(f.what.starts_with("group 11 in data: "));
}

TEST_CASE("host disk: a start checks each group's hash chain, and can be given up") {
  disk_user u;
  REQUIRE_FALSE(u.open());
  REQUIRE_FALSE(u.create(group_1));
  replica_write step = u.model.append(group_1, "x");
  step.batch.entries[0].payload = shared_bytes::copy("y");
  REQUIRE_FALSE(u.write({step}));
  CHECK(u.open().code == errc::log_damaged);
  u.cancelled = true;
  CHECK(u.open().code == errc::stopped);
}

}  // namespace
}  // namespace confman_test::shared
