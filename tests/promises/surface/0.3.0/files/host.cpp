// host ID ADDRESS...: runs one host of a partitioned cluster.
// host: prints the metrics of a host that sees one silent host, and one that is behind.
#include <chrono>
#include <confman/partitioned_map.hpp>
#include <confman/prometheus.hpp>
#include <cstdio>
#include <string>

// Real hosts are in this state only for a moment.
static confman::metrics metrics_during_faults() {
  confman::metrics m;
  m.queues[static_cast<std::size_t>(confman::queue_kind::state)].bound = 1000;
  confman::cluster_summary& view = m.cluster.emplace();
  view.known = true;
  view.usage.partition_limit_bytes = 1000;
  view.hosts = {{.id = confman::node_id(1), .liveness = confman::host_liveness::silent},
                {.id = confman::node_id(2), .liveness = confman::host_liveness::live, .replicas_behind = 1}};
  return m;
}

int main(int argc, char** argv) {
  if (argc == 1) return std::fputs(confman::to_prometheus(metrics_during_faults()).c_str(), stdout) < 0;
  const std::string id = argv[1];
  confman::options o;
  o.self = std::stoull(id);
  for (int i = 2; i < argc; ++i) o.members[i - 1] = argv[i];
  o.cluster = "surface";
  o.directory = "data" + id;
  o.election_timeout = std::chrono::seconds(2);
  o.request_timeout = std::chrono::seconds(40);
  o.process.program = "host";
  o.clients.plain = confman::client_role::everything();
  confman::partitioned_map map(o, {.partitions = 3, .replicas = 2});
  if (const confman::failure bad = map.start()) return std::puts(bad.what.c_str()), 1;
  return map.wait() ? 1 : 0;
}
