// Three hosts of a partitioned map, in one process for the show: keys, a transaction across partitions, a
// watch, a host that gives its partitions away, and the cluster's health and metrics.
//   cd build/release/examples && ./partitions
#include <chrono>
#include <fstream>
#include <future>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "confman/partitioned_map.hpp"
#include "confman/prometheus.hpp"

namespace {

std::unique_ptr<confman::partitioned_map> make_host(std::uint64_t id) {
  confman::options options;
  options.cluster = "shop";
  options.self = id;
  options.members = {{1, "127.0.0.1:7431"}, {2, "127.0.0.1:7432"}, {3, "127.0.0.1:7433"}};
  options.directory = "data/partitions/" + std::to_string(id);
  options.process.program = "shop";  // The cluster then validates writes to this program's settings.
  options.segment_bytes = 1 << 20;
  // Two replicas, so that a host has somewhere to give its partitions to. Use three on real machines.
  return std::make_unique<confman::partitioned_map>(options,
                                                    confman::partitioning{.partitions = 8, .replicas = 2});
}

void check(const confman::failure& failed) {
  if (failed) throw confman::failure_exception(failed);
}

void pay(confman::partitioned_map& map, const std::string& from, const std::string& to, int amount) {
  for (std::error_code error = confman::errc::compare_failed; error == confman::errc::compare_failed;) {
    confman::transaction t;
    for (const auto& account : map.get_many({from, to}).entries) {  // both as they were at one moment
      const int now = std::stoi(std::string(account.value().value()));
      t.expect(account->key(), account->modify_revision());
      t.put(account->key(), std::to_string(account->key() == from ? now - amount : now + amount));
    }
    const auto done = map.commit(t, error);
    if (error != confman::errc::compare_failed) check({error, done.what});
  }
}

void show_health(const confman::partitioned_map& map) {
  const confman::cluster_health health = map.status().health;
  for (const confman::host_health& host : health.hosts)
    std::cout << "host " << host.id.value() << " is " << to_string(host.liveness) << "\n";
  std::cout << health.partition_counts.under_replicated << " partitions are under-replicated\n";
}

// Your server answers GET /metrics with this text, and with the type confman::prometheus_content_type.
std::string metrics_page(const confman::partitioned_map& map) {
  return confman::to_prometheus(map.metrics(), {{"cluster", "shop"}});
}

}  // namespace

int main() try {
  std::vector<std::unique_ptr<confman::partitioned_map>> hosts;
  for (std::uint64_t id = 1; id <= 3; ++id) check(hosts.emplace_back(make_host(id))->start());
  for (const auto& host : hosts) check(host->wait_until_ready(std::chrono::seconds(30)));
  confman::partitioned_map& map = *hosts.front();

  for (const char* key : {"/accounts/alice", "/accounts/bob"})
    std::cout << key << " is in partition " << map.put(key, "100").partition << "\n";

  // The list says where it was read, so the watch misses nothing.
  const auto told = std::make_shared<std::promise<std::string>>();
  const auto watch =
      map.watch("/accounts/bob", map.list("/accounts/bob").versions,
                [told, done = false](const confman::partitioned_batch& batch) mutable {
                  if ((batch.changes.empty() && !batch.error) || std::exchange(done, true)) return;
                  if (batch.changes.empty())
                    told->set_exception(std::make_exception_ptr(std::runtime_error(batch.error.what)));
                  else
                    told->set_value(std::string(batch.changes.back().entry.value()));
                });

  check(map.drain(1));  // host 1 goes on taking calls, and its watch goes on
  pay(map, "/accounts/alice", "/accounts/bob", 30);
  std::cout << "the watch tells that bob has " << told->get_future().get() << "\n";
  check(map.resume(1));
  for (const confman::map_entry& account : map.list("/accounts/", confman::linearizable).entries)
    std::cout << account.key() << " = " << account.value() << "\n";

  show_health(map);
  std::ofstream("data/partitions/metrics.txt") << metrics_page(map);
  std::cout << "the metrics of host 1 are in data/partitions/metrics.txt\n";
} catch (const std::exception& failed) {
  std::cerr << failed.what() << "\n";
  return 1;
}
