// The set "partitions-moving": three hosts are killed during a move and during transactions across
// partitions.
#pragma once

#include <asio/detached.hpp>
#include <confman/partitioned_map.hpp>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "writing.hpp"

namespace moving {

inline constexpr std::uint32_t partitions = 3, replicas = 2;

// Appends a tag to `prefix` that puts the key into `partition`.
inline std::string key_in(const confman::partitioned_map& map, confman::partition_id partition,
                          const std::string& prefix) {
  for (int tag = 0;; ++tag) {
    std::string key = prefix + "{" + std::to_string(tag) + "}";
    if (map.partition_of(key) == partition) return key;
  }
}

// Commits transactions with one key in each partition, until the process ends. `mutex` guards `seen`.
[[noreturn]] inline void commit_for_ever(confman::partitioned_map& map, int writer, std::mutex& mutex) {
  for (int i = 0;; ++i) {
    const std::string group = "/groups/" + std::to_string(writer) + "/" + std::to_string(i) + "/";
    std::vector<std::string> keys;
    confman::transaction t;
    t.note("writer", "all partitions");
    std::unique_lock lock(mutex);
    for (confman::partition_id p = 0; p < partitions; ++p) {
      t.put(keys.emplace_back(key_in(map, p, group)), group);
      seen.maybe[keys.back()] = group;
    }
    lock.unlock();
    const confman::partitioned_commit_result done = map.commit(t);
    lock.lock();
    for (const std::string& key : keys) {
      write_result one;
      one.revision = done.versions.changes_of(map.partition_of(key));
      seen.put(key, group, one, "writer", "all partitions");
      seen.maybe.erase(key);
    }
  }
}

inline bool has_partial_snapshot(const std::string& directory) {
  std::error_code vanished;
  for (std::filesystem::recursive_directory_iterator file(directory, vanished), end; file != end;
       file.increment(vanished))
    if (file->path().extension() == ".part" && file->file_size(vanished) > 200'000 && !vanished) return true;
  return false;
}

inline std::unique_ptr<confman::partitioned_map> start(std::uint64_t id,
                                                       const std::map<std::uint64_t, place>& places) {
  confman::options o = options_of("moving", id, places);
  o.election_timeout = std::chrono::milliseconds(1000);  // an abandoned transaction stays for five of these
  // The new replica needs a snapshot, which arrives slowly.
  o.snapshot_log_bytes = 1 << 20;
  o.log_tail_bytes = o.log_cache_bytes = 1 << 10;
  o.snapshot_send_bytes_per_second = 100'000;
  auto host = std::make_unique<confman::partitioned_map>(
      o, confman::partitioning{.partitions = partitions, .replicas = replicas});
  if (const confman::failure bad = host->start()) job::fail("start: " + bad.what);
  return host;
}

}  // namespace moving

// Partition 0 is the home of every transaction, and host 3 has no replica of it. Partition 2 moves from host
// 1 to host 2. With so many writers the kill finds transactions in several phases. That is not certain,
// so open_data refuses a set without an open intent or a partly applied transaction.
inline void partitions_moving() {
  // A later version dials these addresses first. Checks that run beside it listen on 127.0.0.1 only.
  const std::map<std::uint64_t, place> places{
      {1, {"127.0.31.1:7401"}}, {2, {"127.0.31.2:7401"}}, {3, {"127.0.31.3:7401"}}};
  std::vector<std::unique_ptr<confman::partitioned_map>> hosts;
  hosts.reserve(places.size());
  for (const auto& [id, at] : places) hosts.push_back(moving::start(id, places));
  for (const auto& host : hosts)
    if (const confman::failure bad = host->wait_until_ready(std::chrono::seconds(40))) job::fail(bad.what);
  confman::partitioned_map& first = *hosts[0];
  job::expect(first.status().shards.shards[0].find(node_id(3)) == nullptr, "host 3 has partition 0");

  for (int i = 0; i < 60; ++i) {
    const std::string key = "/app/" + std::to_string(i % 20), value = text_of(key, 100 + i);
    i % 13 == 12 ? seen.erase(key, first.erase(key)) : seen.put(key, value, first.put(key, value));
  }
  for (int i = 0; i < 16; ++i) {
    const std::string key = moving::key_in(first, 2, "/big/" + std::to_string(i));
    seen.put(key, text_of(key, 200'000), first.put(key, text_of(key, 200'000)));
  }
  first.async_move(2, 1, 2, asio::detached);
  job::wait_for("a part of a snapshot", [] { return moving::has_partial_snapshot(where + "/2"); });

  std::mutex mutex;
  const std::size_t before = seen.keys.size();
  for (int writer = 0; writer < 24; ++writer)
    std::thread([&, writer] {
      std::this_thread::sleep_for(std::chrono::milliseconds(3 * writer));  // spreads them over the phases
      moving::commit_for_ever(*hosts[writer % 3], writer, mutex);
    }).detach();
  job::wait_for("transactions", [&] {
    const std::lock_guard lock(mutex);
    return seen.keys.size() >= before + 120;
  });
  mutex.lock();  // later answers are unknown to their writers
  write_expected("moving", "move", places,
                 "  \"partitions\": " + std::to_string(moving::partitions) +
                     ",\n  \"replicas\": " + std::to_string(moving::replicas) +
                     ",\n  \"home\": 0,\n  \"move\": {\"partition\": 2, \"from\": 1, \"to\": 2},\n");
  die();
}
