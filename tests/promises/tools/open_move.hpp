// Opens the hosts of a partitioned map that were killed during a move and during transactions.
#pragma once

#include <algorithm>
#include <confman/partitioned_map.hpp>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "opening.hpp"

namespace moving {

using host = std::unique_ptr<confman::partitioned_map>;

// All hosts come back at the new addresses `at`, because the stored ones may be taken.
inline host start(const std::string& id, const std::vector<std::string>& at, const std::string& directory) {
  confman::options o = options_of(id);
  o.history_bytes = 0;
  o.directory = directory;
  for (auto& [member, address] : o.members) address = at.at(member - 1);
  const confman::partitioning how{.partitions = static_cast<std::uint32_t>(expected["partitions"].number()),
                                  .replicas = static_cast<std::uint32_t>(expected["replicas"].number())};
  auto map = std::make_unique<confman::partitioned_map>(o, how);
  if (const confman::failure bad = map->start()) job::fail("start: " + bad.what);
  return map;
}

inline confman::node_id host_of_move(const char* end) {
  return confman::node_id(expected["move"][end].number());
}
inline confman::shard moved_shard(const host& map) {
  return map->status().shards.shards.at(expected["move"]["partition"].number());
}

// Returns the keys of the set that this host has in its replica of `partition`.
inline std::set<std::string> keys_in(const host& map, confman::partition_id partition) {
  std::set<std::string> found;
  for (const char* const kind : {"keys", "maybe"})
    for (const auto& [key, value] : expected[kind].fields)
      if (map->partition_of(key) == partition && map->is_local(key) && map->get(key)) found.insert(key);
  return found;
}

// A partition's status also counts the intents, locks and decisions of open transactions as keys.
inline bool has_open_transactions(const host& map, confman::partition_id partition) {
  return map->status().partitions.at(partition).keys > keys_in(map, partition).size();
}

inline std::string group_of(const std::string& key) {
  return key.substr(0, key.rfind('/') + 1);
}

inline bool has_intent_away_from_home(const host& map) {
  const confman::partitioned_status now = map->status();
  if (now.shards.shards.at(expected["home"].number()).find(now.id) != nullptr) return false;
  for (confman::partition_id p = 0; p < now.partitions.size(); ++p)
    if (has_open_transactions(map, p)) return true;
  return false;
}

// Returns the unanswered transactions that some partitions have applied and others have not.
inline std::set<std::string> partly_applied(const std::vector<host>& hosts) {
  std::map<std::string, std::set<confman::partition_id>> applied;
  for (const host& map : hosts)
    for (const auto& [key, value] : expected["maybe"].fields)
      if (map->is_local(key) && map->get(key)) applied[group_of(key)].insert(map->partition_of(key));
  std::set<std::string> groups;
  for (const auto& [group, partitions] : applied)
    if (partitions.size() < expected["partitions"].number()) groups.insert(group);
  return groups;
}

// Starts the hosts on copies of their directories, at addresses where they don't find each other. Without a
// majority they change nothing, so they show the stored state. Returns the result of partly_applied().
inline std::set<std::string> inspect() {
  std::vector<std::string> free = job::addresses(9);
  std::vector<host> hosts;
  for (const json& id : expected["directories"].list) {
    const std::string copy = base + "/copy-" + id.text, who = "host " + id.text;
    std::filesystem::copy(base + "/" + id.text, copy, std::filesystem::copy_options::recursive);
    const host& map = hosts.emplace_back(start(id.text, free, copy));
    free.erase(free.begin(), free.begin() + 3);
    job::wait_for(who + " shows the stored move",
                  [&] { return !map->status().shards.shards.empty() && moved_shard(map).moving; });
    const confman::shard moved = moved_shard(map);
    const confman::shard_replica* const from = moved.find(host_of_move("from"));
    job::expect(from != nullptr && from->leaving && moved.find(host_of_move("to")) != nullptr,
                who + " shows another move");
  }
  job::wait_for("a host shows an intent whose home is on other hosts",
                [&] { return std::any_of(hosts.begin(), hosts.end(), has_intent_away_from_home); });
  std::set<std::string> groups;
  job::wait_for("the hosts show a transaction that is applied in part",
                [&] { return !(groups = partly_applied(hosts)).empty(); });
  return groups;
}

// Each unanswered transaction is there completely or not at all. Those in `committed` must be there.
inline void compare_transactions(const host& map, const std::set<std::string>& committed) {
  std::map<std::string, std::vector<std::string>> groups;
  for (const auto& [key, value] : expected["maybe"].fields) groups[group_of(key)].push_back(key);
  for (const auto& [group, keys] : groups) {
    const confman::partitioned_values all = map->get_many(keys);
    const auto missing = std::count(all.entries.begin(), all.entries.end(), std::nullopt);
    job::expect(missing == 0 || missing == std::ssize(keys), group + " is a part of a transaction");
    job::expect(missing == 0 || !committed.contains(group), group + " was committed and is lost");
  }
}

inline void wait_for_move(const host& map) {
  const confman::node_id self = map->status().id;
  const std::string who = "host " + std::to_string(self.value());
  job::wait_for(who + " sees the end of the move", [&] { return !moved_shard(map).moving; });
  const confman::shard moved = moved_shard(map);
  job::expect(moved.replicas.size() == expected["replicas"].number() &&
                  moved.find(host_of_move("to")) != nullptr && moved.find(host_of_move("from")) == nullptr,
              who + " sees the moved partition on other hosts");
  job::wait_for(who + " has exactly its replicas", [&] {
    const confman::partitioned_status now = map->status();
    for (std::size_t p = 0; p < now.partitions.size(); ++p)
      if (now.partitions[p].here != (now.shards.shards[p].find(self) != nullptr)) return false;
    return true;
  });
}

}  // namespace moving

inline void open_move(int round) {
  const std::set<std::string> committed = round == 1 ? moving::inspect() : std::set<std::string>();
  const std::vector<std::string> at = job::addresses(3);
  std::vector<moving::host> hosts;
  for (const json& id : expected["directories"].list)
    hosts.push_back(moving::start(id.text, at, base + "/" + id.text));
  for (const moving::host& map : hosts)
    if (const confman::failure bad = map->wait_until_ready(std::chrono::seconds(60))) job::fail(bad.what);
  for (const moving::host& map : hosts) moving::wait_for_move(map);

  // The hosts end the open transactions without being asked.
  if (round == 1)
    for (const moving::host& map : hosts)
      for (confman::partition_id p = 0; p < expected["partitions"].number(); ++p)
        job::wait_for("the transactions of partition " + std::to_string(p) + " end",
                      [&] { return !moving::has_open_transactions(map, p); });
  moving::compare_transactions(hosts.back(), committed);
  std::error_code error;
  for (const moving::host& map : hosts) {
    const std::string who = "host " + std::to_string(map->status().id.value());
    compare_entries(map->list("/", confman::linearizable).entries, who, "/");
    // After the barrier a local list reads this host's replicas, among them the new one.
    map->read_barrier(confman::linearizable, error);
    job::expect(!error, who + " doesn't catch up: " + error.message());
    compare_entries(map->list("/", confman::local).entries, who + ", locally", "/");
  }

  // No lock is left on the keys of the unanswered transactions.
  job::expect(round == 1 || hosts[1]->get("/opened/1", confman::linearizable, error).has_value(),
              "what this version wrote the first time is lost");
  confman::transaction t;
  for (const auto& [key, value] : expected["maybe"].fields) t.erase(key);
  const std::string mark = "/opened/" + std::to_string(round);
  const confman::partitioned_commit_result done = hosts.front()->commit(t.put(mark, "by this version"));
  for (const moving::host& map : hosts)
    job::expect(map->get(mark, confman::at_least(done.versions), error).has_value(), "a new write is lost");
}
