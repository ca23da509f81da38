// An operator moves replicas and leaders between three hosts, and follows that in the status.
#include <asio/use_future.hpp>
#include <chrono>
#include <confman/partitioned_map.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "../job.hpp"

using confman::errc;
using confman::host_state;
using confman::node_id;
using confman::partitioned_map;
using hosts = std::vector<std::unique_ptr<partitioned_map>>;
using namespace std::chrono_literals;

static void succeed(const std::string& call, const confman::failure& bad) {
  job::expect(!bad, call + ": " + bad.what);
}

static host_state state_of(const partitioned_map& map, std::uint64_t id) {
  const confman::shard_map shards = map.status().shards;
  for (const confman::shard_host& host : shards.hosts)
    if (host.id == node_id(id)) return host.state;
  job::fail("host " + std::to_string(id) + " isn't in the shard map");
}

static void move_a_replica(const hosts& all) {
  partitioned_map& map = *all[0];
  const confman::partition_id partition = map.partition_of("/a");
  const confman::shard before = map.status().shards.shards.at(partition);
  job::expect(before.replicas.size() == 2 && !before.moving, "a partition has two replicas");
  const std::uint64_t from = before.replicas[0].host.value(), stays = before.replicas[1].host.value();
  const std::uint64_t to = 6 - from - stays;
  job::expect(all[from - 1]->is_local("/a") && !all[to - 1]->is_local("/a"),
              "is_local() follows the replicas");
  job::expect(map.move(partition, from, stays).code == errc::already_a_member, "a host gets two replicas");
  job::expect(map.prefer_leader(partition, to).code == errc::not_a_member, "a host without a replica leads");

  map.async_move(partition, from, to, asio::use_future).get();
  const confman::shard after = map.status().shards.shards.at(partition);
  const confman::shard_replica* const arrived = after.find(node_id(to));
  job::expect(
      !after.moving && after.find(node_id(from)) == nullptr && arrived != nullptr && !arrived->leaving,
      "the replica has not moved");
  const std::uint32_t generation = arrived->generation;
  job::expect(generation > before.generations && generation == after.generations, "the generation is wrong");
  job::wait_for("is_local() follows the move",
                [&] { return all[to - 1]->is_local("/a") && !all[from - 1]->is_local("/a"); });

  const auto wait_until_leader = [&](std::uint64_t id) {
    job::wait_for("the preferred host leads", [&] {
      const confman::partition_status now = all[id - 1]->status().partitions.at(partition);
      return now.here && now.role == confman::role::leader && now.leader == node_id(id) && now.revision > 0 &&
             now.keys > 0 && now.bytes > 0;
    });
  };
  succeed("prefer_leader", map.prefer_leader(partition, stays));
  wait_until_leader(stays);
  map.async_prefer_leader(partition, to, asio::use_future).get();
  job::expect(map.status().shards.shards.at(partition).leader == node_id(to), "the preference isn't stored");
  wait_until_leader(to);
}

static void drain_and_resume(const hosts& all) {
  partitioned_map& map = *all[0];
  const auto replicas_on_3 = [&] {
    int count = 0;
    for (const confman::partition_status& partition : all[2]->status().partitions)
      count += partition.here ? 1 : 0;
    return count;
  };
  succeed("drain", map.drain(3));
  job::expect(state_of(map, 3) == host_state::draining, "the host isn't draining");
  job::wait_for("the drained host is empty", [&] { return replicas_on_3() == 0; });
  job::expect(!all[2]->is_local("/a") && all[2]->get("/a"), "a drained host still takes calls");
  job::expect(map.drain(2).code == errc::bad_change, "a drain may leave too few hosts");
  succeed("resume", map.resume(3));
  job::expect(state_of(map, 3) == host_state::active, "the host isn't active");
  job::wait_for("the resumed host gets its share", [&] { return replicas_on_3() == 2; });

  map.async_resume(3, asio::use_future).get();
  map.async_rebalance(asio::use_future).get();
  map.async_drain(3, asio::use_future).get();
  map.async_remove_host(3, asio::use_future).get();
  const confman::partitioned_status now = map.status();
  const confman::shard_host* const removed = now.shards.find(node_id(3));
  job::expect(removed == nullptr || removed->state == host_state::leaving, "the host isn't removed");
  const std::size_t awake = now.awake;
  job::expect(now.running && now.hosts.contains(node_id(2)) && awake <= 4, "the status is wrong");
}

static void read_all(const partitioned_map& map) {
  const confman::partitioned_consistency fresh = confman::linearizable;
  const confman::list_page page{.start_after = "/a", .limit = 2};
  const confman::partitioned_list part = map.async_list("/", page, fresh, asio::use_future).get();
  job::expect(part.more && part.entries.size() == 2 && part.entries[0].key() == "/b", "the page is wrong");
  job::expect(map.async_list("/", fresh, asio::use_future).get().entries.size() == 6, "a move has lost keys");
  const confman::partitioned_values both = map.async_get_many({"/a", "/z"}, asio::use_future).get();
  job::expect(both.entries[0].has_value() && !both.entries[1].has_value(), "get_many() is wrong");
}

int main() {
  job::within(240);
  const job::scratch files;
  const std::vector<std::string> at = job::addresses(3);
  hosts all;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    confman::options o;
    o.self = id;
    o.members = {{1, at[0]}, {2, at[1]}, {3, at[2]}};
    o.cluster = "moves";
    o.directory = files / std::to_string(id);
    o.heartbeat_interval = 50ms;
    o.election_timeout = 500ms;
    o.request_timeout = 30s;
    o.segment_bytes = 1 << 20;
    const confman::partitioning how{
        .partitions = 3, .replicas = 2, .rebalance_on_join = false, .change_timeout = 60s};
    succeed("start", all.emplace_back(std::make_unique<partitioned_map>(o, how))->start());
  }
  for (const auto& host : all) succeed("wait_until_ready", host->wait_until_ready(60s));
  for (const char* const key : {"/a", "/b", "/c", "/d", "/e", "/f"}) all[0]->put(key, "1");
  move_a_replica(all);
  drain_and_resume(all);
  read_all(*all[1]);
}
