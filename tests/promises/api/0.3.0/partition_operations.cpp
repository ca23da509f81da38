// A partitioned cluster has a config space, clients, health, safe removals, backups and recovery.
#include <confman/client.hpp>
#include <confman/lock.hpp>
#include <confman/partitioned_client.hpp>
#include <confman/partitioned_map.hpp>
#include <confman/prometheus.hpp>
#include <confman/restore.hpp>
#include <confman/setting.hpp>

#include <asio/use_future.hpp>
#include <map>
#include <memory>

#include "../job.hpp"

using namespace std::chrono_literals;
using confman::errc;
using host = std::unique_ptr<confman::partitioned_map>;

static confman::options options_of(std::uint64_t id, const std::vector<std::string>& at,
                                   const std::string& cluster, const job::scratch& files) {
  confman::options o;
  o.self = id;
  for (std::size_t i = 0; i < at.size(); ++i) o.members[i + 1] = at[i];
  o.cluster = cluster;
  o.directory = files / (cluster + std::to_string(id));
  o.request_timeout = 30s;
  o.segment_bytes = 1 << 20;
  o.clients.plain = confman::client_role::everything();
  return o;
}

static void succeed(const std::string& what, const confman::failure& bad) {
  if (bad) job::fail(what + ": " + bad.what);
}

static void use_both_spaces(confman::partitioned_map& map, const std::vector<std::string>& at) {
  confman::settings settings;
  const confman::setting<int> limit{settings, "/limit", 1};
  succeed("attach", map.config().attach(settings));
  map.config().put("/limit", "7");
  job::wait_for("the setting follows the config space", [&] { return *limit == 7; });
  job::expect(!map.get("/limit", confman::linearizable), "the spaces are separate");
  job::expect(map.config().lock("/job").fence() != 0, "a lock has a fencing token");
  std::error_code error;
  map.config().put("/shards", "x", error);
  job::expect(error == errc::bad_option, "the shard map is protected");

  confman::client_options remote;
  remote.addresses = at;
  confman::client client(remote);
  for (int i = 0; i < 20; ++i) client.put("/k/" + std::to_string(i), "v");
  const confman::partitioned_client keys(client);
  const confman::partitioned_list all = keys.list("/k/", confman::linearizable);
  const auto watch = keys.watch("/k/", all.versions, [](const confman::partitioned_batch&) {});
  job::expect(static_cast<bool>(watch.wait_until_begun()), "a client watches after a list");
  job::expect(all.entries.size() == 20 && map.get("/k/19", confman::at_least(all.versions)),
              "a client writes partitioned keys");
  remote.config_space = true;
  job::expect(confman::client(remote).get("/limit")->value() == "7", "a client reads the config space");
}

static void use_a_partitioned_client(confman::partitioned_map& map, const std::vector<std::string>& at) {
  confman::client client({.addresses = at, .request_timeout = 40s});
  const confman::partitioned_client keys(client);
  const confman::partitioned_write_result first = keys.compare_exchange("/c/a", 0, "1");
  job::expect(first.partition == map.partition_of("/c/a") && keys.timeline() == map.timeline(),
              "a client's result names its partition and timeline");
  confman::failure why;
  keys.compare_erase("/c/a", first.revision + 1, why);
  job::expect(why.code == errc::compare_failed, "a client's condition is checked");
  confman::transaction both;
  const confman::partitioned_commit_result done = keys.commit(both.put("/c/b", "2").put("/c/c", "3"));
  job::expect(keys.get("/c/b", confman::at_least(done.versions))->value() == "2", "a client commits");
  keys.async_put("/c/d", "4", asio::use_future).get();
  const confman::partitioned_values some = keys.get_many({"/c/d", "/c/none"});
  job::expect(some.entries[0] && !some.entries[1], "a client reads several keys");
  const confman::partitioned_list page = keys.list("/c/", {.start_after = "/c/a", .limit = 2});
  job::expect(page.entries.size() == 2 && page.more && keys.erase("/c/a").existed, "a client lists a page");
  job::expect(keys.status(2)->id == confman::node_id(2), "a client gets a host's status");
}

static void inspect_health(confman::partitioned_map& map) {
  confman::cluster_health health;
  job::wait_for("the cluster is healthy", [&] { return (health = map.status().health).healthy(); });
  job::expect(health.known && !health.cut_off && health.observer == confman::node_id(1) &&
                  health.partition_counts.healthy == 6 && health.failure_tolerance == 0,
              "the summary counts the partitions");
  const confman::host_health* const second = health.find(confman::node_id(2));
  job::expect(second && to_string(second->liveness) == "live" && second->format >= 3, "a host is described");
  const confman::group_health& partition = health.partitions.at(0);
  job::expect(to_string(partition.condition) == "healthy" && partition.wanted == 2 &&
                  to_string(partition.find(partition.leader)->state) == "caught_up",
              "a partition is described");
  job::expect(map.metrics().cluster.has_value(), "a host's metrics have the summary");
}

// Keys of a config_map's backup go to the partitions by their prefix.
static void restore_a_config_map(const std::string& address, const job::scratch& files) {
  {
    confman::config_map single(options_of(1, {address}, "single", files));
    succeed("start", single.start());
    succeed("ready", single.wait_until_ready(40s));
    single.put("/k/0", "v");
    single.put("/limit", "7");
    succeed("backup", single.backup(files / "single.backup"));
  }
  const confman::options o = options_of(1, {address}, "split", files);
  const confman::partitioning shape{.partitions = 2, .replicas = 1};
  succeed("restore", confman::restore(files / "single.backup", o, shape, {.partitioned_prefixes = {"/k/"}}));
  confman::partitioned_map map(o, shape);
  succeed("start", map.start());
  succeed("ready", map.wait_until_ready(40s));
  job::expect(map.get("/k/0") && !map.get("/limit") && map.config().get("/limit", confman::linearizable),
              "the prefixes divide the keys");
  job::expect(map.async_backup(files / "split.backup", asio::use_future)
                      .get()
                      .versions.changes_of(map.partition_of("/k/0")) != 0,
              "a backup reports its versions");
  job::expect(map.drain(9, confman::forced).code == errc::not_a_member &&
                  map.remove_host(9, confman::forced).code == errc::not_a_member &&
                  map.cancel_removal(9).code == errc::not_a_member,
              "an unknown host is refused");
}

int main() {
  job::within(240);
  const job::scratch files;
  const std::vector<std::string> at = job::addresses(3);
  const confman::partitioning shape{.partitions = 6, .replicas = 2};
  std::map<std::uint64_t, host> hosts;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    hosts[id] = std::make_unique<confman::partitioned_map>(options_of(id, at, "old", files), shape);
    succeed("start", hosts[id]->start());
  }
  for (const auto& [id, map] : hosts) succeed("ready", map->wait_until_ready(40s));
  confman::partitioned_map& one = *hosts[1];
  use_both_spaces(one, at);
  use_a_partitioned_client(one, at);

  inspect_health(one);
  job::expect(!one.safe_to_stop(3).safe, "a partition with two replicas needs both");
  job::expect(!confman::to_prometheus(one.metrics()).empty(), "a host has metrics");
  const confman::result<confman::partitioned_backup_result> backup = one.backup(files / "backup");
  job::expect(backup && backup->bytes != 0, "the backup is written");

  hosts.erase(3);
  job::wait_for("the loss is noticed", [&] { return !one.status().health.healthy(); });
  job::expect(one.remove_host(2).code == errc::majority_at_risk, "a mistaken removal is refused");
  const auto report = one.recover({3}, confman::lost_writes::i_know_that_acknowledged_writes_may_be_lost);
  succeed("recover", report.error());
  job::expect(report->applied && report->partitions.size() == 4, "the report names the partitions");
  for (int i = 0; i < 20; ++i) job::expect(one.put("/k/" + std::to_string(i), "w").existed, "a key survives");
  hosts.clear();

  const auto recovered = confman::recover_lost_majority(
      std::vector<std::string>{files / "old1", files / "old2"}, options_of(1, {at[0]}, "recovered", files),
      {.partitions = 2, .replicas = 1}, confman::lost_writes::i_know_that_acknowledged_writes_may_be_lost);
  succeed("recover_lost_majority", recovered.error());
  job::expect(recovered->partitions.size() == 6 && recovered->config.from && recovered->keys >= 21,
              "the survivors have both spaces");
  restore_a_config_map(at[1], files);

  const confman::options anew = options_of(1, {at[0]}, "new", files);
  const confman::partitioning smaller{.partitions = 2, .replicas = 1};
  succeed("restore", confman::restore(files / "backup", anew, smaller));
  confman::partitioned_map restored(anew, smaller);
  succeed("start", restored.start());
  succeed("ready", restored.wait_until_ready(40s));
  job::expect(restored.list("/k/").entries.size() == 20 && restored.get("/k/0")->value() == "v" &&
                  restored.config().get("/limit", confman::linearizable),
              "the backup has both spaces");
}
