// host ID ADDRESS...: runs one host of the partitioned cluster that the command line's reference shows.
#include <confman/partitioned_map.hpp>

#include <chrono>
#include <iostream>
#include <string>

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const std::string id = argv[1];
  confman::options options;
  options.self = std::stoull(id);
  for (int i = 2; i < argc; ++i) options.members[i - 1] = argv[i];
  options.cluster = "shop";
  options.directory = "host" + id;
  options.election_timeout = std::chrono::seconds(1);
  options.clients.plain = confman::client_role::everything();
  confman::partitioned_map map(options, {.partitions = 2, .replicas = 3});
  confman::failure failed = map.start();
  if (!failed) failed = map.wait();
  if (failed) std::cerr << failed.what << '\n';
  return failed ? 1 : 0;
}
